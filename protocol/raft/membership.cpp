// Leadership transfer (thesis 3.10) and single-server membership changes (thesis 4.1 and 4.2).

#include "protocol/raft/core.hpp"
#include "protocol/raft/membership_planner.hpp"

#include <fmt/format.h>

namespace troupe::raft {

// ---- leadership transfer

void core::handle(transfer_leadership& in) { begin_transfer(in.to, because::transfer_requested); }

void core::hand_over_if_advised() {
  if (!advisor_.wants_successor(situation_now()))
    return;
  if (const auto successor = pick_transferee(*this, now_);
      advisor_.approve_successor(situation_now(), successor))
    begin_transfer(successor, because::unfit);
}

void core::begin_transfer(replica_id to, because cause) {
  auto* state = std::get_if<leader>(&role_);
  if (!state)
    return reject("only a leader can transfer leadership");
  if (to == self_ || !active_configuration().is_voter(to))
    return reject(fmt::format("cannot transfer leadership to {}: not another voter", to_string(to)));
  if (find_progress(to)->is_unreachable(now_, response_timeout()))
    return reject(fmt::format("cannot transfer leadership to {}: unreachable", to_string(to)));
  // A repeated request does not extend the deadline: writes wait for one election timeout at most.
  const auto timeout = advisor_.transfer_timeout(situation_now());
  const auto deadline = state->transfer ? state->transfer->deadline : now_ + timeout;
  state->transfer = raft::pending_transfer{.transferee = to, .deadline = deadline, .cause = cause};
  state->lease_revoked = true;
  end_lease();
}

/// Brings the transferee up to date, then sends timeout_now. Writes are blocked meanwhile. The transfer is
/// aborted after an election timeout.
void core::advance_leadership_transfer() {
  auto& state = leader_state();
  if (!state.transfer)
    return;
  auto* peer = find_progress(state.transfer->transferee);
  if (now_ >= state.transfer->deadline) {
    decide(act::abandons_transfer, state.transfer->transferee, {.kind = because::transfer_timed_out});
    return state.transfer.reset();
  }
  if (state.transfer->timeout_now_sent)
    return;
  if (peer->match == log_.last_index()) {
    if (commit_ < log_.last_index()) // commit and reply to pending writes first
      return;
    if (peer->sent_commit < commit_)
      send_commit_notice(*peer);
    state.transfer->timeout_now_sent = true;
    decide(act::hands_over, peer->id, {.kind = state.transfer->cause});
    return send(peer->id, timeout_now{hard_state_.term});
  }
  if (peer->state == progress_state::snapshot) // snapshot responses trigger the next chunk
    return;
  const bool late = peer->is_late(now_, options_);
  if (late ? now_ >= peer->retry_at(options_)
           : peer->next <= log_.last_index() && !peer->window_is_full(options_))
    send_append(*peer);
}

void core::on_message(replica_id from, timeout_now& message) {
  if (!observe_term(from, message.term))
    return;
  if (known_leader() != from || role() == role_kind::leader || !is_voter())
    return reject("timeout_now from a non-leader or to a non-voter");
  start_election(true, {.kind = because::asked_by_leader, .other = from});
}

// ---- membership

namespace {

bool is_strictly_sorted(const std::vector<replica_id>& ids) {
  return std::adjacent_find(ids.begin(), ids.end(), std::greater_equal<>()) == ids.end();
}

std::expected<void, std::string_view> validate_config_change(const configuration& from,
                                                             const configuration& to) {
  if (to.voters.empty())
    return std::unexpected("a configuration needs a voter");
  if (!is_strictly_sorted(to.voters) || !is_strictly_sorted(to.learners))
    return std::unexpected("configuration ids must be sorted and unique");
  if (std::any_of(to.learners.begin(), to.learners.end(), [&](replica_id id) { return to.is_voter(id); }))
    return std::unexpected("a member cannot be both voter and learner");
  std::vector<replica_id> changed;
  std::set_symmetric_difference(from.voters.begin(), from.voters.end(), to.voters.begin(), to.voters.end(),
                                std::back_inserter(changed));
  if (changed.size() > 1)
    return std::unexpected("majorities before and after must overlap: change one voter at a time");
  return {};
}

} // namespace

/// Fails if the configuration cannot change now (thesis 4.1).
///
/// Replicas adopt a change at different times, so two configurations are in use at once. If they differ by
/// one voter, any majorities of the two still overlap. That is not so after two changes, and the second must
/// therefore wait until the first is committed. Drill: pitfall-25-one-change-at-a-time.
std::expected<void, std::string_view> core::may_reconfigure() const {
  const auto* state = as_leader();
  if (!state)
    return std::unexpected("only a leader can change the configuration");
  if (state->transfer)
    return std::unexpected("no change during a leadership transfer");
  // An earlier leader may have left another change on a minority, which would differ from this one by two
  // voters. Once an entry of this term is committed, no replica with that change can be elected (the errata
  // of 2015). Drill: thesis-4-1-two-leaders-change-members.
  if (commit_ < state->term_start)
    return std::unexpected("no change before an entry of this term is committed");
  if (configurations_.back().first > commit_)
    return std::unexpected("no change before the last one is committed");
  return {};
}

void core::handle(reconfigure& in) {
  if (const auto allowed = may_reconfigure(); !allowed)
    return reject(std::string(allowed.error()));
  if (const auto valid = validate_config_change(active_configuration(), in.configuration); !valid)
    return reject(std::string(valid.error()));
  end_lease(); // after two changes, a quorum need not include any voter that the lease relies on
  append_new(std::move(in.configuration));
  leader_state().uncommitted_bytes += log_.bytes_at(log_.last_index());
  track_followers();
  // Probe new members immediately, since they may count towards the quorum.
  for (auto& peer : leader_state().followers)
    if (peer.last_sequence == sequence_number{})
      send_append(peer);
}

} // namespace troupe::raft
