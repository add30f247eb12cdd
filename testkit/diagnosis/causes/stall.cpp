// Why requests got no answer. A cluster without a lasting leader loses them in every way, so that is asked
// first. Otherwise the usual fate of the requests decides.

#include "testkit/diagnosis/causes/causes.hpp"
#include "testkit/diagnosis/rules/shared.hpp"
#include "testkit/diagnosis/statistics.hpp"

namespace troupe::diagnosis::causes {

using namespace rules;

namespace {

/// How long a request is followed. A working cluster elects a leader and commits within that time.
constexpr duration service_time = 2s;

/// The messages of one role that were sent in the period, and have arrived.
raft_messages delivered(const raft_run& run, role part, instant from, instant until) {
  raft_messages found;
  for (const auto& item : run.sent_between(from, until))
    if (item.part == part && item.is_delivered())
      found.push_back(&item);
  return found;
}

/// Whether no replica's appends reached a majority soon after that time. False if the protocol does not tell.
bool is_leaderless(const raft_run& run, instant time) {
  std::map<replica_id, std::set<replica_id>> followers;
  for (const auto* append : delivered(run, role::append, time, time + service_time)) {
    if (!run.is_stale(*append))
      followers[append->from].insert(append->to);
    if (followers[append->from].size() + 1 >= run.observed.majority())
      return false;
  }
  return run.shows_leaders();
}

/// Finds an outage without a recognized protocol, by the member `leader` that the course demands in messages.
std::optional<likely_cause> explain_by_claims(const checked_run& run, const operation_list& stalled) {
  std::set<instant> claims;
  for (const auto& item : run.messages)
    if (item.body->text("leader") == to_string(item.from))
      claims.insert(item.sent);
  auto waiting = stalled;
  std::erase_if(waiting, [&](const operation* request) {
    return claims.lower_bound(request->first_sent()) !=
           claims.upper_bound(request->first_sent() + service_time);
  });
  if (claims.empty() || 2 * waiting.size() <= stalled.size())
    return std::nullopt;
  return likely_cause{
      {.broken = rule::no_leader,
       .replica = no_replica,
       .summary = fmt::format("For {} of {} that waited, no replica called itself the leader within {}.",
                              waiting.size(), count_of(stalled.size(), "request"), format_span(service_time)),
       .evidence = {handling(waiting.front()->attempts.front().request, "gets one of them")},
       .remedy = "Campaign at every random timeout, vote anew in each term and in every role, and send "
                 "heartbeats as the winner."}};
}

/// Whether the receiver of a request has acknowledged a put that was sent after it.
bool has_served_later_put(const raft_run& run, const message& request) {
  return std::ranges::any_of(run.observed.puts, [&](const operation* put) {
    return put->first_sent() > request.sent && put->ok() && put->ok()->from == request.to;
  });
}

bool has_misaddressed_reply(const operation* request) {
  return request->attempts.back().misaddressed_reply.has_value();
}

/// Whether the replica has sent appends or an `ok` around that time.
bool acts_as_leader(const raft_run& run, replica_id replica, instant time) {
  if (run.known.has_term(role::append)) {
    const auto* term = run.leadership_of(replica, time);
    return term && term->first_append;
  }
  return std::ranges::any_of(run.observed.operations, [&](const operation& item) {
    return item.ok() && item.ok()->from == replica && std::chrono::abs(item.ok()->sent - time) < service_time;
  });
}

/// How far the messages have taken a put; nullopt if none shows it.
std::optional<request_fate> fate_of_put(const checked_run& run, put_index put, const message& request) {
  std::set<replica_id> reached;
  bool is_cut_off = false;
  for (const auto& item : run.sent_between(request.sent, run.end()))
    if (item.body->carries(put)) {
      reached.insert({item.from, item.is_delivered() && !run.is_stale(item) ? item.to : item.from});
      is_cut_off |= item.outcome == "partitioned" || run.is_stale(item);
    }
  if (reached.empty())
    return std::nullopt;
  const auto later = request.sent + service_time;
  const bool stays = run.observed.is_running(request.to, later) &&
                     run.leadership_of(request.to, later) == run.leadership_of(request.to, request.arrival);
  if (reached.size() < run.observed.majority())
    return is_cut_off || !stays
               ? request_fate{"logged by a leader that did not reach a majority, and never redirected",
                              "When a later leader has replaced your entries, redirect their clients.",
                              rule::dropped_requests}
               : request_fate{"sent on, but not to a majority", describe(rule::stuck_replication).remedy,
                              rule::stuck_replication};
  if (delivered(run, role::append_refusal, request.sent, later).size() >
      delivered(run, role::append_ack, request.sent, later).size())
    return request_fate{"sent on while most appends were refused", describe(rule::stuck_replication).remedy,
                        rule::stuck_replication};
  return stays ? request_fate{"sent on to a majority, but not answered",
                              "Repeat an entry until a majority has acknowledged it, and then answer every "
                              "put up to it.",
                              rule::unanswered_put}
               : request_fate{"sent on to a majority, but not answered after a change of the leader",
                              describe(rule::unanswered_put).remedy, rule::unanswered_put};
}

/// @param waiting  the requests that have found no leader
likely_cause explain_elections(const checked_run& run, const operation_list& waiting) {
  constexpr std::size_t min_requests_per_second = 2, max_requests_per_vote = 3;
  const auto& example = waiting[waiting.size() / 2]->attempts.front().request;
  auto from = example.sent, until = from;
  while (from > instant{} && is_leaderless(run, from - 100ms))
    from = std::max(from - 100ms, instant{});
  while (until < run.end() && is_leaderless(run, until))
    until = std::min(until + service_time, run.end());
  const auto requests = delivered(run, role::vote_request, from, until);
  const bool knows_votes = run.known.has(role::vote);
  const auto votes = delivered(run, knows_votes ? role::vote : role::other, from, until).size();
  const auto outage = fmt::format("No leader reached a majority for {}, in which {} for votes got {}{}",
                                  format_span(until - from), count_of(requests.size(), "request"),
                                  knows_votes || votes == 0 ? "" : "at most ", count_of(votes, "vote"));
  if (requests.empty() || until - requests.back()->sent > (until - from) / 2 ||
      std::cmp_less(requests.size() / min_requests_per_second, (until - from) / 2s))
    return {{rule::no_leader,
             no_replica,
             outage + (requests.empty() ? "."
                                        : fmt::format(", and nobody campaigned in the last {}.",
                                                      format_span(until - requests.back()->sent))),
             {handling(example, "gets a request meanwhile")}},
            {rule::no_campaign}};
  const auto asked = handling(*requests[requests.size() / 2], "is asked for its vote");
  if (votes * max_requests_per_vote < requests.size())
    return {{rule::elections_without_votes, no_replica, outage + '.', {asked}}, {rule::needless_refusal}};
  likely_cause cause{{rule::no_leader, no_replica, outage + '.', {asked}}, {rule::votes_ignored}};
  cause.symptom.remedy =
      "Draw each timeout anew, count your own vote, and lead with more than half of all votes.";
  return cause;
}

std::optional<likely_cause> explain_short_terms(const checked_run& run, instant from, instant until) {
  constexpr std::ptrdiff_t min_leaders = 5, min_refusals_per_leader = 3;
  std::vector<const candidacy*> leaders;
  for (const auto& [key, campaign] : run.candidacies)
    if (campaign.first_append && campaign.leads_from() >= from && campaign.leads_from() <= until)
      leaders.push_back(&campaign);
  if (std::ssize(leaders) < std::max<std::ptrdiff_t>(min_leaders, (until - from) / 1s))
    return std::nullopt;
  const auto refusals = delivered(run, role::append_refusal, from, until);
  likely_cause cause{
      {rule::short_terms,
       no_replica,
       fmt::format("While the requests waited, there were {} leaders in {}{}.", leaders.size(),
                   format_span(until - from),
                   refusals.empty() ? "" : ", and followers refused " + count_of(refusals.size(), "append")),
       {decision(leaders[leaders.size() / 2]->first_message(), "begins one of these terms")}},
      {rule::election_churn},
      true};
  if (std::ssize(refusals) >= min_refusals_per_leader * std::ssize(leaders))
    cause.suspects.push_back(rule::slow_repair);
  return cause;
}

std::vector<rule> suspects_for(rule symptom) {
  switch (symptom) {
  case rule::stuck_replication:
    return {rule::misplaced_entry, rule::slow_repair};
  case rule::unanswered_put:
    return {rule::unanswered_commit};
  default:
    return {};
  }
}

std::optional<likely_cause> explain_fates(const checked_run& run, const operation_list& unanswered) {
  std::map<request_fate, operation_list> by_fate;
  for (const auto* request : unanswered)
    by_fate[fate_of(run, *request)].push_back(request);
  const auto& [fate, requests] =
      *std::ranges::max_element(by_fate, {}, [](const auto& item) { return item.second.size(); });
  if (!fate.symptom || 3 * requests.size() < unanswered.size())
    return std::nullopt;
  const auto& example = requests.front()->attempts.back().request;
  likely_cause cause{
      {*fate.symptom,
       example.to,
       fmt::format("Of {} that held up the run, {} {} {}.", count_of(unanswered.size(), "request"),
                   requests.size(), requests.size() == 1 ? "was" : "were", fate.text),
       {handling(example, "gets one of them")}},
      suspects_for(*fate.symptom)};
  if (const auto& reply = requests.front()->attempts.back().misaddressed_reply)
    cause.symptom.evidence = {arrival(example, "gets one of them"),
                              decision(*reply, "sends its reply to " + to_string(reply->to))};
  cause.symptom.remedy = fate.remedy;
  return cause;
}

/// Precondition: the put was answered.
likely_cause explain_slow_start(const operation& put) {
  return {{rule::slow_start,
           no_replica,
           fmt::format(
               "One of the first puts waited {} for its `ok`, and its client could send no get until then.",
               format_span(put.ok()->sent - put.first_sent())),
           {handling(put.attempts.front().request, "gets that put"), sending(*put.ok(), "answers it")}}};
}

} // namespace

request_fate fate_of(const checked_run& run, const operation& request) {
  constexpr std::string_view answer_sooner =
      "Hold requests only briefly, because those of a killed replica are lost. Some always are.";
  const auto& last = request.attempts.back().request;
  if (const auto& reply = request.attempts.back().misaddressed_reply)
    return {reply->to == reply->from ? "answered with a message that the replica addressed to itself"
                                     : "answered with a message to another replica, and not to the client",
            describe(rule::misaddressed_reply).remedy, rule::misaddressed_reply};
  if (request.attempts.size() > 1 && run.end() - last.sent < 100ms) {
    const auto& rejected = request.attempts[request.attempts.size() - 2];
    if (rejected.result == attempt::answer::fail && rejected.leader == rejected.reply.from)
      return {
          "still getting `fail` from a leader at the end",
          "As the leader, serve or queue each request. A get of an unknown key gets `ok` and an empty value.",
          rule::endless_retries};
    return {"still being retried at the end", describe(rule::endless_retries).remedy, rule::endless_retries};
  }
  if (!run.observed.is_running(last.to, last.sent))
    return {"sent to a dead or paused replica", answer_sooner};
  if (!run.observed.is_running(last.to, last.sent + 100ms))
    return {"sent to a replica just before it stopped running", answer_sooner};
  if (!last.is_delivered())
    return {"never delivered", "Read your socket without pauses, so that it does not fill up."};
  if (const auto put = request.is_put ? run.observed.put_of(request.value) : std::nullopt)
    if (const auto fate = fate_of_put(run, *put, last))
      return *fate;
  if (!acts_as_leader(run, last.to, last.arrival))
    return {"delivered, but neither answered nor redirected", describe(rule::dropped_requests).remedy,
            rule::dropped_requests};
  if (has_served_later_put(run, last))
    return {"passed over by a leader that answered later puts",
            "As the leader, answer every get, and keep each request until you have answered it.",
            rule::dropped_requests};
  return {"delivered to a leader, but not answered",
          "Repeat an unacknowledged append, check that followers store what they accept, and go on to the "
          "requests that wait. Redirect them when you step down.",
          rule::stuck_replication};
}

std::optional<likely_cause> explain_stall(const checked_run& run, const operation_list& stalled) {
  if (stalled.empty())
    return std::nullopt;
  // No leader would help these, and a replica that sends such replies does read its messages.
  if (2 * std::ranges::count_if(stalled, has_misaddressed_reply) > std::ssize(stalled))
    return explain_fates(run, stalled);
  if (answers_nothing(run))
    return likely_cause{{rule::answers_nothing,
                         no_replica,
                         "No replica answered any message, from a peer or from a client.",
                         {handling(stalled.front()->attempts.front().request, "gets a request")}}};
  if (!run.shows_leaders())
    if (auto cause = explain_by_claims(run, stalled))
      return cause;
  operation_list leaderless, unanswered;
  for (const auto* request : stalled) {
    // A replica that blocks falls silent after the last request, which is no outage.
    if (const auto sent = request->first_sent();
        is_leaderless(run, sent) && (sent + service_time < run.observed.operations.back().first_sent() ||
                                     is_leaderless(run, sent - service_time)))
      leaderless.push_back(request);
    if (!request->ok())
      unanswered.push_back(request);
  }
  if (2 * leaderless.size() > stalled.size())
    return explain_elections(run, leaderless);
  auto cause = 2 * unanswered.size() > stalled.size()
                   ? explain_fates(run, unanswered)
                   : explain_slow_start(**std::ranges::find_if(stalled, &operation::ok));
  const auto churn = explain_short_terms(run, stalled.front()->first_sent(), stalled.back()->first_sent());
  return churn ? churn : cause;
}

std::optional<likely_cause> explain_few_messages(const checked_run& run) {
  if (run.observed.puts.empty())
    return std::nullopt;
  return likely_cause{
      {rule::few_messages,
       no_replica,
       fmt::format("The replicas sent each other only {} for {}.", count_of(run.messages.size(), "message"),
                   count_of(run.observed.puts.size(), "put")),
       {handling(run.observed.puts.back()->attempts.back().request, "gets a put")}}};
}

} // namespace troupe::diagnosis::causes
