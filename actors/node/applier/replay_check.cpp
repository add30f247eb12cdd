#include "actors/node/applier/replay_check.hpp"

#include "protocol/node_entries.hpp"

#include <algorithm>

namespace troupe::actors {

/// A record is true even if it never commits, because a majority has reported its hash.
replay_check::replay_check(raft::stored_state& log, const reply_checkpoint& last_stop) {
  for (const auto& entry : log.entries)
    if (entry->index == last_stop.index && entry->term == last_stop.term)
      log.commit = std::max(log.commit, entry->index);
  commit_ = std::max(log.commit, log.snapshot_index());
  if (last_stop.index > log.snapshot_index())
    expected_.push_back(last_stop);
  for (const auto& entry : log.entries) {
    const auto decoded = entry->index > commit_ ? decode_upgrade_entry(*entry) : std::nullopt;
    const auto* const record = decoded ? std::get_if<reply_record>(&*decoded) : nullptr;
    if (record && record->hash && record->mark > log.snapshot_index())
      expected_.push_back({record->mark, {}, *record->hash, 0});
  }
  std::ranges::sort(expected_, {}, &reply_checkpoint::index);
}

void replay_check::check(log_index index, const reply_hashes& hashes) {
  if (doubt_ && hashes.recorded >= doubt_->last)
    doubt_.reset();
  for (; !expected_.empty() && expected_.front().index <= index; expected_.pop_front())
    if (hashes.marked != expected_.front().marked || hashes.running != expected_.front().running)
      doubt_ = {hashes.recorded, hashes.last_write};
}

void replay_check::on_snapshot(log_index index, const reply_hashes& hashes, bool is_from_leader) {
  std::erase_if(expected_, [index](const reply_checkpoint& next) { return next.index <= index; });
  doubt_.reset();
  if (is_from_leader)
    inherited_ = hashes.last_write;
}

void replay_check::on_start(const reply_hashes& hashes) {
  expected_.clear();
  replay_end_ = replay_end_.value_or(hashes.last_write);
}

reply_report replay_check::report(const reply_hashes& hashes) const {
  return {hashes, replay_end_, doubt_ || !expected_.empty(), inherited_ > hashes.recorded};
}

} // namespace troupe::actors
