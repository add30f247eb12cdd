#include "testkit/cluster/checkers/storage_judge.hpp"

#include <fmt/format.h>

namespace troupe {

void storage_judge::started(const replica_view& r) const {
  const auto& c = r.core;
  const auto& stored = r.storage.hard_state();
  if (c.term() != stored.term || c.voted_for() != stored.voted_for ||
      c.log().last_index() != r.storage.last_index())
    report_(fmt::format("restart restores durable state: {} has last index {}, term {} and vote {}; its "
                        "storage has {}, {} and {}",
                        to_string(r.id), c.log().last_index().value, c.term().value, to_string(c.voted_for()),
                        r.storage.last_index().value, stored.term.value, to_string(stored.voted_for)));
}

/// A leader with stalled storage must not suppress elections forever. Allow twice its own timeout, because it
/// may learn of the storage's last progress late.
void storage_judge::stepped(const replica_view& r) {
  auto& [since, at] = stalls_[r.id.value];
  const auto stored = r.storage.last_index();
  const auto shown = r.shown();
  const bool waits = r.core.role() == raft::role_kind::leader &&
                     r.core.active_configuration().voters.size() > 1 && stored < r.core.log().last_index();
  if (!waits)
    since = never;
  else if (since == never || at != stored)
    since = shown;
  at = stored;
  if (waits && shown - since > 2 * patience_)
    report_(fmt::format("leader with stalled storage steps down: {} has last index {}, but its storage has "
                        "been at {} for {} ms",
                        to_string(r.id), r.core.log().last_index().value, at.value,
                        (shown - since).count() / 1'000'000));
}

void storage_judge::sent(const replica_view& r, replica_id to, const peer_message& message) const {
  if (const auto* reply = std::get_if<vote_reply>(&message); reply && reply->granted)
    judge_vote(r, to, reply->term, to);
  else if (const auto* request = std::get_if<vote_request>(&message))
    judge_vote(r, to, request->term, r.id);
  else if (const auto* accepted = std::get_if<append_accepted>(&message))
    judge_match(r, to, accepted->term, accepted->match);
  else if (const auto* installed = std::get_if<snapshot_reply>(&message))
    judge_match(r, to, installed->term, installed->match);
}

/// Here and in check_match, a later stored term makes the message impossible to verify.
void storage_judge::judge_vote(const replica_view& r, replica_id to, term_number term,
                               replica_id candidate) const {
  const auto& stored = r.storage.hard_state();
  if (stored.term < term || (stored.term == term && stored.voted_for != candidate))
    report_promise(r, to, term, candidate == r.id ? "votes for itself" : "grants its vote");
}

void storage_judge::judge_match(const replica_view& r, replica_id to, term_number term,
                                log_index match) const {
  const auto stored = r.storage.hard_state().term;
  if (stored < term || (stored == term && r.storage.last_index() < match))
    report_promise(r, to, term, fmt::format("holds {} entries", match.value));
}

void storage_judge::report_promise(const replica_view& r, replica_id to, term_number term,
                                   const std::string& what) const {
  const auto& stored = r.storage.hard_state();
  report_(fmt::format("persist before sending: {} tells {} in term {} that it {}; its storage holds "
                      "{} entries, term {} and a vote for {}",
                      to_string(r.id), to_string(to), term.value, what, r.storage.last_index().value,
                      stored.term.value, to_string(stored.voted_for)));
}

} // namespace troupe
