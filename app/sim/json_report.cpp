#include "app/sim/json_report.hpp"

#include "app/json_writer.hpp"
#include "app/sim/summary.hpp"

#include <array>
#include <fmt/format.h>

namespace troupe::sim {

namespace {

using app::json_writer;

void write_messages(json_writer& out, const course::run_stats& stats) {
  out.put("total_msgs", stats.total_msgs);
  out.put("msgs_by_type", stats.msgs_by_type);
  out.put("lost_by_drops", stats.lost_by_drops);
  out.put("lost_by_partition", stats.lost_by_partition);
  out.put("undeliverable", stats.undeliverable);
  out.put("stopped_at_max_packets", stats.stopped_at_max_packets);
}

void write_requests(json_writer& out, const course::run_stats& stats) {
  out.put("gets", stats.gets);
  out.put("gets_ok", stats.gets_ok);
  out.put("gets_unanswered", stats.gets_unanswered);
  out.put("gets_not_generated", stats.gets_not_generated);
  out.put("gets_unsent", stats.gets_unsent);
  out.put("puts", stats.puts);
  out.put("puts_ok", stats.puts_ok);
  out.put("puts_unanswered", stats.puts_unanswered);
  out.put("puts_unsent", stats.puts_unsent);
  out.put("failures", stats.failures());
  out.put("fails", stats.fails);
  out.put("redirects", stats.redirects);
  out.put("retries", stats.retries);
  out.put("longest_outage", stats.longest_outage);
  out.put("unanswered", stats.unanswered, [&](const course::unanswered_request& request) {
    out.put("client", request.client);
    out.put("MID", request.mid);
    out.put("type", request.is_put ? "put" : "get");
    out.put("key", request.key);
    out.put("replica", request.replica);
    out.put("sent", request.sent);
    out.put("killed_after", request.killed_after);
  });
  out.put("duplicates", stats.duplicates);
  out.put("incorrect", stats.incorrect);
  out.put("incorrect_reasons", stats.incorrect_reasons);
}

void write_latencies(json_writer& out, const latency_stats& latency) {
  out.put("median_latency", latency.median);
  out.put("p99_latency", latency.p99);
  out.put("median_get_latency", latency.median_get);
  out.put("p99_get_latency", latency.p99_get);
  out.put("median_put_latency", latency.median_put);
  out.put("p99_put_latency", latency.p99_put);
}

void write_events(json_writer& out, const course::run_stats& stats) {
  out.put("leader_changes", stats.leader_changes);
  out.put("events", stats.events, [&](const course::event_outcome& event) {
    out.put("type", course::to_string(event.type));
    out.put("time", event.time);
    out.put("replicas", event.targets);
  });
}

void write_replica_errors(json_writer& out, const course::error_map& errors) {
  out.put("errors", errors, [&](const auto& entry) {
    out.put("replica", entry.first.first);
    out.put("kind", to_string(entry.first.second));
    out.put("count", entry.second.count);
    out.put("first", entry.second.first);
  });
}

void write_run(json_writer& out, const run_result& run) {
  out.put("scenario", run.plan.scenario->name);
  out.put("mode", to_string(run.plan.mode));
  out.put("transport", to_string(run.plan.scenario->transport));
  out.put("seed", run.plan.seed);
  if (run.hash)
    out.put("hash", fmt::format("{:016x}", *run.hash));
  out.put("passed", run.verdict.passed());
  out.put("failed_checks", run.verdict.failed_checks);
  out.put("tiers", run.verdict.tiers);
  write_messages(out, run.stats);
  write_requests(out, run.stats);
  write_latencies(out, run.latency);
  write_events(out, run.stats);
  out.put("deaths", run.stats.deaths);
  out.put("hangs", run.stats.hangs);
  out.put("violations", run.stats.violations);
  write_replica_errors(out, run.errors);
  out.put("elapsed", run.stats.elapsed);
}

void write_summary(json_writer& out, const scenario_summary& row) {
  out.put("scenario", row.scenario);
  out.put("runs", row.runs);
  out.put("passed", row.passed);
  out.put("total_msgs", row.total_msgs);
  out.put("failures", row.failures);
  out.put("duplicates", row.duplicates);
  out.put("median_latency", row.median_latency);
  out.put("tiers", row.tiers);
  out.key("distribution");
  out.object([&] {
    for (const auto& dist : row.distributions)
      out.put(dist.metric, std::array{dist.min, dist.median, dist.p99, dist.max});
  });
}

} // namespace

std::string format_json(const run_results& outcome) {
  const auto& results = outcome.results;
  const auto rows = summarize(results);
  json_writer out;
  out.object([&] {
    out.put("runs", results, [&](const run_result& run) { write_run(out, run); });
    out.put("scenarios", rows, [&](const scenario_summary& row) { write_summary(out, row); });
    out.put("tier_sum", tier_sum(rows));
    out.put("planned_runs", outcome.planned);
    out.put("interrupted", outcome.stopped);
  });
  return out.text();
}

} // namespace troupe::sim
