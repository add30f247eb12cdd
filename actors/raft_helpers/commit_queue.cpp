#include "actors/raft_helpers/commit_queue.hpp"

#include <utility>

namespace troupe::actors {

/// Entries that need a reply are kept, because a snapshot may remove them from the log.
void commit_queue::push(committed commit) {
  if (queue_.empty() || commit.should_reply)
    queue_.emplace_back(std::move(commit));
  else
    push(commit.entries.front()->index, commit.entries.back()->index);
}

void commit_queue::push(log_index first, log_index last) {
  if (auto* const range = queue_.empty() ? nullptr : std::get_if<entry_range>(&queue_.back()))
    range->last = last;
  else
    queue_.emplace_back(entry_range{first, last});
}

void commit_queue::push(install_snapshot snapshot) {
  // Leading entries whose clients wait for this replica's reply stay.
  bool is_dropping = false;
  std::deque<queued_item> kept, reads;
  for (auto& queued : queue_) {
    const auto* const commit = std::get_if<committed>(&queued);
    if (std::holds_alternative<reads_ready>(queued))
      reads.push_back(std::move(queued));
    else if (is_dropping |= commit == nullptr || !commit->should_reply; !is_dropping)
      kept.push_back(std::move(queued));
  }
  if (kept.empty())
    sent_entries_ = 0;
  queue_ = std::move(kept);
  queue_.emplace_back(std::move(snapshot));
  queue_.insert(queue_.end(), reads.begin(), reads.end());
}

/// A read that has to queue grants no lease, which might be revoked before the router receives it. The read
/// itself stays valid: it was confirmed after it arrived, and is served after the commits that precede it.
void commit_queue::push(reads_ready reads) {
  if (!queue_.empty())
    for (auto& read : reads.list)
      read.until = never;
  queue_.emplace_back(std::move(reads));
}

std::optional<commit_queue::message> commit_queue::pop() {
  if (queue_.empty())
    return std::nullopt;
  if (auto* const reads = std::get_if<reads_ready>(&queue_.front())) {
    auto ready = std::move(*reads);
    queue_.pop_front();
    for (const auto& read : ready.list)
      router_may_hold_lease_ |= read.until != never;
    return ready;
  }
  // If the router's state has to lag the commit index, it must not serve lease reads.
  if (!window_.has_credit() || (std::holds_alternative<entry_range>(queue_.front()) && !read_range()))
    return std::exchange(router_may_hold_lease_, false) ? std::optional<message>(lease_expired{})
                                                        : std::nullopt;
  if (std::holds_alternative<committed>(queue_.front()))
    return take_entries();
  auto snapshot = std::get<install_snapshot>(std::move(queue_.front()));
  queue_.pop_front();
  snapshot.returns_credit = window_.spend(snapshot.snapshot->data->size());
  return snapshot;
}

/// Replaces the beginning of the first range with its entries. Returns false if they cannot be read now.
bool commit_queue::read_range() {
  constexpr std::size_t max_read_bytes = 256 << 10;
  auto& range = std::get<entry_range>(queue_.front());
  auto entries = log_.slice(range.first, max_read_bytes).entries;
  if (entries.empty())
    return false;
  entries.resize(std::min<std::uint64_t>(entries.size(), range.last + 1 - range.first));
  range.first = range.first + entries.size();
  if (range.first > range.last)
    queue_.pop_front();
  queue_.emplace_front(committed{std::move(entries)});
  return true;
}

/// Takes entries from the first message, up to the end of the window's current half.
committed commit_queue::take_entries() {
  auto& first = std::get<committed>(queue_.front());
  committed taken{{}, first.should_reply};
  const auto begin = sent_entries_;
  while (sent_entries_ < first.entries.size() && !taken.returns_credit)
    taken.returns_credit = window_.spend(raft::memory_bytes(*first.entries[sent_entries_++]));
  const auto at = [&](std::size_t index) {
    return std::make_move_iterator(first.entries.begin() + static_cast<std::ptrdiff_t>(index));
  };
  const bool is_exhausted = sent_entries_ == first.entries.size();
  if (begin == 0 && is_exhausted)
    taken.entries = std::move(first.entries);
  else
    taken.entries.assign(at(begin), at(sent_entries_));
  if (is_exhausted) {
    queue_.pop_front();
    sent_entries_ = 0;
  }
  return taken;
}

} // namespace troupe::actors
