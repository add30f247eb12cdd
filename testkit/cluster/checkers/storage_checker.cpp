#include "testkit/cluster/checkers/storage_checker.hpp"

#include <fmt/format.h>

namespace troupe::testkit {

void storage_checker::on_start(const replica_view& replica) const {
  const auto& core = replica.core;
  const auto& stored = replica.storage.hard_state();
  if (core.term() != stored.term || core.voted_for() != stored.voted_for ||
      core.log().last_index() != replica.storage.last_index())
    report_(fmt::format("restart restores durable state: {} has last index {}, term {} and vote {}; its "
                        "storage has {}, {} and {}",
                        to_string(replica.id), core.log().last_index().value, core.term().value,
                        to_string(core.voted_for()), replica.storage.last_index().value, stored.term.value,
                        to_string(stored.voted_for)));
}

/// A leader with stalled storage must not suppress elections forever. Allow twice its own timeout, because it
/// may learn of the storage's last progress late.
void storage_checker::on_step(const replica_view& replica) {
  auto& [since, durable_index] = stalls_[replica.id];
  const auto stored = replica.storage.last_index();
  const auto local_now = replica.local_time();
  const bool is_waiting = replica.core.role() == raft::role_kind::leader &&
                          replica.core.active_configuration().voters.size() > 1 &&
                          stored < replica.core.log().last_index();
  if (!is_waiting)
    since = never;
  else if (since == never || durable_index != stored)
    since = local_now;
  durable_index = stored;
  if (is_waiting && local_now - since > 2 * stall_timeout_)
    report_(fmt::format("leader with stalled storage steps down: {} has last index {}, but its storage has "
                        "been at {} for {} ms",
                        to_string(replica.id), replica.core.log().last_index().value, durable_index.value,
                        (local_now - since).count() / 1'000'000));
}

void storage_checker::on_send(const replica_view& replica, replica_id to, const peer_message& message) const {
  if (const auto* reply = std::get_if<vote_reply>(&message); reply && reply->granted)
    check_vote(replica, to, reply->term, to);
  else if (const auto* request = std::get_if<vote_request>(&message))
    check_vote(replica, to, request->term, replica.id);
  else if (const auto* accepted = std::get_if<append_accepted>(&message))
    check_match(replica, to, accepted->term, accepted->match);
  else if (const auto* installed = std::get_if<snapshot_reply>(&message))
    check_match(replica, to, installed->term, installed->match);
}

/// Here and in check_match, a later stored term makes the message impossible to verify.
void storage_checker::check_vote(const replica_view& replica, replica_id to, term_number term,
                                 replica_id candidate) const {
  const auto& stored = replica.storage.hard_state();
  if (stored.term < term || (stored.term == term && stored.voted_for != candidate))
    report_not_durable(replica, to, term, candidate == replica.id ? "votes for itself" : "grants its vote");
}

void storage_checker::check_match(const replica_view& replica, replica_id to, term_number term,
                                  log_index match) const {
  const auto stored = replica.storage.hard_state().term;
  if (stored < term || (stored == term && replica.storage.last_index() < match))
    report_not_durable(replica, to, term, fmt::format("holds {} entries", match.value));
}

void storage_checker::report_not_durable(const replica_view& replica, replica_id to, term_number term,
                                         const std::string& claim) const {
  const auto& stored = replica.storage.hard_state();
  report_(fmt::format("persist before sending: {} tells {} in term {} that it {}; its storage holds "
                      "{} entries, term {} and a vote for {}",
                      to_string(replica.id), to_string(to), term.value, claim,
                      replica.storage.last_index().value, stored.term.value, to_string(stored.voted_for)));
}

} // namespace troupe::testkit
