#include "server/resp/monitoring/metrics.hpp"

#include "protocol/prometheus.hpp"
#include "server/resp/monitoring/readiness.hpp"
#include "server/resp/monitoring/shard_summary.hpp"
#include "server/resp/server_state.hpp"
#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <string_view>

namespace troupe::resp {

namespace {

using prometheus::metric;
using prometheus::metrics_writer;

void add_process(metrics_writer& out, server_state& server, const node_stats& stats) {
  out.gauge("start_time_seconds",
            "Start time of the process since the Unix epoch.")(in_seconds(server.started()));
  out.counter("cpu_seconds_total",
              "Total user and system CPU time.")(stats.cpu_seconds_system + stats.cpu_seconds_user);
  out.gauge("resident_memory_bytes", "Resident memory size.")(stats.resident_memory);
  out.gauge("data_memory_bytes", "Memory used by the dataset.")(stats.used_memory);
  out.gauge("data_memory_limit_bytes", "The maxmemory setting; 0 means unlimited.")(stats.maxmemory);
  out.gauge("held_pops", "Number of pops whose elements may still return to their keys.")(stats.held_pops);
  out.counter("returned_pop_elements_total", "Total popped elements that have returned to their keys.")(
      stats.counters.returned_pop_elements);
  if (stats.disk_available != UINT64_MAX) {
    out.gauge("log_space_available_bytes",
              "Free disk space, plus what this node can delete.")(stats.disk_available);
    out.gauge("log_space_reserve_bytes",
              "With less space available, this node is low on space.")(stats.disk_reserve);
  }
  if (!server.node().loading()) // it is part of the data
    out.gauge("last_backup_timestamp_seconds",
              "When the cluster's newest backup was taken, since the Unix epoch; 0 means never.")(
        stats.last_backup_time);
  const auto keys = out.gauge("keys", "Number of keys per database.");
  for (std::size_t n = 0; n < stats.keyspace.size(); ++n)
    if (n == 0 || stats.keyspace[n].keys > 0)
      keys("db", std::to_string(n), stats.keyspace[n].keys);
}

void add_clients(metrics_writer& out, server_state& server) {
  const auto& counters = server.statistics();
  out.gauge("connected_clients", "Number of client connections.")(server.connections().size());
  out.gauge("client_memory_bytes",
            "Memory used by client input and output buffers.")(server.clients().memory());
  out.counter("paced_waits_total",
              "Total times that flow control has made a client's write wait.")(server.write_window().waits());
  out.counter("connections_total", "Total client connections received.")(counters.connections);
  out.counter("rejected_connections_total",
              "Total client connections rejected.")(counters.rejected_connections);
  const auto disconnections =
      out.counter("client_limit_disconnections_total", "Total client connections closed because of a limit.");
  for (std::size_t n = 0; n < std::size(limit_infos); ++n)
    disconnections("limit", limit_infos[n].label, counters.disconnections[n]);
  out.counter("received_bytes_total", "Total bytes received from clients.")(counters.input_bytes);
  out.counter("sent_bytes_total", "Total bytes sent to clients.")(counters.output_bytes);
  out.counter("stale_reads_total", "Total reads of READONLY connections served without asking the leader.")(
      server.node().get_stats().counters.stale_reads);
  const auto errors = out.counter("errors_total", "Total error replies, by error code.");
  for (const auto& [code, count] : error_counts(server))
    errors("code", code, count);
  out.latency("request_duration_seconds",
              "Command latency, from arrival to reply.")(server.recorder().latency());
}

void add_commands(metrics_writer& out, server_state& server) {
  const auto add = [&](const metric& family, auto&& value_of) {
    for (const auto* command : server.commands().all())
      if (command->statistics.calls + command->statistics.rejected > 0)
        family("command", store::display_name(command->info()), value_of(command->statistics));
  };
  add(out.counter("commands_total", "Total commands processed."),
      [](const auto& counters) { return counters.calls; });
  add(out.counter("command_seconds_total", "Total command latency, from arrival to reply."),
      [](const auto& counters) { return in_seconds(counters.time); });
  add(out.counter("failed_commands_total", "Total commands that failed or were rejected."),
      [](const auto& counters) { return counters.failed + counters.rejected; });
}

void add_cluster(metrics_writer& out, const cluster_status& status) {
  const auto per_node = [&](const metric& family, auto&& value_of) {
    for (const auto& member : status.members)
      family("node", member.name, value_of(member));
  };
  out.gauge("term", "The current Raft term.")(status.term);
  out.gauge("applied_index", "Index of the last log entry applied on this node.")(status.applied_index);
  out.gauge("checksum_index", "Log index of this node's last checksum.")(status.checksum_index);
  out.gauge("has_leader", "Whether this node knows a leader.")(
      std::ranges::count(status.members, true, &cluster_status::member::is_leader));
  per_node(out.gauge("is_leader", "Whether the node is the leader."),
           [](const auto& member) { return member.is_leader ? 1 : 0; });
  per_node(out.gauge("is_voter", "Whether the node is a voter."),
           [](const auto& member) { return member.role == member_role::voter ? 1 : 0; });
  per_node(out.gauge("peer_up", "Whether the node is reachable from this node."),
           [](const auto& member) { return member.condition.is_reachable() ? 1 : 0; });
  per_node(out.gauge("is_stalled", "Whether the node is reachable, but stalled or halted."),
           [](const auto& member) {
             return member.condition.is_reachable() && !member.condition.is_up() ? 1 : 0;
           });
  per_node(out.gauge("sets_pace", "Whether the node sets the pace of this node's bulk writes."),
           [&](const auto& member) { return member.name == status.pacing_member ? 1 : 0; });
  const auto conditions = out.gauge("condition", "1 for the condition that the node is in.");
  for (const auto& member : status.members)
    conditions.info("condition", member.condition.name(), member.name);
  per_node(out.gauge("checksum_mismatch", "Whether the node's last checksum differed from this node's."),
           [](const auto& member) { return member.checksum_matches.value_or(true) ? 0 : 1; });
  per_node(
      out.gauge("snapshot_verification_failed", "Whether the node's last snapshot failed its verification."),
      [](const auto& member) { return member.last_report.has_invalid_snapshot.value ? 1 : 0; });
  per_node(out.gauge("restart_unsafe", "Whether the node has found a file that is unfit for its next start."),
           [](const auto& member) {
             return member.last_report.obstacle.value == cluster::restart_obstacle::none ? 0 : 1;
           });
  per_node(out.gauge("lag_entries",
                     "Estimated number of applied entries by which the node trails the most advanced node."),
           [](const auto& member) { return member.lag; });
}

void add_peers(metrics_writer& out, const cluster_status& status) {
  const auto per_node = [&](const metric& family, auto&& value_of) {
    for (const auto& member : status.members)
      if (member.id != status.id)
        family("node", member.name, value_of(member.traffic));
  };
  per_node(out.counter("peer_sent_messages_total", "Total messages sent to the peer."),
           [](const auto& traffic) { return traffic.sent_messages; });
  per_node(out.counter("peer_sent_bytes_total", "Total bytes sent to the peer."),
           [](const auto& traffic) { return traffic.sent_bytes; });
  per_node(out.counter("peer_dropped_messages_total",
                       "Total messages dropped because the peer was disconnected or its queue was full."),
           [](const auto& traffic) { return traffic.dropped_messages; });
  per_node(out.counter("peer_received_messages_total", "Total messages received from the peer."),
           [](const auto& traffic) { return traffic.received_messages; });
  per_node(out.counter("peer_received_bytes_total", "Total bytes received from the peer."),
           [](const auto& traffic) { return traffic.received_bytes; });
  out.gauge("broken_links",
            "Directions between two running nodes in which no message arrives.")(status.broken_links.size());
  const auto round_trip =
      out.gauge("peer_round_trip_seconds", "Latest round-trip time to the peer, including queueing.");
  for (const auto& member : status.members)
    if (member.traffic.round_trip > duration(0))
      round_trip("node", member.name, in_seconds(member.traffic.round_trip));
}

void add_log(metrics_writer& out, const cluster_status& status) {
  out.latency("write_duration_seconds",
              "Write latency, from arrival until applied on this node.")(status.write_latency);
  out.latency("apply_duration_seconds", "Time to apply a batch of committed entries.")(status.apply_latency);
  out.latency("log_sync_duration_seconds",
              "Time to sync a batch of log entries to disk.")(status.sync_latency);
  out.counter("slow_log_syncs_total", "Total log syncs that took more than a second.")(slow_syncs(status));
  out.counter("lease_reads_total", "Total reads and read indexes served under a lease.")(status.lease_reads);
}

void add_shards(metrics_writer& out, const shard_view* view) {
  const auto shards = summarize_shards(view);
  const auto per_shard = [&](const metric& family, auto&& value_of) {
    for (const auto& next : shards)
      if (!next.shard.name.empty())
        family("shard", next.shard.name, value_of(next));
  };
  const auto if_reported = [&](const metric& family, auto&& value_of) {
    for (const auto& next : shards)
      if (next.shard.status)
        family("shard", next.shard.name, value_of(next));
  };
  per_shard(out.gauge("shard_slots", "Number of hash slots that the shard owns."),
            [](const auto& next) { return count_slots(next.slots); });
  if_reported(out.gauge("shard_keys", "Number of keys in the shard."),
              [](const auto& next) { return next.status.keys; });
  if_reported(out.gauge("shard_memory_bytes", "Memory used by the shard's dataset."),
              [](const auto& next) { return next.status.used_memory; });
  if_reported(out.gauge("shard_memory_limit_bytes", "The shard's maxmemory setting; 0 means unlimited."),
              [](const auto& next) { return next.status.maxmemory; });
  per_shard(out.gauge("shard_up", "Whether this node hears from a leader of the shard."),
            [](const auto& next) { return next.shard.is_reachable ? 1 : 0; });
  if_reported(out.gauge("shard_refuses_writes", "Whether the shard refuses writes, as above maxmemory."),
              [](const auto& next) { return next.status.write_refusal.empty() ? 0 : 1; });
}

void add_own_shard(metrics_writer& out, const cluster::shard_state& state) {
  using enum cluster::move_phase;
  out.gauge("shard_serving", "Whether this node's shard serves its slots.")(serves_clients(state) ? 1 : 0);
  const auto unassigned = out.gauge("shard_unassigned_slots", "Number of hash slots without an owner.");
  if (!state.name.empty())
    unassigned(count_slots(state.table.slots_of({})));
  const auto outgoing = out.gauge("shard_outgoing_move", "Whether a slot is leaving, and in this phase.");
  for (const auto phase : {copying, frozen, released})
    outgoing("phase", to_string(phase), state.outgoing && state.outgoing->phase == phase ? 1 : 0);
  const auto incoming = out.gauge("shard_incoming_move", "Whether a slot is arriving, and in this phase.");
  for (const bool is_complete : {false, true})
    incoming("phase", incoming_phase_name(is_complete),
             state.incoming && state.incoming->is_complete == is_complete ? 1 : 0);
  out.counter("shard_moves_completed_total", "Total slots moved to other shards.")(state.completed_moves);
  out.counter("shard_moves_cancelled_total", "Total outgoing moves cancelled.")(state.cancelled_moves);
}

} // namespace

std::map<std::string, std::uint64_t> error_counts(server_state& server) {
  // Prometheus misses the first increase of a counter that does not start at 0.
  std::map<std::string, std::uint64_t> counts{
      {"CLUSTERDOWN", 0}, {"ERR", 0}, {"NOSPACE", 0}, {"OOM", 0}, {"TIMEOUT", 0}};
  for (const auto& [code, count] : server.statistics().errors_by_code) {
    const bool is_word = !code.empty() && code.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ_") == code.npos;
    counts[is_word ? code : std::string("other")] += count;
  }
  return counts;
}

std::string metrics(server_state& server) {
  const auto status = server.node().get_cluster_status();
  metrics_writer writer;
  writer.gauge("info", "The names of this node and of its cluster.")
      .info("raft_cluster", status.name, server.settings().name);
  add_process(writer, server, server.node().get_stats());
  add_clients(writer, server);
  add_commands(writer, server);
  add_cluster(writer, status);
  add_peers(writer, status);
  add_log(writer, status);
  if (server.settings().is_shard()) {
    add_shards(writer, server.node().shards().get());
    add_own_shard(writer, own_shard_state(server.node().shards().get()));
  }
  return std::move(writer.text);
}

std::string metrics(const health_metrics& health) {
  metrics_writer out;
  out.gauge("ready", "Whether /readyz succeeds.")(health.is_ready ? 1 : 0);
  out.gauge("health",
            "0: healthy, 1: degraded, 2: unavailable.")(static_cast<int>(overall_health(health.problems)));
  const auto failing =
      out.gauge("writes_failing", "Whether writes through this node fail or hang for this reason.");
  for (std::size_t n = 0; n < write_failure_names.size(); ++n) {
    const auto has_reason = [n](const problem& found) {
      return found.failure == static_cast<write_failure>(n);
    };
    failing("reason", write_failure_names[n], std::ranges::any_of(health.problems, has_reason) ? 1 : 0);
  }
  out.gauge("clock_skew_seconds", "This node's clock minus cluster time.")(health.clock_skew_seconds);
  out.gauge("credentials_reload_successful",
            "Whether the certificate and password files on disk are in use.")(
      health.is_reload_successful ? 1 : 0);
  if (health.disk) {
    out.gauge("disk_available_bytes",
              "Free space on the data directory's file system.")(health.disk->available_bytes);
    out.gauge("disk_total_bytes", "Size of the data directory's file system.")(health.disk->total_bytes);
  }
  if (!health.certificate_expiry.empty()) {
    const auto expiry = out.gauge("certificate_expiry_timestamp_seconds",
                                  "When the first certificate of the file expires, since the Unix epoch.");
    for (const auto& [role, seconds] : health.certificate_expiry)
      expiry("certificate", role, seconds);
  }
  return std::move(out.text);
}

} // namespace troupe::resp
