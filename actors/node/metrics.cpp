#include "actors/node/metrics.hpp"

#include "protocol/prometheus.hpp"

namespace troupe {

namespace {

void add_outcomes(const prometheus::metric& counter, const request_metrics& requests) {
  counter("outcome", to_string(outcome::ok), requests.ok);
  counter("outcome", to_string(outcome::no_effect), requests.no_effect);
  counter("outcome", to_string(outcome::unknown), requests.unknown);
}

void add_status(prometheus::metrics_writer& out, const node_metrics& metrics) {
  const auto& status = metrics.status;
  out.gauge("node_ready", "1 if the phase is ready.")(status.phase == node_phase::ready ? 1 : 0);
  out.gauge("node_has_problem", "1 if the status names a problem.")(status.problem.empty() ? 0 : 1);
  out.gauge("node_term", "The latest term of Raft that this node knows.")(status.term);
  out.gauge("node_commit_index", "How far the log is committed.")(status.commit_index);
  out.gauge("node_applied_index", "How far this node has executed the log.")(status.applied_index);
  out.gauge("node_cluster_version", "The cluster's version.")(status.version);
  const auto add_members = [&](std::string_view name, std::string_view help, const auto& value_of) {
    const auto gauge = out.gauge(name, help);
    for (const auto& [member_name, member] : status.members)
      gauge("member", member_name, value_of(member_name, member));
  };
  add_members("node_member_leads", "1 for the member that this node knows as the leader.",
              [&](const std::string& name, const member_status&) { return name == status.leader ? 1 : 0; });
  add_members("node_member_reachable", "1 if this node reaches the member.",
              [](const std::string&, const member_status& member) { return member.is_reachable ? 1 : 0; });
  add_members("node_member_lag_entries", "Committed entries that the member has yet to apply.",
              [&](const std::string&, const member_status& member) { return metrics.lag_of(member); });
}

} // namespace

std::string to_prometheus(const node_metrics& metrics) {
  prometheus::metrics_writer out;
  add_status(out, metrics);
  add_outcomes(out.counter("node_writes_total", "Writes submitted at this node, by outcome."),
               metrics.writes);
  add_outcomes(out.counter("node_reads_total", "Reads submitted at this node, by outcome."), metrics.reads);
  out.latency("node_write_seconds", "Time until the reply to a successful write.")(metrics.writes.latency);
  out.latency("node_read_seconds", "Time until the reply to a successful read.")(metrics.reads.latency);
  out.latency("node_apply_seconds", "Time to execute a write.")(metrics.apply_time);
  out.latency("node_sync_seconds", "Time to write and sync a batch of the log.")(metrics.sync_time);
  out.gauge("node_pending_bytes", "Memory of the unanswered requests.")(metrics.pending_bytes);
  out.gauge("node_log_bytes", "Size of the log and its snapshot.")(metrics.log_bytes);
  out.counter("node_snapshots_saved_total", "Snapshots that this node has saved.")(metrics.snapshots_saved);
  out.counter("node_snapshots_received_total",
              "Snapshots that this node has got from a leader.")(metrics.snapshots_received);
  out.counter("node_elections_total", "Leaders that this node has known after its first.")(metrics.elections);
  return std::move(out.text);
}

} // namespace troupe
