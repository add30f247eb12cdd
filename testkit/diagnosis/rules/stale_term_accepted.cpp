// A replica accepts an append, or grants a vote, of a term that it has left.
//
// Proof: it had shown a higher term before any request arrived that its reply may answer. A late reply to a
// request that was valid on arrival is legal, and so is any reply to a request for pre-votes.

#include "testkit/diagnosis/recognition/name_hints.hpp"
#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

/// Some correct replicas tell an old leader of their term with a reply that looks like any other.
bool only_reports_term(const raft_message& ack, const raft_message& append, const term_claim& claim) {
  const bool says_yes = std::ranges::any_of(ack.matched->where, [](const auto& flag) {
    return flag.second == "true" || sounds_positive(flag.first);
  });
  const bool follows_sender = replica_named(ack.body->text("leader")) == append.from &&
                              replica_named(claim.proof->body->text("leader")) != append.from;
  const auto match = ack.read(position::match_index);
  const bool confirms_nothing = match
                                    ? *match < log_tree::first_sure_index
                                    : std::ranges::any_of(ack.body->fields, [](const field& item) {
                                        return item.number && *item.number <= 0 && !replica_named(item.text);
                                      });
  return ack.term > append.term && !follows_sender && (!says_yes || confirms_nothing);
}

instance word_stale_term_accepted(const raft_run& run, const raft_message& append, const raft_message& ack,
                                  const term_claim& claim) {
  // A reply with the old term shows that the replica has not kept the new one, so no comparison would help.
  const std::string_view remedy =
      ack.term && ack.term < claim.term
          ? "Adopt every higher term, also when you vote, and never lower it: this reply has the old term."
          : "";
  return {
      {rule::stale_term_accepted,
       ack.from,
       fmt::format("{} had taken part in term {}, and then accepted an append of term {} from {}.",
                   to_string(ack.from), claim.term, *append.term, to_string(append.from)),
       {sending(*claim.proof, fmt::format("takes part in term {}", claim.term)),
        arrival(append, fmt::format("gets an append of term {}", *append.term)), decision(ack, "accepts it")},
       "",
       1,
       remedy},
      [&](put_index put) {
        const auto& ok = *run.observed.puts[put]->ok();
        return append.body->carries(put) && ok.from == append.from && ack.arrival <= ok.sent;
      }};
}

/// The request that a vote answers, if the voter had left its term before it arrived. Null otherwise.
const raft_message* stale_request_of(const raft_run& run, const raft_message& grant) {
  const auto requests = run.requests_of(grant, run.wide_reply_window());
  if (requests.empty())
    return nullptr;
  const auto before = requests.back()->arrival - 1ns;
  const auto* claim = run.term_of(grant.from, before);
  auto term = claim ? std::optional(claim->term) : std::nullopt;
  if (grant.term > term && has_received_term(run, grant.from, *grant.term, before - run.reply_window()))
    term = grant.term;
  const auto is_stale = [&](const auto* item) {
    return item->part == role::vote_request && item->term && item->term < term;
  };
  // The reply may repeat a vote that the same candidate has had in the higher term.
  const auto is_valid = [&](const auto* item) {
    return item->from == grant.to && item->is_campaign() && item->term >= term;
  };
  return std::ranges::all_of(requests, is_stale) &&
                 std::ranges::none_of(run.arrived_between(grant.from, {}, grant.sent), is_valid)
             ? requests.front()
             : nullptr;
}

instance word_stale_vote(const raft_message& request, const raft_message& grant) {
  return {{rule::stale_term_accepted,
           grant.from,
           fmt::format("{} had left term {}, and then granted {}'s request for votes of that term.",
                       to_string(grant.from), *request.term, to_string(request.from)),
           {arrival(request, fmt::format("gets a request of term {}", *request.term)),
            decision(grant, "grants it")}}};
}

check_result check_stale_term_accepted(const checked_run& run) {
  // A correct replica may still acknowledge an append that it has accepted in the old term.
  const auto window = run.wide_reply_window();
  const auto answers_stale = [&](const raft_message& ack) {
    const auto appends = run.requests_of(ack, window);
    return !appends.empty() &&
           std::ranges::all_of(appends, [&](const auto* item) { return run.is_stale(*item); });
  };
  check_result result;
  for (const auto& item : run.messages) {
    if (const auto* request = item.part == role::vote ? stale_request_of(run, item) : nullptr)
      result.instances.push_back(word_stale_vote(*request, item));
    if (!result.is_exercised && run.is_stale(item)) {
      auto reply = item; // one that the receiver could send at once
      std::swap(reply.from, reply.to);
      reply.sent = item.arrival;
      result.is_exercised = answers_stale(reply);
    }
    if (item.part != role::append_ack || !answers_stale(item))
      continue;
    const auto appends = run.requests_of(item, window);
    const auto with_entries = std::find_if(appends.rbegin(), appends.rend(), [&](const auto* each) {
      return !each->is_heartbeat && item.sent - each->arrival <= run.reply_window();
    });
    const auto& append = with_entries != appends.rend() ? **with_entries : *appends.front();
    if (const auto& claim = *run.term_of(item.from, append.arrival - 1ns);
        !only_reports_term(item, append, claim))
      result.instances.push_back(word_stale_term_accepted(run, append, item, claim));
  }
  return result;
}

} // namespace

definition stale_term_accepted() {
  return {{.id = rule::stale_term_accepted,
           .name = "stale-term-accepted",
           .kind = rule_kind::safety,
           .section = "5.1",
           .remedy = "Adopt every higher term, and reject a message with a lower one before anything else.",
           .demand =
               "A replica rejects a message whose term is below its own, before it changes anything. Its"
               " term never falls.",
           .situation = "an append of an old term arrives, and a reply could only be to that append",
           .code_words = "if term < >"},
          {input::appends, input::acks},
          check_stale_term_accepted};
}

} // namespace troupe::diagnosis::rules
