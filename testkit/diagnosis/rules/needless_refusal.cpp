// A replica refuses a candidate that deserves its vote.
//
// Evidence: it has campaigned itself since it last heard from a leader, so no lease binds it, and its own
// request shows that its log is not ahead. The candidate's term is new to it, so its vote is free. The
// candidate does not win, and it happens several times.

#include "testkit/diagnosis/recognition/name_hints.hpp"
#include "testkit/diagnosis/rules/rules.hpp"
#include "testkit/diagnosis/rules/shared.hpp"

namespace troupe::diagnosis::rules {

namespace {

constexpr std::size_t min_refusals = 3;

/// Whether two requests for votes differ only in their term and their sender.
bool describe_same_log(const raft_message& a, const raft_message& b) {
  const auto has_log = [](const field& item) { return sounds_like_log(item.name); };
  return a.matched == b.matched && std::ranges::any_of(a.body->fields, has_log) &&
         std::ranges::all_of(a.body->fields, [&](const field& item) {
           return item.name == a.matched->term || is_envelope(item.name) ||
                  (!item.is_list && flag_value(a, item.name) == flag_value(b, item.name));
         });
}

/// @param own  the voter's last request
bool deserves_vote(const checked_run& run, const raft_message& request, const raft_message& own) {
  const auto decided = request.arrival + run.reply_window();
  const auto* claim = run.term_of(request.to, request.arrival);
  const auto offered = run.tree.last_entry_of(request);
  const auto held = run.tree.last_entry_of(own);
  const auto interferes = [&](const raft_message* item) {
    return item != &request && (item->part == role::append || item->term >= request.term ||
                                !item->body->puts.empty() || run.leadership_of(item->from, item->sent));
  };
  const bool may_have_led = (own.term && has_won(run, request.to, *own.term)) ||
                            std::ranges::any_of(run.sent_between(own.sent, decided), [&](const auto& item) {
                              return item.from == request.to && item.part == role::append;
                            });
  return (offered && held ? *offered >= *held : describe_same_log(request, own)) &&
         (!claim || claim->term < request.term) && decided < run.end() &&
         run.observed.is_running(request.to, request.arrival) &&
         run.observed.is_running(request.to, decided) &&
         !run.observed.has_restarted(request.to, own.sent, decided) && !may_have_led &&
         std::ranges::none_of(run.arrived_between(request.to, own.sent - run.reply_window(),
                                                  request.arrival + run.reply_delay()),
                              interferes) &&
         !has_received_term(run, request.to, *request.term, own.sent);
}

/// Whether the voter may have granted the request, or has used its vote otherwise.
bool has_used_vote(const checked_run& run, const raft_message& request) {
  return std::ranges::any_of(
      run.sent_between(request.arrival, request.arrival + run.wide_reply_window()),
      [&](const raft_message& item) {
        return item.from == request.to &&
               (item.part == role::vote || item.part == role::other ||
                (item.is_campaign() && item.sent - request.arrival <= run.reply_window()));
      });
}

instance word_needless_refusal(const checked_run& run, const raft_message& request, const raft_message& own) {
  return {.found = {rule::needless_refusal,
                    request.to,
                    fmt::format("{} did not vote for {} in term {}, although it had no leader, had not voted "
                                "in that term, and its own log was not ahead.",
                                to_string(request.to), to_string(request.from), *request.term),
                    {sending(own, "shows its own log"),
                     handling(request, "is asked by " + to_string(request.from))}},
          .has_stalled = sent_during(own.sent, next_append(run, request.arrival))};
}

check_result check_needless_refusal(const checked_run& run) {
  check_result result;
  std::size_t deserving = 0;
  std::map<replica_id, const raft_message*> latest;
  for (const auto& item : run.messages) {
    if (item.is_campaign())
      latest[item.from] = &item;
    if (item.part != role::vote_request || !item.term || !item.is_delivered() || !latest.contains(item.to) ||
        !deserves_vote(run, item, *latest[item.to]))
      continue;
    result.is_exercised = ++deserving >= min_refusals && run.known.has(role::vote);
    if (!has_used_vote(run, item) && !has_won(run, item.from, *item.term))
      result.instances.push_back(word_needless_refusal(run, item, *latest[item.to]));
  }
  if (result.instances.size() < min_refusals || answers_nothing(run))
    result.instances.clear();
  return result;
}

} // namespace

definition needless_refusal() {
  return {{.id = rule::needless_refusal,
           .name = "needless-refusal",
           .kind = rule_kind::progress,
           .section = "5.2",
           .remedy = "At a higher term, forget your vote, also as a candidate. Grant it to an equal log, and "
                     "to a shorter one whose last term is higher.",
           .demand =
               "A request with a higher term makes a replica a follower with a free vote, also if it was"
               " a candidate. It grants that vote if the candidate's last entry has a higher term than "
               "its own, or the same term and at least the same index.",
           .situation = "a former candidate is asked in a higher term, by one whose log is not behind",
           .code_words = "if vote term log"},
          {input::vote_requests},
          check_needless_refusal};
}

} // namespace troupe::diagnosis::rules
