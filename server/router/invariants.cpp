// What holds at the end of each step of the router. Only the simulator runs these checks. They read no clock
// and allocate nothing, so they do not affect a run.

#include "server/router/core.hpp"

namespace troupe::router {

void core::check_invariants() const {
  const auto check = [this](bool holds, const char* detail) {
    if (!holds)
      context_.setup.hooks.on_violation("the router's state is consistent", detail);
  };
  const auto base = state_.loading() ? state_.loading()->snapshot->last_index : state_.applied();
  check(base + backlog_.size() == context_.commit, "the backlog does not end at the commit index");
  check(owed_credits_ == 0 || !context_.is_up_to_date(), "all is applied, but Raft lacks its credit");
  check(context_.is_leader() || !replication_.leader.is_ready(), "a follower is ready to propose");
  check(!state_.loading() || !replication_.leader.is_ready(),
        "a leader without its keys is ready to propose");
  check(!responses_.is_due(), "responses were not sent");
  if (const auto& error = state_.snapshots().verification_error();
      error && !context_.setup.options.snapshots.make_verifier) // a test's own verifier may fail on purpose
    context_.setup.hooks.on_violation("the loader accepts whatever commands can build", error->c_str());
  check_work_is_scheduled();
}

/// Checks that no work depends on an unrelated input to wake the router. Other checkers would miss that,
/// because some input always arrives a little later.
void core::check_work_is_scheduled() const {
  const auto check = [this](bool has_work, bool is_scheduled, const char* work) {
    if (has_work && !is_scheduled)
      context_.setup.hooks.on_violation("due work has a timer or a next step", work);
  };
  const auto step_by = [&](instant time, bool has_work, const char* work) {
    check(has_work, effects_.next_step_at <= std::max(time, context_.now()), work);
  };
  const auto tick_by = [&](instant time, const char* work) {
    check(time != never, effects_.next_deadline <= time, work);
  };

  const auto now = context_.now();
  step_by(now, can_apply(), "applying entries");
  step_by(load_rest_until_, state_.loading() != nullptr, "loading a snapshot");
  step_by(now, guard_.has_work(), "a reload");
  step_by(now, replication_.leader.is_trial_due(), "a trial");
  step_by(now, has_unserved_reads_, "serving reads");
  step_by(now, clients_.exports().has_work(), "an export");
  step_by(background_rest_until_, state_.snapshots().can_write_part(), "writing a snapshot");
  step_by(background_rest_until_, state_.is_hashing(), "computing a checksum");
  step_by(background_rest_until_, state_.has_deleted_data() && !state_.loading(), "freeing deleted data");
  step_by(shards_.next_run_at(), true, "the shard's tasks");

  const auto& writes = replication_.writes;
  const bool has_timeout = clients_.next_timeout_check() != never;
  check(!writes.outbox().is_empty() || writes.is_awaiting_leader(), has_timeout, "the timeout of a write");
  check(!replication_.reads.queue().is_empty(), has_timeout, "the timeout of a read");
  check(!clients_.withheld().is_empty(), has_timeout, "the timeout of a withheld reply");
  tick_by(clients_.next_timeout_check(), "checking the timeouts");
  tick_by(clients_.blocked().next_deadline(), "the timeout of a blocked command");
  tick_by(writes.next_deadline(), "retransmitting writes");
  tick_by(next_housekeeping_, "housekeeping");
  tick_by(stop_.at, "stopping the node");

  // A queued write of a member may wait only for a leader, for the session, or for earlier writes.
  const bool can_forward = context_.has_leader() && state_.cluster().find(context_.self()) != nullptr;
  check(can_forward && writes.outbox().has_waiting(), writes.is_awaiting_leader(), "forwarding a write");
}

} // namespace troupe::router
