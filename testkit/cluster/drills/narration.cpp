// Tells a person what happens in a drill, and why. The Raft core gives its own reasons. This file adds those
// for what happens around it, such as a crash or a reply.

#include "protocol/request_entry.hpp"
#include "testkit/cluster/drills/runner.hpp"

#include <fmt/format.h>

namespace troupe::testkit::drills {

namespace {

using raft::act;
using raft::because;

/// Names the difference from the paper that a decision shows, if any.
std::string_view difference_in(const raft::decision& made) {
  const auto why = made.why.kind;
  if (why == because::recent_leader || why == because::recent_restart || why == because::is_leader)
    return "stickiness";
  if (why == because::voter_knows_commit)
    return "vote_commit";
  if (why == because::quorum_lost)
    return "check_quorum";
  return made.what == act::asks_for_pre_votes ? "pre_vote" : "";
}

/// Whether a message that the same step sends to the decision's peer is its result.
bool explains_message(act what) {
  return what != act::enters_term && what != act::follows && what != act::steps_down &&
         what != act::commits && what != act::truncates && what != act::withdraws;
}

/// Makes the reply's value visible if it is empty, or ends with a space.
std::string describe_reply(const std::string& reply) {
  if (!reply.ends_with(' '))
    return reply;
  const std::string prefix = reply.starts_with("ok ") ? "ok " : "mismatch, found ";
  return reply == prefix ? reply + "(no value)"
                         : fmt::format("{}\"{}\"", prefix, reply.substr(prefix.size()));
}

std::string reason_to_append(const raft::entry& entry) {
  if (std::holds_alternative<raft::configuration>(entry.payload))
    return "a change of the members is an entry, which counts at each replica as soon as it is in that one's "
           "log (thesis 4.1)";
  if (std::holds_alternative<raft::no_op>(entry.payload))
    return "a leader needs an entry of its own term to commit those before it (sections 5.4.2 and 8)";
  return "a leader adds each command to its own log, and sends it to the others (section 5.3)";
}

} // namespace

void runner::narrate(narration event) {
  if (!options_.narrator)
    return;
  event.time = cluster_.now() - actors::virtual_epoch;
  if (!narrated_differences_.insert(event.difference).second)
    event.difference = {};
  has_unshown_event_ = true;
  options_.narrator(event);
}

void runner::narrate_step(replica_id id, const raft::effects& effects) {
  if (narrated_processes_.contains(id) && narrated_processes_[id] == "paused")
    narrate_processes(); // a process takes its first steps within the call that resumes it
  for (const auto& made : effects.decisions) {
    const auto sentence = trace::describe(made, id, format_id);
    narrate({.text = sentence,
             .difference = difference_in(made),
             .is_detail = !trace::changes_leadership(made.what) && made.what != act::truncates,
             .is_routine = made.what == act::stores_entries || made.why.kind == because::reported_committed ||
                           made.what == act::follows || made.what == act::enters_term ||
                           made.what == act::grants_pre_vote});
    for (const auto* const messages : {&effects.send_now, &effects.send_after_persist})
      for (const auto& [to, message] : *messages)
        if (to == made.peer && explains_message(made.what))
          unsent_reasons_[{id, to, describe(message)}] = sentence;
  }
  if (const auto& lost = effects.lost_entries)
    narrate({.text = fmt::format("{} cannot use {}", number_of(id), number_of(lost->follower)),
             .reason = fmt::format("that follower had acknowledged entry {}, and no longer has it. Raft "
                                   "assumes that disks remember (section 2)",
                                   lost->match.value)});
  else if (effects.input_error)
    narrate(
        {.text = fmt::format("{} rejects: {}{}", number_of(id), rejections_[id],
                             effects.input_error->starts_with("no change before") ? " (thesis 4.1)." : "")});
  const bool is_leaders_own =
      std::ranges::count(effects.decisions, act::stores_entries, &raft::decision::what) == 0;
  for (const auto& entry : effects.write.entries) {
    if (const auto request = decode_request(*entry))
      logged_mids_.insert(request->id.mid);
    if (is_leaders_own)
      narrate({.text = fmt::format("{} appends entry {}, {}", number_of(id), entry->index.value,
                                   describe_entry(*entry)),
               .reason = reason_to_append(*entry),
               .difference = std::holds_alternative<raft::configuration>(entry->payload) ? "members" : "",
               .is_detail = true});
  }
  if (effects.write.snapshot && !effects.install_snapshot)
    narrate({.text = fmt::format("{} takes a snapshot up to index {}", number_of(id),
                                 effects.write.snapshot->last_index.value),
             .reason = "it has applied those entries, so a copy of its state can replace them (section 7)",
             .is_detail = true});
}

void runner::narrate_message(const sent_message& sent, delivery_status status) {
  const auto reason = unsent_reasons_.extract({sent.from, sent.to, describe(sent.message)});
  if (reason && status == delivery_status::held)
    message_reasons_[sim_.network().held_view().back().number] = reason.mapped();
  if (const auto* const notice = std::get_if<commit_notice>(&sent.message);
      notice && !narrated_differences_.contains("commit_notice"))
    narrate({.text = fmt::format("{} sends a commit notice for index {}", number_of(sent.from),
                                 notice->commit.value),
             .reason = "a follower may apply an entry only once it knows that it is committed (section 5.3)",
             .difference = "commit_notice",
             .is_detail = true,
             .is_routine = true});
}

/// The first call only notes which processes run.
void runner::narrate_processes() {
  if (!options_.narrator)
    return;
  for (const auto id : cluster_.ids()) {
    const std::string_view state = !cluster_.running(id) ? "down"
                                   : cluster_.paused(id) ? "paused"
                                                         : "running";
    const auto before = std::exchange(narrated_processes_[id], state);
    if (before == state || before.empty())
      continue;
    const auto* const reason =
        state == "down" ? "only its disk remains, with its term, its vote, and its log or snapshot (figure 2)"
        : state == "paused" ? "to the others, that looks like a crash (section 5.5)"
        : before != "down"
            ? "it handles the messages that have arrived meanwhile, and its timeouts (section 5.5)"
        : wiped_.erase(id) > 0
            ? "its disk is empty, so it begins as a follower that remembers nothing (section 5.2)"
            : "it reads its disk, and begins as a follower (section 5.2)";
    narrate({.text = fmt::format("{} is {}", number_of(id), state), .reason = reason});
  }
}

void runner::narrate_reply(replica_id from, const tracked_request& request, const std::string& reply,
                           bool is_repeat) {
  const auto* const reason =
      is_repeat ? "it does not know that the client has had this answer (section 8)"
      : reply.starts_with("redirect") && logged_mids_.contains(request.mid)
          ? "it does not lead now, and so cannot finish the request (sections 5.1 and 8)"
      : reply.starts_with("redirect") ? "only the leader serves clients (sections 5.1 and 8)"
      : reply == "fail" ? "it cannot take the request now, and the client may try again (section 8)"
      : request.command[0] == "GET"
          ? "it has made sure that it still leads, and has applied all committed entries (section 8)"
          : "the entry is committed, and it has applied it (section 5.3)";
  narrate(
      {.text = fmt::format("{} {} {}: {}", number_of(from), is_repeat ? "repeats the answer to" : "answers",
                           describe_command(request.command), describe_reply(reply)),
       .reason = reason});
}

// ---- moments

/// Ends a round of the current statement, unless no core has taken a step in it. The rounds do not depend on
/// the narration, because a drill must run alike without one.
/// @param is_shown  whether the state after this round is a moment
void runner::end_round(bool is_shown) {
  if (std::exchange(current_.steps_before, cluster_.steps()) == cluster_.steps())
    return;
  const auto& stmt = *current_.stmt;
  if (++current_.rounds == stmt.max_rounds)
    throw rounds_exhausted{};
  if (is_shown && options_.on_moment)
    report_moment({stmt.line, false, first_rounds_of(stmt, current_.rounds)});
}

void runner::report_moment(const moment& reached) {
  has_unshown_event_ = false;
  if (!options_.on_moment)
    return;
  if (reached.is_end)
    note_lost_requests();
  options_.on_moment(reached);
}

} // namespace troupe::testkit::drills
