#include "testkit/diagnosis/grades.hpp"

#include "testkit/diagnosis/rules/shared.hpp"
#include "testkit/diagnosis/statistics.hpp"

namespace troupe::diagnosis {

namespace {

using namespace std::chrono_literals;
using rules::break_down_messages, rules::count_of, rules::largest_of;

/// How far the appends have taken a put. Precondition: one of them shows it.
std::string fate_of_entry(const raft_run& run, put_index put, instant end) {
  std::set<replica_id> reached;
  for (const auto& item : run.sent_between(run.first_appends[put]->sent, end))
    if (item.part == role::append && item.is_delivered() && item.body->carries(put))
      reached.insert({item.from, item.to});
  if (reached.size() >= run.observed.majority())
    return "sent on to a majority, but not answered";
  return run.who_may_have(put, end).size() < run.observed.majority()
             ? "logged by a leader that did not reach a majority, and never redirected"
             : "sent on in an append, but not answered";
}

/// The last that was seen of a request that was never completed. The messages cannot show why.
std::string fate_of(const raft_run& run, const operation& request, instant end) {
  const auto& last = request.attempts.back().request;
  if (request.attempts.size() > 1 && end - last.sent < 100ms)
    return "still being retried at the end";
  if (!run.observed.is_running(last.to, last.sent))
    return "sent to a dead or paused replica";
  if (!run.observed.is_running(last.to, last.sent + 100ms))
    return "sent to a replica just before it stopped running";
  const auto put = request.is_put ? run.observed.put_of(request.value) : std::nullopt;
  if (put && run.first_appends[*put])
    return fate_of_entry(run, *put, end);
  if (!last.is_delivered())
    return "never delivered";
  const auto* leader = run.leadership_of(last.to, last.sent);
  return leader && leader->first_append ? "delivered to a leader, but not answered"
                                        : "delivered, but not answered";
}

std::string explain_unanswered(const raft_run& run, const course::run_stats& stats) {
  tally<std::string> fates;
  for (const auto& request : run.observed.operations)
    if (!request.ok())
      ++fates[fate_of(run, request, {stats.elapsed})];
  return fmt::format("{} got no `ok`{}{}.",
                     count_of(stats.gets_unanswered + stats.puts_unanswered, "request"),
                     fates.empty() ? "" : ": ", largest_of(fates));
}

std::string explain_failures(const raft_run& run, const course::run_stats& stats, const analysis& result) {
  if (2 * stats.fails < stats.failures() || stats.fails == 0)
    return explain_unanswered(run, stats);
  if (const auto* loops = result.find(rule::fails_while_leaderless); loops && 2 * loops->count >= stats.fails)
    return loops->summary;
  tally<std::string> senders;
  for (const auto& request : run.observed.operations)
    for (const auto& item : request.attempts)
      if (item.result == attempt::answer::fail)
        ++senders[item.leader == no_replica        ? "named no leader"
                  : item.leader == item.reply.from ? "named their own sender as the leader"
                                                   : "named another replica as the leader"];
  return fmt::format("{} are `fail` replies: {}.", stats.fails, largest_of(senders));
}

std::string explain_duplicates(const raft_run& run) {
  tally<std::string> senders;
  for (const auto& request : run.observed.operations)
    for (const auto& reply : request.duplicate_replies)
      if (request.ok())
        ++senders[reply.from == request.ok()->from ? "came from the replica that had already answered"
                  : run.leadership_of(reply.from, reply.sent) ? "came from another leader"
                                                              : "came from another replica"];
  return largest_of(senders) + '.';
}

/// A sentence after a space; empty if the appends show no puts.
std::string explain_put_latency(const raft_run& run) {
  std::vector<duration> waits;
  share repeated;
  for (put_index put = 0; put < run.observed.puts.size(); ++put) {
    const auto& request = *run.observed.puts[put];
    const auto* first = run.first_appends[put];
    if (!first || !request.ok() || first->sent < request.attempts.back().request.sent)
      continue;
    waits.push_back(first->sent - request.attempts.back().request.sent);
    repeated.add(std::ranges::any_of(
        run.sent_between(first->sent + 5ms, request.ok()->sent - 1ns),
        [&](const auto& item) { return item.part == role::append && item.body->carries(put); }));
  }
  return waits.empty() ? ""
                       : fmt::format(" The median put waited {} for its first append, and {} of {} were "
                                     "answered only after a later one.",
                                     format_span(percentile(waits, 50)), repeated.hits, repeated.total);
}

std::string explain_latency(const raft_run& run) {
  std::map<std::string_view, std::vector<duration>> times;
  for (const auto& request : run.observed.operations)
    for (const auto& item : request.attempts)
      if (item.result != attempt::answer::none)
        times[item.result != attempt::answer::ok ? "rejection"
              : request.is_put                   ? "put"
                                                 : "get"]
            .push_back(item.reply.sent - item.request.sent);
  std::string text;
  for (const auto& [kind, list] : times)
    text += fmt::format("{}{} for {}", text.empty() ? "The median is " : ", ",
                        format_span(percentile(list, 50)), count_of(list.size(), kind));
  return text + '.' + explain_put_latency(run);
}

std::string explain_missing_gets(const raft_run& run) {
  auto first_ok = never;
  for (const auto& request : run.observed.operations)
    if (request.is_put && request.ok())
      first_ok = std::min(first_ok, request.ok()->sent);
  return "A client sends gets only after one of its puts has succeeded. " +
         (first_ok == never
              ? "None did."
              : fmt::format("The first did {} after the first request.",
                            format_span(first_ok - run.observed.operations.front().first_sent())));
}

void explain_rates(const raft_run& run, const course::scenario& scenario, const course::run_stats& stats,
                   analysis& result) {
  const auto missed = course::find_missed_rates(scenario, stats);
  if (missed.answers)
    result.grades.push_back({"rate", "Too few answers. " + explain_unanswered(run, stats)});
  if (missed.generated_gets)
    result.grades.push_back({"rate", "Too few gets. " + explain_missing_gets(run)});
  if (missed.messages)
    result.grades.push_back(
        {"rate", "Too few messages. " + (run.messages.empty() ? "The replicas sent each other none."
                                                              : break_down_messages(run).summary)});
}

} // namespace

void explain_grades(const raft_run& run, const course::scenario& scenario, const course::run_stats& stats,
                    analysis& result) {
  if (!has_meaningful_grades(stats))
    return;
  explain_rates(run, scenario, stats, result);
  if (!scenario.benchmarks)
    return;
  const auto explain = [&](const char* metric, double value, const course::tier_limits& limits,
                           const std::function<std::string()>& cause) {
    const auto unit = std::string_view(metric) == "latency" ? " s" : "";
    if (const auto tier = course::tier_of(value, limits); tier >= first_bad_tier && value > 0)
      result.grades.push_back(
          {metric, fmt::format("Tier {} for {}: {:.{}f}{}, and tier 1 needs less than {}{}. {}", tier, metric,
                               value, *unit ? 4 : 0, unit, limits[1], unit, cause())});
  };
  const auto& limits = *scenario.benchmarks;
  if (!run.messages.empty())
    explain("messages", static_cast<double>(stats.total_msgs), limits.total_msgs,
            [&] { return break_down_messages(run).summary; });
  explain("failures", static_cast<double>(stats.failures()), limits.failures,
          [&] { return explain_failures(run, stats, result); });
  explain("duplicates", static_cast<double>(stats.duplicates), limits.duplicates,
          [&] { return explain_duplicates(run); });
  explain("latency", stats.median_latency().value_or(0), limits.median_latency,
          [&] { return explain_latency(run); });
}

} // namespace troupe::diagnosis
