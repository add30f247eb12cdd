// How the applier compares its replies with the other members', holds them until a majority has confirmed
// them, and stops the node if they are wrong.

#include "actors/node/applier.hpp"
#include "actors/node/problems.hpp"

namespace troupe::actors {

namespace {

/// A replay that is in doubt waits for a record during so many ticks, five a second, without other work.
constexpr int max_idle_ticks_in_doubt = 25;
/// The entries pause for a confirmation during so many ticks, and then go on for as many. A record among them
/// may bring it.
constexpr std::uint64_t max_paused_ticks = 5;
/// A node also notes the writes of others, so that a majority that is killed and switched to another program
/// cannot outvote their replies. Under a load, it does that only so often.
constexpr duration notes_interval = std::chrono::milliseconds(5);

} // namespace

// ---- comparing

/// The notes come first, because an answer is a promise to its receiver.
void applier::compare_replies() {
  const auto& hashes = state_->replies().hashes();
  const auto vote = replay_.vote(hashes);
  auto answers = quorum_.compare(vote);
  if (!vote.report.abstains) {
    quorum_.update(actors_->notes, applied_checkpoint());
    replay_.update(actors_->notes);
  }
  const bool asks = !quorum_.is_all_confirmed() && asked_ != hashes && awaits_confirmation();
  if (const auto at = has_unnoted_writes() && !are_notes_due_ ? now() : never;
      at != never && at >= notes_due_at_) {
    notes_due_at_ = at + notes_interval;
    are_notes_due_ = true;
  }
  if (asks || !answers.empty() || are_notes_due_)
    store_notes();
  for (auto& [peer, answer] : answers)
    send(actors_->network, to_node{peer, {std::move(answer)}});
  if (asks) {
    asked_ = hashes;
    computed_replies question{vote, true};
    quorum_.add_witnesses(question.vote);
    send(actors_->network, to_node{no_replica, {std::move(question)}});
  }
  release_confirmed();
}

reply_checkpoint applier::applied_checkpoint() const {
  const auto& hashes = state_->replies().hashes();
  return {progress_.applied(), progress_.applied_term(), hashes.marked, hashes.running};
}

/// While the node abstains, the notes of its last run must stay.
void applier::store_notes() {
  are_notes_due_ = false;
  const auto& hashes = state_->replies().hashes();
  if (noted_ == std::pair(quorum_.confirmed(), hashes) || replay_.vote(hashes).report.abstains)
    return;
  noted_ = {quorum_.confirmed(), hashes};
  quorum_.update(actors_->notes, applied_checkpoint());
  replay_.update(actors_->notes);
  settings_.notes_file->write(actors_->notes);
  settings_.notes_file->keep();
}

/// Unless a tick makes it due, this reports only what another node may be waiting for: no write, and not each
/// mark of a replay. A dispute is one that has lasted for a tick.
void applier::publish_replies(bool is_due) {
  const auto& ledger = state_->replies();
  const auto& hashes = ledger.hashes();
  auto& last = published_replies_;
  replies_changed next{replay_.vote(hashes), state_->version(), ledger.disagreement(), quorum_.is_waiting()};
  quorum_.add_witnesses(next.vote);
  if (!quorum_.is_all_confirmed() && quorum_.confirmed() == confirmed_at_tick_)
    next.dissenters = is_due || !last.dissenters.empty() ? quorum_.dissenters() : last.dissenters;
  if (next.disagreement || !next.dissenters.empty())
    next.unreadable_entry = state_->unreadable_entry();
  const auto& before = last.vote.report;
  const bool is_news = hashes.mark != before.hashes.mark || hashes.recorded != before.hashes.recorded ||
                       next.vote.report.replay_end != before.replay_end || next.version != last.version ||
                       next.is_waiting != last.is_waiting || next.dissenters != last.dissenters;
  if (is_due ? next != last : is_news && (next.vote.report.replay_end || entries_.empty())) {
    store_notes();
    send(actors_->supervisor, last = next);
  }
}

// ---- holding

bool applier::awaits_confirmation() {
  return !held_writes_.empty() || !held_reads_.empty() || !may_write_snapshot() ||
         needs_confirmed_state(now());
}

/// Whether work is due that must not see a write that could still be outvoted.
bool applier::needs_confirmed_state(instant at) const {
  const auto* const read = reads_.reads.empty() ? nullptr : &reads_.reads.front();
  return (read && read->request.as<task_call>() && is_due(*read, at)) ||
         (backup_ && backup_->is_ready() && !backup_->has_view());
}

/// Such work would never get its turn under a load. A node that lacks a record cannot compare its hashes.
bool applier::pauses_entries(instant at) const {
  if (!quorum_.is_waiting())
    return progress_.was_abandoned_twice();
  if (may_write_snapshot() && progress_.was_abandoned_twice())
    return true;
  return (needs_confirmed_state(at) || progress_.was_abandoned_twice()) &&
         (quorum_.is_all_confirmed() ||
          (ticks_ / max_paused_ticks % 2 == 0 &&
           !quorum_.has_peer_recorded(state_->replies().hashes().recorded + 1)));
}

/// A node whose disk is full cannot get the record that would confirm its writes. If that exists, its
/// snapshot can harm no other member.
bool applier::may_write_snapshot() const {
  return quorum_.confirmed() >= snapshot_write_ ||
         (room_ >= room_level::exhausted && quorum_.has_peer_recorded(snapshot_write_));
}

void applier::release_confirmed() {
  const auto is_confirmed = [this](const auto& held) {
    return !held.empty() && held.front().last_write <= quorum_.confirmed();
  };
  if (is_confirmed(held_writes_) || is_confirmed(held_reads_))
    store_notes();
  for (; is_confirmed(held_writes_); held_writes_.pop_front())
    release_write(held_writes_.front());
  for (; is_confirmed(held_reads_); held_reads_.pop_front()) {
    auto& [last_write, request, result] = held_reads_.front();
    held_read_bytes_ -= result.value.size();
    answer(request.ticket, *request.caller, std::move(result));
    count_finished(reads_, request);
  }
}

/// Until the router is told, the session keeps the reply, and so does a snapshot from the leader.
void applier::release_write(const held_write& write) {
  reporter_.on_executed(host_.self, {settings_.session, write.number}, write.bytes);
  answer_executed_writes(write.number, write.is_disputed);
}

void applier::run_held_reads_again() {
  for (; !held_reads_.empty(); held_reads_.pop_back())
    reads_.reads.push_front({std::move(held_reads_.back().request)});
  held_read_bytes_ = 0;
}

/// No reply had a majority, so none of those that are held can be promised.
void applier::on_tie(log_index mark) {
  for (auto& write : held_writes_)
    write.is_disputed |= write.last_write > quorum_.confirmed() && write.last_write <= mark;
  run_held_reads_again();
}

// ---- stopping

/// No other member can outvote a lone voter.
void applier::stop_if_doubt_remains() {
  const auto& doubt = replay_.doubt();
  if (!doubt || !entries_.empty() || progress_.loading())
    return;
  if (++idle_ticks_in_doubt_ > max_idle_ticks_in_doubt ||
      state_->members().configuration().voters == std::vector{host_.self})
    stop_for_replies(*doubt);
}

void applier::stop_for_replies(index_range differing) const {
  throw differing_replies_error(differing.after, differing.last, state_->unreadable_entry());
}

} // namespace troupe::actors
