#pragma once

#include "protocol/raft/entry.hpp"

#include <algorithm>
#include <deque>
#include <iterator>
#include <utility>

namespace troupe::raft {

/// Frees compacted entries lazily, because freeing ten thousand at once would take milliseconds.
class discarded_entries {
 public:
  /// Takes the first `count` entries. Moves whichever side is shorter, since compaction usually keeps few.
  void take_front(std::deque<entry_ptr>& entries, std::size_t count) {
    std::deque<entry_ptr> front;
    const auto middle = entries.begin() + static_cast<std::ptrdiff_t>(count);
    if (count <= entries.size() / 2) {
      std::move(entries.begin(), middle, std::back_inserter(front));
      entries.erase(entries.begin(), middle);
    } else {
      std::deque<entry_ptr> rest(std::make_move_iterator(middle), std::make_move_iterator(entries.end()));
      entries.resize(count);
      front = std::exchange(entries, std::move(rest));
    }
    if (!front.empty())
      batches_.push_back(std::move(front));
  }
  /// Frees one entry, if any is left. Call once per appended entry, so that the next allocation reuses memory
  /// that is in the CPU cache. This also bounds the backlog by the log's peak size.
  void free_one() {
    if (batches_.empty())
      return;
    batches_.front().pop_front();
    if (batches_.front().empty())
      batches_.pop_front();
  }
  std::size_t size() const {
    std::size_t sum = 0;
    for (const auto& batch : batches_)
      sum += batch.size();
    return sum;
  }

 private:
  std::deque<std::deque<entry_ptr>> batches_; ///< each is non-empty
};

} // namespace troupe::raft
