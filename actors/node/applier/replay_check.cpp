#include "actors/node/applier/replay_check.hpp"

#include "protocol/node_entries.hpp"

#include <algorithm>

namespace troupe::actors {

/// A record is true even if it never commits, because a majority has reported its hash.
replay_check::replay_check(raft::stored_state& log, reply_notes last_run) : notes_(std::move(last_run)) {
  for (const auto& noted : {expectation{notes_.confirmed}, expectation{notes_.reported, false}}) {
    for (const auto& entry : log.entries)
      if (entry->index == noted.hashes.index && entry->term == noted.hashes.term)
        log.commit = std::max(log.commit, entry->index);
    if (noted.hashes.index > log.snapshot_index())
      expected_.push_back(noted);
  }
  commit_ = std::max(log.commit, log.snapshot_index());
  for (const auto& entry : log.entries) {
    const auto decoded = entry->index > commit_ ? decode_upgrade_entry(*entry) : std::nullopt;
    const auto* const record = decoded ? std::get_if<reply_record>(&*decoded) : nullptr;
    if (record && record->hash && record->mark > log.snapshot_index())
      expected_.push_back({{record->mark, {}, *record->hash, 0}});
  }
  std::ranges::stable_sort(expected_, {}, [](const expectation& next) { return next.hashes.index; });
}

void replay_check::check(log_index index, const reply_hashes& hashes) {
  if (doubt_ && hashes.recorded >= doubt_->last)
    doubt_.reset();
  for (; !expected_.empty() && expected_.front().hashes.index <= index; expected_.pop_front()) {
    const auto& [noted, is_confirmed] = expected_.front();
    if (hashes.marked == noted.marked && hashes.running == noted.running) {
      matched_ = is_confirmed ? hashes.last_write : matched_;
    } else if (is_confirmed) {
      doubt_ = {hashes.recorded, hashes.last_write};
    } else {
      if (notes_.second_hand <= hashes.recorded)
        notes_.witnesses.clear();
      notes_.second_hand = std::max(notes_.second_hand, hashes.last_write);
      for (const auto listener : notes_.listeners)
        if (!std::ranges::contains(notes_.witnesses, listener))
          notes_.witnesses.push_back(listener);
    }
  }
}

/// The leader's snapshot replaces what this node has computed, so no witness is needed for it.
void replay_check::on_snapshot(log_index index, const reply_hashes& hashes, bool is_from_leader) {
  std::erase_if(expected_, [index](const expectation& next) { return next.hashes.index <= index; });
  doubt_.reset();
  if (is_from_leader && hashes.last_write >= notes_.second_hand) {
    notes_.second_hand = hashes.last_write;
    notes_.witnesses.clear();
  }
}

void replay_check::on_start(const reply_hashes& hashes) {
  expected_.clear();
  replay_end_ = replay_end_.value_or(hashes.last_write);
}

reply_vote replay_check::vote(const reply_hashes& hashes) const {
  const bool is_second_hand = notes_.second_hand > hashes.recorded;
  return {{hashes, replay_end_, doubt_ || !expected_.empty(), is_second_hand},
          is_second_hand ? notes_.witnesses : std::vector<replica_id>()};
}

void replay_check::update(reply_notes& notes) const {
  notes.second_hand = notes_.second_hand;
  notes.witnesses = notes_.witnesses;
}

} // namespace troupe::actors
