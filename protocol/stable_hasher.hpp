#pragma once
// Platform-independent hashing, used for state checksums.

#include <cstdint>
#include <memory>
#include <string_view>

namespace troupe {

/// An incremental XXH64 hash. Not cryptographic.
class stable_hasher {
 public:
  stable_hasher();
  stable_hasher(stable_hasher&&) noexcept;
  stable_hasher& operator=(stable_hasher&&) noexcept;
  ~stable_hasher();

  void add(std::uint64_t number);
  /// Hashes the length first, so that "ab", "c" differs from "a", "bc".
  void add(std::string_view text) {
    add(std::uint64_t{text.size()});
    add_chunk(text);
  }
  /// Hashes bytes without a length prefix. Chunk boundaries do not affect the result.
  void add_chunk(std::string_view text);
  std::uint64_t value() const;

 private:
  struct state;
  std::unique_ptr<state> state_;
};

/// The XXH64 hash of these bytes. Unlike a `stable_hasher`, it allocates nothing.
std::uint64_t stable_hash(std::string_view bytes, std::uint64_t seed);

} // namespace troupe
