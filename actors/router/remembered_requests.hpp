#pragma once
// The replies to one client's most recent requests (Raft thesis 6.3).

#include "store/types/text.hpp"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

namespace troupe::actors {

/// A bounded FIFO queue of replies, indexed by message id (MID).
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
    /// The reply to most writes.
    static constexpr std::string_view plain = "+OK\r\n";
    /// Compares bytewise: the reply was just written, so a wide load would cause a store-forwarding stall.
    static bool is_plain(std::string_view answer) {
      return std::equal(answer.begin(), answer.end(), plain.begin(), plain.end(),
                        [](char a, char b) { return a == b; });
    }
    std::unique_ptr<std::string> special_; ///< null stands for `ok_reply`, to save an allocation
  };

  remembered_requests() = default;
  // Move-only: the index points into the queue.
  remembered_requests(remembered_requests&&) = default;
  remembered_requests& operator=(remembered_requests&&) = default;

  std::size_t size() const { return queue_.size(); }
  bool is_full() const { return queue_.size() == most; }
  /// Index 0 is the oldest. Precondition: n < size().
  const answered& operator[](std::size_t n) const { return queue_[n]; }
  /// Returns nullptr on a miss. Valid until the next `add`.
  const answered* find(std::string_view mid) const;
  /// Adds an entry, evicting the oldest if the cache is full. The caller sets its reply.
  /// Precondition: find(mid) is null.
  answered& add(std::string_view mid);

 private:
  std::deque<answered> queue_;
  /// For lookups only: its iteration order is not deterministic.
  std::unordered_map<std::string_view, const answered*> index_;
};

} // namespace troupe::actors
