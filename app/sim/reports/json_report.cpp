#include "app/sim/reports/json_report.hpp"

#include "actors/json/writer.hpp"
#include "app/sim/options.hpp"
#include "app/sim/reports/finding_report.hpp"
#include "app/sim/reports/summary.hpp"

#include <array>
#include <fmt/format.h>

namespace troupe::sim {

namespace {

using json::json_writer;

void write_messages(json_writer& out, const course::run_stats& stats) {
  out.member("total_msgs", stats.total_msgs);
  out.member("msgs_by_type", stats.msgs_by_type);
  out.member("lost_by_drops", stats.lost_by_drops);
  out.member("lost_by_partition", stats.lost_by_partition);
  out.member("undeliverable", stats.undeliverable);
  out.member("stopped_at_max_packets", stats.stopped_at_max_packets);
}

void write_requests(json_writer& out, const course::run_stats& stats) {
  out.member("gets", stats.gets);
  out.member("gets_ok", stats.gets_ok);
  out.member("gets_unanswered", stats.gets_unanswered);
  out.member("gets_not_generated", stats.gets_not_generated);
  out.member("gets_unsent", stats.gets_unsent);
  out.member("puts", stats.puts);
  out.member("puts_ok", stats.puts_ok);
  out.member("puts_unanswered", stats.puts_unanswered);
  out.member("puts_unsent", stats.puts_unsent);
  out.member("failures", stats.failures());
  out.member("fails", stats.fails);
  out.member("redirects", stats.redirects);
  out.member("retries", stats.retries);
  out.member("longest_outage", stats.longest_outage);
  out.member("unanswered", stats.unanswered, [&](const course::unanswered_request& request) {
    out.member("client", request.client);
    out.member("MID", request.mid);
    out.member("type", request.is_put ? "put" : "get");
    out.member("key", request.key);
    out.member("replica", request.replica);
    out.member("sent", request.sent);
    out.member("killed_after", request.killed_after);
  });
  out.member("duplicates", stats.duplicates);
  out.member("incorrect", stats.incorrect);
  out.member("incorrect_reasons", stats.incorrect_reasons);
}

void write_latencies(json_writer& out, const latency_stats& latency) {
  out.member("median_latency", latency.median);
  out.member("p99_latency", latency.p99);
  out.member("median_get_latency", latency.median_get);
  out.member("p99_get_latency", latency.p99_get);
  out.member("median_put_latency", latency.median_put);
  out.member("p99_put_latency", latency.p99_put);
}

void write_events(json_writer& out, const course::run_stats& stats) {
  out.member("leader_changes", stats.leader_changes);
  out.member("events", stats.events, [&](const course::event_outcome& event) {
    out.member("type", course::to_string(event.type));
    out.member("time", event.time);
    out.member("replicas", event.targets);
  });
}

void write_replica_errors(json_writer& out, const course::error_map& errors) {
  out.member("errors", errors, [&](const auto& entry) {
    out.member("replica", entry.first.first);
    out.member("kind", to_string(entry.first.second));
    out.member("count", entry.second.count);
    out.member("first", entry.second.first);
  });
}

/// The first case of each broken rule, with the count of all runs.
std::map<diagnosis::rule, diagnosis::finding> distinct_findings(const std::vector<run_result>& results) {
  std::map<diagnosis::rule, diagnosis::finding> findings;
  for (const auto& run : results)
    for (const auto& found : run.analysis.findings)
      if (const auto [first, is_new] = findings.try_emplace(found.broken, found); !is_new)
        first->second.count += found.count;
  return findings;
}

void write_summary(json_writer& out, const scenario_summary& row) {
  out.member("scenario", row.scenario);
  out.member("runs", row.runs);
  out.member("passed", row.passed);
  out.member("total_msgs", row.total_msgs);
  out.member("failures", row.failures);
  out.member("duplicates", row.duplicates);
  out.member("median_latency", row.median_latency);
  out.member("tiers", row.tiers);
  out.key("distribution");
  out.object([&] {
    for (const auto& dist : row.distributions)
      out.member(dist.metric, std::array{dist.min, dist.median, dist.p99, dist.max});
  });
}

} // namespace

void write_run(json_writer& out, const run_result& run) {
  out.member("scenario", run.plan.scenario->name);
  out.member("mode", to_string(run.plan.mode));
  out.member("transport", transport_name(*run.plan.scenario));
  out.member("seed", run.plan.seed);
  if (run.hash)
    out.member("hash", fmt::format("{:016x}", *run.hash));
  out.member("passed", run.is_undecided() ? std::nullopt : std::optional(run.verdict.passed()));
  out.member("partial", run.stats.is_partial);
  out.member("failed_checks", run.verdict.failed_checks);
  out.member("warnings", run.verdict.warnings);
  out.member("untested", run.verdict.untested);
  out.member("tiers", run.verdict.tiers);
  out.member("findings", run.analysis.findings, [&](const auto& found) { write_finding(out, found); });
  std::vector<std::string_view> causes;
  for (const auto cause : run.analysis.causes)
    causes.push_back(describe(cause).name);
  if (run.analysis.is_invalid_message)
    out.member("cause", std::string_view("invalid-message"));
  else if (causes.size() == 1)
    out.member("cause", causes.front());
  else if (!causes.empty())
    out.member("likely_causes", causes);
  if (run.analysis.likely) {
    out.key("symptom");
    out.object([&] { write_finding(out, run.analysis.likely->symptom); });
  }
  out.member("grades", run.analysis.grades, [&](const diagnosis::grade_explanation& grade) {
    out.member("metric", grade.metric);
    out.member("text", grade.text());
    out.member("remedy", grade.remedy);
  });
  write_messages(out, run.stats);
  write_requests(out, run.stats);
  write_latencies(out, run.latency);
  write_events(out, run.stats);
  out.member("deaths", run.stats.deaths);
  out.member("hangs", run.stats.hangs);
  out.member("violations", run.stats.violations);
  write_replica_errors(out, run.errors);
  out.member("elapsed", run.stats.elapsed);
}

std::string format_json(const run_results& outcome) {
  const auto& results = outcome.results;
  const auto rows = summarize(results);
  std::string text;
  json_writer out(text, json::layout::indented);
  out.object([&] {
    out.member("runs", results, [&](const run_result& run) { write_run(out, run); });
    out.member("scenarios", rows, [&](const scenario_summary& row) { write_summary(out, row); });
    out.member("findings", distinct_findings(results),
               [&](const auto& item) { write_finding(out, item.second); });
    out.member("tier_sum", tier_sum(rows));
    out.member("untested", outcome.untested);
    out.member("planned_runs", outcome.planned);
    out.member("interrupted", outcome.stopped);
  });
  return text;
}

} // namespace troupe::sim
