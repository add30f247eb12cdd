#pragma once
// One number that stands for a state, the same on every platform.

#include <cstdint>
#include <memory>
#include <string_view>

namespace troupe {

/// An incremental XXH64 hash. Not cryptographic.
class digest {
 public:
  digest();
  digest(digest&&) noexcept;
  digest& operator=(digest&&) noexcept;
  ~digest();

  void add(std::uint64_t number);
  /// The length goes first: "ab", "c" must not be taken for "a", "bc".
  void add(std::string_view text) {
    add(std::uint64_t{text.size()});
    add_piece(text);
  }
  /// More of a text: where one piece ends and the next begins makes no difference.
  void add_piece(std::string_view text);
  std::uint64_t value() const;

 private:
  struct state;
  std::unique_ptr<state> state_;
};

} // namespace troupe
