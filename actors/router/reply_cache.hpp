#pragma once
// The replies to one client's most recent requests (Raft thesis 6.3).

#include "store/types/compact_string.hpp"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

namespace troupe::actors {

/// A bounded FIFO queue of replies, indexed by message id (MID).
class reply_cache {
 public:
  static constexpr std::size_t capacity = 1'024;

  class entry {
   public:
    explicit entry(std::string_view message_id) : mid(message_id) {}
    entry(const entry& other) : mid(other.mid) { set_reply(other.reply()); }
    entry(entry&&) = default;
    entry& operator=(entry&&) = default;

    std::string_view reply() const { return reply_ ? std::string_view(*reply_) : ok_reply; }
    void set_reply(std::string_view text) {
      if (is_ok(text))
        reply_.reset();
      else
        reply_ = std::make_unique<std::string>(text);
    }

    store::compact_string mid;

   private:
    /// The reply to most writes.
    static constexpr std::string_view ok_reply = "+OK\r\n";
    /// Compares bytewise: the reply was just written, so a wide load would cause a store-forwarding stall.
    static bool is_ok(std::string_view text) {
      return std::equal(text.begin(), text.end(), ok_reply.begin(), ok_reply.end(),
                        [](char a, char b) { return a == b; });
    }
    std::unique_ptr<std::string> reply_; ///< null stands for `ok_reply`, to save an allocation
  };

  reply_cache() = default;
  // Move-only: the index points into the queue.
  // NOLINTNEXTLINE(performance-noexcept-move-constructor): moving a std::deque allocates
  reply_cache(reply_cache&&) = default;
  reply_cache& operator=(reply_cache&&) = default;

  std::size_t size() const { return queue_.size(); }
  bool is_full() const { return queue_.size() == capacity; }
  /// Index 0 is the oldest. Precondition: index < size().
  const entry& operator[](std::size_t index) const { return queue_[index]; }
  /// Returns nullptr on a miss. Valid until the next `add`.
  const entry* find(std::string_view mid) const;
  /// Adds an entry, evicting the oldest if the cache is full. The caller sets its reply.
  /// Precondition: find(mid) is null.
  entry& add(std::string_view mid);

 private:
  std::deque<entry> queue_;
  /// For lookups only: its iteration order is not deterministic.
  std::unordered_map<std::string_view, const entry*> index_;
};

} // namespace troupe::actors
