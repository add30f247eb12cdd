#include "actors/disk/memory_storage.hpp"

#include <algorithm>

namespace troupe::actors {

raft::stored_state memory_storage::load() {
  return {hard_state_, snapshot_, {entries_.begin(), entries_.end()}, commit_};
}

log_index memory_storage::last_index() const {
  if (!entries_.empty())
    return entries_.back()->index;
  return snapshot_ ? snapshot_->last_index : log_index{};
}

bool memory_storage::contains(log_index index, term_number term) const {
  if (snapshot_ && index <= snapshot_->last_index)
    return true;
  if (entries_.empty() || index < entries_.front()->index || index > entries_.back()->index)
    return false;
  return entries_[index - entries_.front()->index]->term == term;
}

void memory_storage::apply(raft::storage_write write) {
  if (write.received_part)
    if (auto staged = received_stager_.write(std::move(*write.received_part)); staged.data)
      received_ = std::move(staged);
  if (write.hard_state)
    hard_state_ = *write.hard_state;
  if (write.snapshot) {
    const auto& snapshot = *write.snapshot;
    const bool keeps_suffix = !entries_.empty() && snapshot.last_index >= entries_.front()->index &&
                              contains(snapshot.last_index, snapshot.last_term);
    discarded_.take_front(entries_,
                          keeps_suffix ? snapshot.last_index - entries_.front()->index + 1 : entries_.size());
    snapshot_ = write.snapshot;
  }
  if (write.truncate_after)
    while (!entries_.empty() && entries_.back()->index > *write.truncate_after)
      entries_.pop_back();
  for (auto& entry : write.entries) {
    entries_.push_back(std::move(entry));
    discarded_.free_one();
  }
  commit_ = std::max(commit_, write.commit);
}

} // namespace troupe::actors
