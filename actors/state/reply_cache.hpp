#pragma once
// The replies to recent requests (Raft thesis 6.3).

#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

namespace troupe::actors {

/// A FIFO queue of replies, indexed by message id (MID).
class reply_cache {
 public:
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
  /// Estimates the memory of the entries. Equal on all platforms.
  std::size_t bytes() const { return bytes_; }
  /// Index 0 is the oldest. Precondition: index < size().
  const entry& operator[](std::size_t index) const { return queue_[index]; }
  /// Returns nullptr on a miss. Valid until that entry is removed.
  const entry* find(std::string_view mid) const;
  /// Adds the newest entry. Precondition: `find` does not know its MID.
  void push(entry added);
  /// Removes and returns the oldest entry. Precondition: size() > 0.
  entry pop();

 private:
  std::deque<entry> queue_;
  /// For lookups only: its iteration order is not deterministic.
  std::unordered_map<std::string_view, const entry*> index_;
  std::size_t bytes_ = 0;
};

} // namespace troupe::actors
