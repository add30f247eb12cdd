#include "app/sim/reports/summary.hpp"

#include "app/print.hpp"
#include "app/program.hpp"
#include "app/sim/reports/finding_report.hpp"
#include "testkit/course/history_hash.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <map>
#include <numeric>

namespace troupe::sim {

namespace {

constexpr std::string_view red = "\033[31m";
constexpr std::string_view green = "\033[32m";
constexpr std::string_view reset_colour = "\033[0m";

/// Above this many runs, common problems are counted instead of listed.
constexpr std::size_t max_detailed_runs = 20;
/// Unanswered requests listed per run. Further ones usually have the same cause.
constexpr std::size_t max_requests_shown = 5;
/// A replica that is killed this soon after a request was sent cannot have replied.
constexpr duration kill_race_window = std::chrono::microseconds(100);

std::string colourize(const std::string& text, std::string_view escape, bool colour) {
  return colour ? fmt::format("{}{}{}", escape, text, reset_colour) : text;
}

std::string describe(const course::unanswered_request& request) {
  auto text =
      fmt::format("{} {} of key {} to {} at {:.3f} s was never answered", request.is_put ? "put" : "get",
                  request.mid, app::shown(request.key), to_string(request.replica), in_seconds(request.sent));
  if (request.killed_after)
    text += fmt::format("; {} was killed {}", to_string(request.replica),
                        *request.killed_after < kill_race_window
                            ? "at that moment"
                            : diagnosis::format_span(*request.killed_after) + " later");
  return text;
}

template <class Metric>
double median_of(const std::vector<const run_result*>& runs, Metric metric) {
  std::vector<double> values;
  for (const auto* run : runs)
    values.push_back(static_cast<double>(metric(run->stats)));
  return median(std::move(values));
}

std::optional<double> median_of_latencies(const std::vector<const run_result*>& runs) {
  std::vector<double> values;
  for (const auto* run : runs)
    if (run->latency.median)
      values.push_back(*run->latency.median);
  return values.empty() ? std::nullopt : std::optional(median(std::move(values)));
}

std::optional<course::tiers> median_tiers(const std::vector<const run_result*>& runs) {
  if (!runs.front()->verdict.tiers)
    return std::nullopt;
  course::tiers result{};
  for (std::size_t metric = 0; metric < result.size(); ++metric) {
    std::vector<int> values;
    for (const auto* run : runs)
      values.push_back((*run->verdict.tiers)[metric]);
    std::sort(values.begin(), values.end());
    result[metric] = values[values.size() / 2];
  }
  return result;
}

scenario_summary summarize_scenario(const std::vector<const run_result*>& runs) {
  scenario_summary row;
  row.scenario = runs.front()->plan.scenario->name;
  row.runs = runs.size();
  row.passed = static_cast<std::size_t>(
      std::count_if(runs.begin(), runs.end(), [](const run_result* run) { return run->verdict.passed(); }));
  row.total_msgs = median_of(runs, [](const course::run_stats& stats) { return stats.total_msgs; });
  row.failures = median_of(runs, [](const course::run_stats& stats) { return stats.failures(); });
  row.duplicates = median_of(runs, [](const course::run_stats& stats) { return stats.duplicates; });
  row.median_latency = median_of_latencies(runs);
  row.tiers = median_tiers(runs);
  row.distributions = distributions_of(runs);
  return row;
}

int sum_of(const course::tiers& tiers) { return std::accumulate(tiers.begin(), tiers.end(), 0); }

std::string format_row(const scenario_summary& row, int width, bool colour) {
  const auto passed = fmt::format("{:>8}", fmt::format("{}/{}", row.passed, row.runs));
  const auto latency = row.median_latency ? fmt::format("{:.3f}", *row.median_latency * 1000) : "-";
  const auto& tiers = row.tiers;
  return fmt::format("{:<{}} {} {:>9} {:>9} {:>11} {:>10}  {:>7} {:>4}\n", row.scenario, width,
                     colourize(passed, row.passed == row.runs ? green : red, colour), row.total_msgs,
                     row.failures, row.duplicates, latency,
                     tiers ? fmt::format("{} {} {} {}", (*tiers)[0], (*tiers)[1], (*tiers)[2], (*tiers)[3])
                           : "-",
                     tiers ? std::to_string(sum_of(*tiers)) : "-");
}

/// A line that counts the inconclusive runs; empty if there are none.
std::string format_inconclusive(const std::vector<run_result>& results) {
  const auto count = std::ranges::count_if(results, &course::verdict::is_inconclusive, &run_result::verdict);
  return count == 0
             ? ""
             : fmt::format("unknown: {} of {} did not fail, but left something untested; see the warnings\n",
                           count, app::pluralize(results.size(), "run"));
}

std::string format_verdict(const std::vector<run_result>& results, bool colour) {
  const auto failed = std::ranges::count_if(results, [](const auto& run) { return !run.verdict.passed(); });
  const auto runs = app::pluralize(results.size(), "run");
  const auto inconclusive = format_inconclusive(results);
  if (failed > 0)
    return colourize(fmt::format("{} of {} failed", failed, runs), red, colour) + '\n' + inconclusive;
  return inconclusive.empty() ? colourize(runs + " passed", green, colour) + '\n' : inconclusive;
}

} // namespace

std::vector<scenario_summary> summarize(const std::vector<run_result>& results) {
  std::vector<scenario_summary> rows;
  for (const auto& result : results) {
    const auto& name = result.plan.scenario->name;
    if (std::any_of(rows.begin(), rows.end(), [&](const auto& row) { return row.scenario == name; }))
      continue;
    std::vector<const run_result*> runs;
    for (const auto& other : results)
      if (other.plan.scenario->name == name)
        runs.push_back(&other);
    rows.push_back(summarize_scenario(runs));
  }
  return rows;
}

int tier_sum(const std::vector<scenario_summary>& rows) {
  int sum = 0;
  for (const auto& row : rows)
    sum += row.tiers ? sum_of(*row.tiers) : 0;
  return sum;
}

std::string format_table(const std::vector<scenario_summary>& rows, bool colour) {
  std::size_t width = std::string_view("scenario").size();
  for (const auto& row : rows)
    width = std::max(width, row.scenario.size());
  const auto column_width = static_cast<int>(width);
  auto text = fmt::format("{:<{}} {:>8} {:>9} {:>9} {:>11} {:>10}  {:>7} {:>4}\n", "scenario", column_width,
                          "passed", "messages", "failures", "duplicates", "median ms", "tiers", "sum");
  for (const auto& row : rows)
    text += format_row(row, column_width, colour);
  const bool graded =
      std::any_of(rows.begin(), rows.end(), [](const auto& row) { return row.tiers.has_value(); });
  return graded ? text + fmt::format("{:<{}} {:>65}\n", "sum", column_width, tier_sum(rows)) : text;
}

std::string format_distributions(const std::vector<scenario_summary>& rows) {
  std::string text;
  for (const auto& row : rows)
    if (row.runs > 1)
      text += fmt::format("\n{}", format_distribution_table(row.scenario, row.distributions));
  if (!text.empty())
    text += '\n';
  return text;
}

std::string format_grades(const std::vector<run_result>& results) {
  std::string text;
  std::map<std::pair<std::string, std::string>, const run_result*> examples; // by scenario and metric
  for (const auto& run : results) {
    std::string lines;
    for (const auto& grade : run.analysis.grades)
      if (examples.try_emplace({run.plan.scenario->name, grade.metric}, &run).first->second == &run)
        lines += paragraph(grade.text(), 4).replace(2, 1, "-");
    if (!lines.empty())
      text += fmt::format("{} (seed {}){}:\n{}", run.plan.scenario->name, run.plan.seed,
                          run.verdict.passed() || !run.verdict.tiers
                              ? ""
                              : " has tier 3 in everything, because it failed. Apart from that",
                          lines);
  }
  return text;
}

std::string format_advice(const std::vector<run_result>& results) {
  std::string text;
  if (results.size() != 1)
    return text;
  const auto& analysis = results.front().analysis;
  for (const auto& found : analysis.findings)
    if (!is_violation(found.broken) && std::ranges::none_of(analysis.grades, [&](const auto& grade) {
          return grade.reason == found.summary;
        }))
      text += paragraph(fmt::format("{}: {}", describe(found.broken).name, found.summary), 2).substr(2);
  return text;
}

std::string list_violations(const std::vector<run_result>& results) {
  std::map<diagnosis::rule, std::size_t> counts;
  for (const auto& run : results)
    for (const auto& found : run.analysis.findings)
      if (describe(found.broken).kind == diagnosis::rule_kind::safety)
        counts[found.broken] += results.size() == 1 ? found.count : 1;
  std::string text;
  for (const auto& [broken, count] : counts)
    text += fmt::format("{}{} ({})", text.empty() ? "" : ", ", describe(broken).name,
                        app::pluralize(count, results.size() == 1 ? "time" : "run"));
  return text;
}

std::string format_hash(const std::vector<run_result>& results) {
  course::history_hash combined;
  bool has_hash = false;
  for (const auto& result : results)
    if (result.hash) {
      combined.add('r', {}, no_replica, fmt::format("{:016x}", *result.hash));
      has_hash = true;
    }
  if (!has_hash)
    return "";
  // A single run prints its own hash, to match --verbose and the JSON report.
  return fmt::format("history {:016x}\n", results.size() == 1 ? *results.front().hash : combined.value());
}

std::string format_chaos_summary(const std::vector<run_result>& results) {
  if (results.empty())
    return {};
  std::string warnings;
  std::size_t failed = 0;
  std::uint64_t requests = 0;
  std::uint64_t answered = 0;
  std::uint64_t messages = 0;
  duration elapsed{0};
  std::map<std::string_view, std::size_t> events;
  for (const auto& run : results) {
    failed += run.verdict.passed() ? 0 : 1;
    requests += run.stats.gets + run.stats.puts;
    answered += run.stats.gets_ok + run.stats.puts_ok;
    messages += run.stats.total_msgs;
    elapsed += run.stats.elapsed;
    for (const auto& event : run.stats.events)
      ++events[to_string(event.type)];
    for (const auto& warning : run.verdict.warnings)
      warnings += fmt::format("chaos (seed {}) warning: {}\n", run.plan.seed, warning);
  }
  std::string counts;
  for (const auto& [name, count] : events)
    counts += fmt::format("{}{} {}", counts.empty() ? "" : ", ", count, name);
  return fmt::format(
      "{}{} from seed {}: {} failed\n{} of {} requests answered; {} messages in {:.0f} s\nevents: {}\n{}",
      warnings, app::pluralize(results.size(), "run"), results.front().plan.seed, failed, answered, requests,
      messages, in_seconds(elapsed), counts.empty() ? "none" : counts,
      format_hash(results) + format_inconclusive(results));
}

std::string format_problems(const std::vector<run_result>& results, bool colour, bool is_verbose) {
  std::string text;
  std::size_t lost_with_replica = 0;
  std::size_t duplicates = 0;
  for (const auto& result : results) {
    const bool brief = !is_verbose && (result.verdict.passed() || results.size() > max_detailed_runs);
    const auto run = fmt::format("{} (seed {})", result.plan.scenario->name, result.plan.seed);
    for (const auto& check : result.verdict.failed_checks)
      text += fmt::format("{} {}: {}\n", run, colourize("failed", red, colour), app::shown(check));
    for (const auto& warning : result.verdict.warnings)
      text += fmt::format("{} warning: {}\n", run, warning);
    // Most foreign replicas lose some requests in every run, which would bury the failures of a search.
    if (result.plan.mode == run_mode::virtual_processes && results.size() > 1 && !is_verbose)
      continue;
    std::size_t listed = 0;
    for (const auto& request : result.stats.unanswered) {
      if (brief && request.killed_after && *request.killed_after < kill_race_window)
        ++lost_with_replica;
      else if (++listed <= max_requests_shown)
        text += fmt::format("{} {}\n", run, describe(request));
    }
    if (listed > max_requests_shown)
      text += fmt::format("{} {} more requests were never answered\n", run, listed - max_requests_shown);
    const bool explains_loops = result.analysis.find(diagnosis::rule::fails_while_leaderless) ||
                                result.analysis.find(diagnosis::rule::stale_redirects);
    for (const auto& [key, error] : result.errors) {
      if (key.second == course::replica_error::redirect_loop && explains_loops && results.size() == 1)
        continue;
      if (brief && key.second == course::replica_error::duplicate_reply)
        duplicates += error.count;
      else if (key.second != course::replica_error::wrong_value || error.count > 1 ||
               result.stats.incorrect > 1)
        text += fmt::format("{} {} {}: {}{}\n", run,
                            key.first == no_replica ? "unknown replica" : to_string(key.first),
                            to_string(key.second), app::shown(error.first),
                            error.count > 1 ? fmt::format(" ({} times)", error.count) : "");
    }
  }
  if (lost_with_replica > 0 || duplicates > 0)
    text += fmt::format("requests sent to a replica just as it was killed: {}; duplicate replies: {} "
                        "(--verbose lists them)\n",
                        lost_with_replica, duplicates);
  return text + format_verdict(results, colour);
}

} // namespace troupe::sim
