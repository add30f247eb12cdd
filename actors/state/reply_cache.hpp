#pragma once
// The replies to one client's most recent requests (Raft thesis 6.3).

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

namespace troupe::actors {

/// A bounded FIFO queue of replies, indexed by message id (MID).
class reply_cache {
 public:
  static constexpr std::size_t capacity = 1'024;

  struct entry {
    std::string mid;
    std::optional<std::string> reply; ///< absent if it was too large to cache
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
