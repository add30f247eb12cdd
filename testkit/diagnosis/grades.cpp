#include "testkit/diagnosis/grades.hpp"

#include "testkit/diagnosis/causes/causes.hpp"
#include "testkit/diagnosis/rules/shared.hpp"
#include "testkit/diagnosis/statistics.hpp"

namespace troupe::diagnosis {

namespace {

using namespace std::chrono_literals;
using rules::break_down_messages, rules::checked_run, rules::count_of, rules::largest_of;

struct advice {
  std::string reason;
  std::string_view remedy;
};

advice explain_unanswered(const checked_run& run) {
  causes::operation_list unanswered;
  tally<std::string> fates;
  tally<std::string_view> remedies;
  for (const auto& request : run.observed.operations)
    if (!request.ok()) {
      const auto fate = causes::fate_of(run, request);
      ++fates[std::string(fate.text)];
      ++remedies[fate.remedy];
      unanswered.push_back(&request);
    }
  if (const auto cause = causes::explain_stall(run, unanswered);
      cause &&
      (cause->symptom.broken == rule::no_leader || cause->symptom.broken == rule::elections_without_votes))
    return {fmt::format("{} got no `ok`. {}", count_of(unanswered.size(), "request"), cause->symptom.summary),
            describe(cause->symptom.broken).remedy};
  return {fmt::format("{} got no `ok`{}{}.",
                      count_of(run.stats.gets_unanswered + run.stats.puts_unanswered, "request"),
                      fates.empty() ? "" : ": ", largest_of(fates, 2)),
          most_frequent(remedies).value_or("")};
}

advice explain_failures(const checked_run& run, const analysis& result) {
  const auto& stats = run.stats;
  if (2 * stats.fails < stats.failures() || stats.fails == 0)
    return explain_unanswered(run);
  if (const auto* loops = result.find(rule::fails_while_leaderless); loops && 2 * loops->count >= stats.fails)
    return {loops->summary, loops->remedy};
  tally<std::string> senders;
  for (const auto& request : run.observed.operations)
    for (const auto& item : request.attempts)
      if (item.result == attempt::answer::fail)
        ++senders[item.leader == no_replica        ? "named no leader"
                  : item.leader == item.reply.from ? "named their own sender as the leader"
                                                   : "named another replica as the leader"];
  return {fmt::format("{} are `fail` replies: {}.", stats.fails, largest_of(senders)),
          "Queue a request that you cannot serve yet, or redirect it. Neither counts as a failure."};
}

advice explain_duplicates(const raft_run& run) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 3> origins{
      {{"came from the replica that had already answered",
        "Answer a put once, when you apply it, and not at each further acknowledgement."},
       {"came from another leader",
        "When you answer a put, send the commit index to the followers that you sent it to, in a message "
        "without a reply. As a new leader, answer only the entries beyond it. That can cost a tier for "
        "messages."},
       {"came from another replica", "Answer the entries that you apply only while you lead."}}};
  tally<std::string> senders;
  tally<std::string_view> remedies;
  for (const auto& request : run.observed.operations)
    for (const auto& reply : request.duplicate_replies)
      if (request.ok()) {
        const bool leads = run.leadership_of(reply.from, reply.sent) ||
                           replica_named(read_body(reply.bytes).text("leader")) == reply.from;
        const auto [origin, remedy] = origins[reply.from == request.ok()->from ? 0 : leads ? 1 : 2];
        ++senders[std::string(origin)];
        ++remedies[remedy];
      }
  return {largest_of(senders) + '.', most_frequent(remedies).value_or("")};
}

/// Says where the puts spend their time, in a sentence after a space, if the appends show them.
advice explain_put_latency(const raft_run& run, duration median) {
  std::vector<duration> waits;
  share repeated, overtaken;
  for (put_index put = 0; put < run.observed.puts.size(); ++put) {
    const auto& request = *run.observed.puts[put];
    const auto* first = run.first_appends[put];
    if (!first || !request.ok() || first->sent < request.attempts.back().request.sent)
      continue;
    waits.push_back(first->sent - request.attempts.back().request.sent);
    if (put + 1 < run.observed.puts.size())
      overtaken.add(run.observed.puts[put + 1]->first_sent() < request.ok()->sent);
    repeated.add(std::ranges::any_of(
        run.sent_between(first->sent + 5ms, request.ok()->sent - 1ns),
        [&](const auto& item) { return item.part == role::append && item.body->carries(put); }));
  }
  if (const auto wait = percentile(waits, 50); 3 * wait > median)
    return {fmt::format(" The median put waited {} for its first append.", format_span(wait)),
            "Send a put's appends at once, not at the next heartbeat or batch. That can cost a tier for "
            "messages."};
  if (constexpr double nearly_all = 0.95; overtaken.value() > nearly_all)
    return {" Nearly each was answered only after the next one had arrived.",
            "Check whether your match, commit or applied index stays an entry behind, or advances only at a "
            "timer."};
  if (2 * repeated.hits > repeated.total)
    return {fmt::format(" Of {} puts, {} were answered only after a repeated append.", repeated.total,
                        repeated.hits),
            "Commit at the reply that makes a majority. While a put lacks one, use a timeout of a few "
            "milliseconds to repeat it."};
  return {
      "",
      "Append, acknowledge, commit and answer as each message arrives, without a sleep or a timer between."};
}

/// The times to all replies, by what they answer.
using reply_times = std::map<std::string_view, std::vector<duration>>;

reply_times measure_replies(const transcript& run) {
  reply_times times;
  for (const auto& request : run.operations)
    for (const auto& item : request.attempts)
      if (item.result != attempt::answer::none)
        times[item.result != attempt::answer::ok ? "rejection"
              : request.is_put                   ? "put"
                                                 : "get"]
            .push_back(item.reply.sent - item.request.sent);
  return times;
}

/// Explains the kind of reply that most often takes `limit` seconds or more.
advice explain_latency(const raft_run& run, const reply_times& times, double limit) {
  const auto& [kind, list] = *std::ranges::max_element(times, {}, [&](const auto& item) {
    return std::ranges::count_if(item.second, [&](duration time) { return in_seconds(time) >= limit; });
  });
  auto slow = list;
  std::erase_if(slow, [&](duration time) { return in_seconds(time) < limit; });
  const auto median = percentile(slow, 50);
  auto found = kind == "put"   ? explain_put_latency(run, median)
               : kind == "get" ? advice{"", "Start the round that confirms a get at once, not at the next "
                                            "heartbeat. That can cost a tier for messages."}
                               : advice{"", "Redirect at once while you hear from a leader, and queue "
                                            "requests otherwise: retry loops slow every reply."};
  found.reason.insert(0, fmt::format("{} of {} were slow, at a median of {}.", slow.size(),
                                     count_of(list.size(), kind), format_span(median)));
  return found;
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

void explain_rates(const checked_run& run, analysis& result) {
  const auto missed = course::find_missed_rates(run.scenario, run.stats);
  if (missed.answers)
    result.grades.push_back({"rate", "Too few answers.", explain_unanswered(run).reason});
  if (missed.generated_gets)
    result.grades.push_back({"rate", "Too few gets.", explain_missing_gets(run)});
  if (missed.messages)
    result.grades.push_back(
        {"rate", "Too few messages.",
         run.messages.empty() ? "The replicas sent each other none." : break_down_messages(run).summary});
}

} // namespace

void explain_grades(const checked_run& run, analysis& result) {
  const auto& stats = run.stats;
  if (!has_meaningful_grades(stats))
    return;
  explain_rates(run, result);
  if (!run.scenario.benchmarks)
    return;
  const auto explain = [&](const char* metric, double value, const course::tier_limits& limits,
                           const std::function<advice()>& cause) {
    const auto unit = std::string_view(metric) == "latency" ? " s" : "";
    if (const auto tier = course::tier_of(value, limits); tier >= first_bad_tier && value > 0) {
      auto [reason, remedy] = cause();
      result.grades.push_back({metric,
                               fmt::format("Tier {} for {}: {:.{}f}{}, and tier 1 needs less than {}{}.",
                                           tier, metric, value, *unit ? 4 : 0, unit, limits[1], unit),
                               std::move(reason), remedy});
    }
  };
  const auto& limits = *run.scenario.benchmarks;
  if (!run.messages.empty())
    explain("messages", static_cast<double>(stats.total_msgs), limits.total_msgs, [&] {
      const auto found = break_down_messages(run);
      return advice{found.summary, found.remedy};
    });
  explain("failures", static_cast<double>(stats.failures()), limits.failures,
          [&] { return explain_failures(run, result); });
  explain("duplicates", static_cast<double>(stats.duplicates), limits.duplicates,
          [&] { return explain_duplicates(run); });
  const auto times = measure_replies(run.observed); // a stored result no longer has its samples
  std::vector<duration> all;
  for (const auto& [kind, list] : times)
    all.insert(all.end(), list.begin(), list.end());
  explain("latency", course::median_seconds(all).value_or(0), limits.median_latency,
          [&] { return explain_latency(run, times, limits.median_latency[1]); });
}

} // namespace troupe::diagnosis
