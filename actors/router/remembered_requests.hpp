#pragma once
// The last requests of one client, and what it was told (D 6.3).

#include "store/types/text.hpp"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

namespace troupe::actors {

/// A bounded FIFO queue of requests, indexed by MID.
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

  remembered_requests() = default;
  // Move-only: the index points into the queue.
  remembered_requests(remembered_requests&&) = default;
  remembered_requests& operator=(remembered_requests&&) = default;

  std::size_t size() const { return queue_.size(); }
  bool is_full() const { return queue_.size() == most; }
  /// The n-th, the oldest first. Precondition: n < size().
  const answered& operator[](std::size_t n) const { return queue_[n]; }
  /// This request, or nullptr. Valid until the next one is added.
  const answered* find(std::string_view mid) const;
  /// Adds the newest, whose answer is to be noted; the oldest is forgotten for it when there are `most`.
  /// Precondition: find(mid) is null.
  answered& add(std::string_view mid);

 private:
  std::deque<answered> queue_;
  /// For lookups only: its iteration order is not deterministic.
  std::unordered_map<std::string_view, const answered*> index_;
};

} // namespace troupe::actors
