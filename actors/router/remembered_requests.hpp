#pragma once
// The last requests of one client, and what it was told (D 6.3).

#include "store/types/name.hpp"
#include "store/types/place_index.hpp"
#include "store/types/text.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::actors {

/// A ring with an index of its MIDs. Every write of every client comes by here, so its places are used again:
/// once it is full, a request that is added allocates nothing, and touches the memory of the one that it
/// pushes out.
class remembered_requests {
 public:
  static constexpr std::size_t most = 1'024;

  class answered {
   public:
    explicit answered(std::string_view its_mid) : mid(its_mid) {}
    answered(const answered& other) : mid(other.mid) { note(other.answer()); }
    answered(answered&&) = default;
    answered& operator=(answered&&) = default;

    std::string_view answer() const { return special_ ? std::string_view(*special_) : plain; }
    void note(std::string_view answer) {
      if (is_plain(answer))
        special_.reset();
      else
        special_ = std::make_unique<std::string>(answer);
    }

    kv::text mid;

   private:
    /// What nearly all writes are told.
    static constexpr std::string_view plain = "+OK\r\n";
    /// Byte by byte, as the answer was just written: to read several at once, the processor would wait until
    /// all that it has written so far is in its cache.
    static bool is_plain(std::string_view answer) {
      return std::equal(answer.begin(), answer.end(), plain.begin(), plain.end(),
                        [](char a, char b) { return a == b; });
    }
    std::unique_ptr<std::string> special_; ///< null: `plain`, which then takes no room
  };

  std::size_t size() const { return ring_.size(); }
  bool is_full() const { return ring_.size() == most; }
  /// The n-th, the oldest first. Precondition: n < size().
  const answered& operator[](std::size_t n) const { return ring_[(oldest_ + n) % ring_.size()]; }
  /// This request, or nullptr. Valid until the next one is added.
  const answered* find(const kv::name_view& mid) const;
  /// Adds the newest, whose answer is to be noted; the oldest is forgotten for it when there are `most`.
  /// Precondition: find(mid) is null.
  answered& add(const kv::name_view& mid);

 private:
  std::vector<answered> ring_;
  std::vector<std::uint16_t> hashes_; ///< of the MIDs in the ring
  std::size_t oldest_ = 0;
  kv::place_index<std::uint16_t, std::uint16_t> index_; ///< of places in the ring, counted from 1
};

} // namespace troupe::actors
