#include "server/resp/monitoring/info.hpp"

#include "protocol/cluster/host_port.hpp"
#include "server/resp/limits.hpp"
#include "server/resp/monitoring/problems.hpp"
#include "server/resp/monitoring/readiness.hpp"
#include "server/resp/monitoring/shard_summary.hpp"
#include "server/resp/server_state.hpp"
#include "server/resp/text.hpp"
#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <climits>
#include <iterator>

namespace troupe::resp {

namespace {

/// Appends `name:value` lines.
class section_writer {
 public:
  explicit section_writer(std::string& out) : out_(out) {}
  template <class Value>
  section_writer& operator()(std::string_view name, const Value& value) {
    out_ += fmt::format("{}:{}\r\n", name, value);
    return *this;
  }
  section_writer& bytes(std::string_view name, std::uint64_t size) {
    return (*this)(name, size)(fmt::format("{}_human", name), human_bytes(size));
  }

 private:
  std::string& out_;
};

/// What the sections report on.
struct info_source {
  const node_stats& stats;
  const cluster_status& cluster;
  server_state* server; ///< null in a script, which runs in the router
  resp::service service = server ? server->settings().service : service::data;
  resp::topology topology = server ? server->settings().topology : cluster.topology;
  topology_view view = cluster.view(topology);
};

void server_section(const info_source& source, section_writer add) {
  add("redis_version", redis_version)("server_name", "troupe")("troupe_version", source.stats.version);
  add("redis_mode", server_mode(source.service, source.topology));
  add("os", source.stats.os)("arch_bits", CHAR_BIT * sizeof(void*))("process_id", source.stats.process_id);
  const auto& self = source.view.self();
  const bool is_sentinel = source.service == service::sentinel;
  add("run_id", is_sentinel ? source.view.node_id(self) : source.view.run_id(self));
  if (source.server == nullptr)
    return;
  const auto& server = *source.server;
  const auto uptime = std::chrono::duration_cast<std::chrono::seconds>(server.uptime()).count();
  constexpr int seconds_per_day = 86'400;
  add("node_name", server.settings().name);
  add("tcp_port", is_sentinel ? self.sentinel_port : server.settings().port);
  add("server_time_usec", server.unix_time().count());
  add("uptime_in_seconds", uptime)("uptime_in_days", uptime / seconds_per_day);
}

void clients_section(const info_source& source, section_writer add) {
  auto& server = *source.server;
  const auto totals = server.peers().totals();
  add("connected_clients", totals.connected)("maxclients", server.settings().max_clients);
  add("blocked_clients", totals.blocked)("pubsub_clients", totals.subscribed);
  add("tracking_clients", server.tracking().client_count());
}

/// The ratios refer to all allocations of the process, because `used_memory` counts only the data.
void add_allocator_fields(const node_stats& stats, section_writer add) {
  const auto [allocated, active, resident] = stats.allocator;
  if (allocated == 0)
    return;
  const auto add_overhead = [&](std::string_view name, std::uint64_t outer, std::uint64_t inner) {
    add(fmt::format("{}_ratio", name),
        fmt::format("{:.2f}", static_cast<double>(outer) / static_cast<double>(inner)));
    add(fmt::format("{}_bytes", name), static_cast<std::int64_t>(outer - inner));
  };
  add("allocator_allocated", allocated)("allocator_active", active)("allocator_resident", resident);
  add_overhead("allocator_frag", active, allocated);
  add_overhead("allocator_rss", resident, active);
  add_overhead("mem_fragmentation", stats.resident_memory, allocated);
}

void memory_section(const info_source& source, section_writer add) {
  const auto& stats = source.stats;
  add.bytes("used_memory", stats.used_memory).bytes("used_memory_rss", stats.resident_memory);
  add.bytes("used_memory_peak", stats.peak_memory);
  add("used_memory_dataset", stats.used_memory - stats.script_memory)
      .bytes("used_memory_scripts", stats.script_memory);
  add.bytes("used_memory_lua", stats.lua_memory);
  add.bytes("total_system_memory", stats.system_memory);
  if (source.server == nullptr || !source.server->node().loading()) // the limit is part of the data
    add.bytes("maxmemory", stats.maxmemory);
  add("maxmemory_policy", "noeviction");
  add_allocator_fields(stats, add);
  if (source.server != nullptr)
    add("mem_clients_normal", source.server->clients().memory());
  add("number_of_cached_scripts", stats.scripts)("number_of_functions", stats.functions);
  add("number_of_libraries", stats.libraries)("lazyfree_pending_objects", stats.lazy_free_objects);
  add("held_pops", stats.held_pops);
}

/// The percentage and the estimate cover the snapshot. As in Redis, the estimate is 1 while it is unknown.
void add_loading_fields(const loading_status& loading, unix_micros now, section_writer add) {
  const auto loaded = static_cast<double>(loading.loaded_bytes);
  const auto total = static_cast<double>(loading.total_bytes);
  const auto remaining = loaded > 0 ? in_seconds(loading.elapsed) * (total - loaded) / loaded : 0;
  add("loading_start_time", (now - loading.elapsed) / std::chrono::seconds(1));
  add("loading_total_bytes", loading.total_bytes)("loading_loaded_bytes", loading.loaded_bytes);
  add("loading_loaded_perc", fmt::format("{:.2f}", total > 0 ? 100 * loaded / total : 100));
  add("loading_eta_seconds", std::max<std::int64_t>(static_cast<std::int64_t>(remaining), 1));
  add("loading_remaining_entries", loading.remaining_entries);
}

/// A snapshot counts as a background save and as a rewrite, and the Raft log as the append-only file.
void persistence_section(const info_source& source, section_writer add) {
  auto& server = *source.server;
  const auto& stats = source.stats;
  const auto& loading = server.node().loading();
  add("loading", loading ? 1 : 0);
  if (loading)
    add_loading_fields(*loading, server.unix_time(), add);
  const auto applied = source.cluster.applied_index;
  const auto* const outcome = stats.saves.has_last_failed || stats.saves.awaits_space ? "err" : "ok";
  add("rdb_changes_since_last_save", applied - std::min(applied, stats.saves.last_index));
  add("rdb_bgsave_in_progress", stats.is_snapshotting ? 1 : 0)("rdb_last_save_time", stats.saves.last_time);
  add("rdb_last_bgsave_status", outcome)("rdb_saves", stats.saves.count);
  add("aof_enabled", server.settings().is_durable ? 1 : 0);
  add("aof_rewrite_in_progress", stats.is_snapshotting ? 1 : 0)("aof_last_bgrewrite_status", outcome);
  add("aof_last_write_status", source.cluster.disk == cluster::disk_level::ok ? "ok" : "err");
  if (!loading) // it is part of the data
    add("last_backup_time", stats.last_backup_time);
  if (stats.disk_available != UINT64_MAX)
    add.bytes("disk_available", stats.disk_available).bytes("disk_reserve", stats.disk_reserve);
}

std::string format_kilobytes(std::uint64_t bytes) {
  return fmt::format("{:.2f}", static_cast<double>(bytes) / kibibyte);
}

void stats_section(const info_source& source, section_writer add) {
  auto& server = *source.server;
  const auto& counters = server.statistics();
  add("total_connections_received", counters.connections)("total_commands_processed", counters.commands);
  add("log_lines_dropped", source.stats.dropped_log_lines);
  add("instantaneous_ops_per_sec", server.recorder().commands_per_second())("total_net_input_bytes",
                                                                            counters.input_bytes);
  add("total_net_output_bytes", counters.output_bytes)("rejected_connections", counters.rejected_connections);
  add("instantaneous_input_kbps", format_kilobytes(server.recorder().input_bytes_per_second()));
  add("instantaneous_output_kbps", format_kilobytes(server.recorder().output_bytes_per_second()));
  for (std::size_t n = 0; n < std::size(limit_infos); ++n)
    add(limit_infos[n].info_field, counters.disconnections[n]);
  add("total_error_replies", counters.errors);
  if (source.service == service::data) {
    const auto &total = source.stats.counters, &at_reset = counters.keyspace_at_reset;
    add("expired_fields", total.expired_fields - at_reset.expired_fields);
    add("expired_keys", total.expired_keys - at_reset.expired_keys);
    add("keyspace_hits", total.hits - at_reset.hits)("keyspace_misses", total.misses - at_reset.misses);
    add("returned_pop_elements", total.returned_pop_elements - at_reset.returned_pop_elements);
    add("stale_reads", total.stale_reads - at_reset.stale_reads)("evicted_keys", 0);
  }
  using enum cluster::denial_reason;
  for (const auto reason : {auth, command, key, channel})
    add(fmt::format("acl_access_denied_{}", reason == command ? "cmd" : to_string(reason)),
        counters.denials[static_cast<std::size_t>(reason)]);
  const auto& channels = server.channels();
  add("pubsub_channels", channels.name_count(subscription_kind::channel));
  add("pubsub_patterns", channels.name_count(subscription_kind::pattern));
  add("pubsubshard_channels", channels.name_count(subscription_kind::shard_channel));
  const auto& tracked = server.tracking().table();
  add("tracking_total_keys", tracked.key_count())("tracking_total_items", tracked.item_count());
  add("tracking_total_prefixes", server.tracking().prefix_count());
}

/// Monitoring agents read these fields together, and expect those that Redis adds while the link is down. A
/// time is -1 if there is none.
void add_replica_fields(const info_source& source, section_writer add) {
  const auto& view = source.view;
  const auto* const primary = view.primary();
  const bool is_loading = view.self().is_loading();
  const bool is_up = view.is_primary_up() && !is_loading;
  add("master_host", primary ? primary->host : "?")("master_port", primary ? primary->port : 0);
  add("master_link_status", is_up ? "up" : "down");
  add("master_last_io_seconds_ago", is_up ? primary->silent_seconds : -1);
  add("master_sync_in_progress", is_loading ? 1 : 0)("slave_repl_offset", view.self().applied_index);
  if (is_loading && source.server != nullptr) {
    const auto progress = source.server->node().loading().value_or(loading_status{});
    add("master_sync_total_bytes", progress.total_bytes)("master_sync_read_bytes", progress.loaded_bytes);
    add("master_sync_left_bytes", progress.total_bytes - progress.loaded_bytes);
    add("master_sync_last_io_seconds_ago", primary ? primary->silent_seconds : -1);
  }
  if (const auto& down_time = source.cluster.leader_link_down_time; !is_up)
    add("master_link_down_since_seconds", down_time ? *down_time / std::chrono::seconds(1) : -1);
  const auto& members = source.cluster.members;
  const auto self = std::ranges::find(members, source.cluster.id, &cluster_status::member::id);
  add("slave_priority",
      self != members.end() && self->role == member_role::voter ? 100 : 0); // 0: it cannot be promoted
  add("slave_read_only", 0);
}

/// Offsets are log indexes.
void replication_section(const info_source& source, section_writer add) {
  const auto& view = source.view;
  const auto offset = view.self().applied_index;
  add("role", view.is_primary() ? "master" : "slave");
  if (!view.is_primary())
    add_replica_fields(source, add);
  const auto replicas = view.is_primary() ? view.replicas() : std::vector<const node_endpoint*>();
  add("connected_slaves", replicas.size());
  for (std::size_t n = 0; n < replicas.size(); ++n)
    add(fmt::format("slave{}", n),
        fmt::format("ip={},port={},state=online,offset={},lag={}", replicas[n]->host, replicas[n]->port,
                    replicas[n]->applied_index, replicas[n]->silent_seconds));
  add("master_replid", view.cluster_id())("master_repl_offset", offset);
}

void sentinel_section(const info_source& source, section_writer add) {
  const auto& view = source.view;
  const auto& primary = view.primary_or_self();
  add("sentinel_masters", 1)("sentinel_tilt", 0);
  add("sentinel_running_scripts", 0)("sentinel_scripts_queue_length", 0);
  add("master0", fmt::format("name={},status={},address={}:{},slaves={},sentinels={}", sentinel_master_name,
                             view.is_primary_up() ? "ok" : "odown", primary.host, primary.port,
                             view.replicas().size(), view.other_sentinels().size() + 1));
}

void cpu_section(const info_source& source, section_writer add) {
  const auto& stats = source.stats;
  add("used_cpu_sys", fmt::format("{:.6f}", stats.cpu_seconds_system));
  add("used_cpu_user", fmt::format("{:.6f}", stats.cpu_seconds_user));
  add("used_cpu_sys_main_thread", fmt::format("{:.6f}", stats.main_thread_seconds_system));
  add("used_cpu_user_main_thread", fmt::format("{:.6f}", stats.main_thread_seconds_user));
}

void commandstats_section(const info_source& source, section_writer add) {
  auto& server = *source.server;
  for (const auto* command : server.commands().all()) {
    const auto& counters = command->statistics;
    if (counters.calls == 0 && counters.rejected == 0)
      continue;
    const auto usec_per_call = static_cast<double>(counters.time.count()) /
                               static_cast<double>(std::max<std::uint64_t>(counters.calls, 1));
    add(fmt::format("cmdstat_{}", store::display_name(command->info())),
        fmt::format("calls={},usec={},usec_per_call={:.2f},rejected_calls={},failed_calls={}", counters.calls,
                    counters.time.count(), usec_per_call, counters.rejected, counters.failed));
  }
}

void errorstats_section(const info_source& source, section_writer add) {
  auto& server = *source.server;
  for (const auto& [code, count] : server.statistics().errors_by_code)
    add(fmt::format("errorstat_{}", code), fmt::format("count={}", count));
}

void latencystats_section(const info_source& source, section_writer add) {
  const auto& config = source.server->settings();
  for (const auto* command : source.server->commands().all()) {
    const auto& latency = command->statistics.latency;
    if (!config.tracks_latency || latency.count() == 0)
      continue;
    std::string text;
    for (const auto percentile : config.latency_percentiles)
      text +=
          fmt::format("{}p{}={:.3f}", text.empty() ? "" : ",", percentile,
                      std::chrono::duration<double, std::micro>(latency.quantile(percentile / 100)).count());
    add(fmt::format("latency_percentiles_usec_{}", store::display_name(command->info())), text);
  }
}

void cluster_section(const info_source& source, section_writer add) {
  add("cluster_enabled", is_redis_cluster(source.topology) ? 1 : 0);
}

std::string format_percentiles(const histogram& latency) {
  using std::chrono::microseconds;
  constexpr double p99 = 0.99;
  return fmt::format("p50={},p99={}", latency.quantile(0.5) / microseconds(1),
                     latency.quantile(p99) / microseconds(1));
}

/// `troupe-admin status` reads this section and that of the shards, also from nodes of another release. So a
/// field keeps its name, and a new one does not follow `write_refusal`, whose text may contain commas.
void raft_section(const info_source& source, section_writer add) {
  const auto& status = source.cluster;
  add("raft_cluster", status.name)("raft_node_id", to_string(status.id))("raft_term", status.term);
  add("raft_leader", leader_name(status))("raft_applied_index", status.applied_index);
  add("raft_cluster_version", status.version);
  add("raft_read_consistency", to_string(status.read_consistency))("raft_lease_reads", status.lease_reads);
  add("raft_unready_reason", source.server ? unready_reason(*source.server) : unready_reason(status));
  add("raft_write_limit_reason", write_limit_reason(status));
  add("raft_leader_not_preferred_reason", status.leader_not_preferred_reason);
  add("raft_pacing_node", status.pacing_member);
  if (source.server) {
    const auto& window = source.server->write_window();
    add("raft_paced_clients", window.waiting_clients())("raft_paced_waits", window.waits());
    add("raft_write_window", window.size())("raft_write_window_used", window.used());
  }
  const auto problems = source.server ? find_problems(*source.server) : find_problems(status);
  add("raft_health", health_name(overall_health(problems)));
  for (std::size_t n = 0; n < problems.size(); ++n)
    add(fmt::format("raft_problem{}", n), problems[n].text);
  add("raft_write_usec", format_percentiles(status.write_latency))("raft_apply_usec",
                                                                   format_percentiles(status.apply_latency));
  add("raft_log_sync_usec", format_percentiles(status.sync_latency))("raft_members", status.members.size());
  for (std::size_t n = 0; n < status.members.size(); ++n) {
    const auto& member = status.members[n];
    add(fmt::format("raft_member{}", n),
        fmt::format("name={},address={},role={},state={},lag={},round_trip_usec={},sent_bytes={},"
                    "received_bytes={},dropped_messages={},disk={},checksum={}",
                    member.name, member.address, role_name(member.role), member.condition.name(),
                    member.condition.is_reachable() ? std::to_string(member.lag) : "?",
                    member.traffic.round_trip / std::chrono::microseconds(1), member.traffic.sent_bytes,
                    member.traffic.received_bytes, member.traffic.dropped_messages, to_string(member.disk),
                    !member.checksum_matches   ? "unknown"
                    : *member.checksum_matches ? "ok"
                                               : "mismatch"));
  }
  for (std::size_t n = 0; n < status.broken_links.size(); ++n)
    add(fmt::format("raft_broken_link{}", n),
        fmt::format("{} -> {}", status.broken_links[n].from, status.broken_links[n].to));
}

std::string format_shard(const shard_summary& next) {
  const auto& nodes = next.shard.nodes;
  const auto leader = std::ranges::find(nodes, true, &cluster::reported_node::is_leader);
  const auto& out = next.state.outgoing;
  const auto& in = next.state.incoming;
  const auto if_reported = [&](const auto& value) { return next.shard.status ? fmt::to_string(value) : "?"; };
  return fmt::format(
      "name={},slots={},ranges={},keys={},used_memory={},maxmemory={},reachable={},leader={},move_out={},"
      "move_in={},moves_completed={},moves_cancelled={},nodes={},write_refusal={}",
      next.shard.name, count_slots(next.slots), cluster::to_string(next.slots), if_reported(next.status.keys),
      if_reported(next.status.used_memory), if_reported(next.status.maxmemory),
      next.shard.is_reachable ? 1 : 0, leader == nodes.end() ? "" : leader->node.name,
      if_reported(out ? fmt::format("{} {} {}", out->slot, to_string(out->phase), out->target) : "none"),
      if_reported(in ? fmt::format("{} {} {}", in->slot, incoming_phase_name(in->is_complete), in->source)
                     : "none"),
      next.state.completed_moves, next.state.cancelled_moves, nodes.size(), next.status.write_refusal);
}

std::string format_shard_node(const cluster::reported_node& reported, std::string_view default_host) {
  const auto& node = reported.node;
  const auto host = bracketed(node.host.empty() ? default_host : node.host);
  return fmt::format(
      "name={},id={},address={}:{},peer_address={},http_address={},role={},state={},applied={}", node.name,
      node.id, host, node.port, node.peer_address,
      reported.http_port == 0 ? "" : fmt::format("{}:{}", host, reported.http_port),
      reported.is_leader ? "leader" : "follower", reported.is_online ? "online" : "offline",
      reported.applied.value);
}

void add_own_shard(const cluster::shard_state& state, section_writer add) {
  const bool is_enabled = !state.name.empty();
  add("shard_name", state.name);
  add("shard_state", !is_enabled        ? "starting"
                     : state.has_left   ? "left"
                     : state.is_serving ? "ok"
                                        : "unassigned");
  if (!is_enabled) // a node that has restarted without a quorum may have slots, and not know them
    return;
  add("shard_slots", count_slots(state.table.slots_of(state.name)));
  add("shard_slots_unassigned", count_slots(state.table.slots_of({})));
  const auto& out = state.outgoing;
  const auto& in = state.incoming;
  add("shard_move_out",
      out ? fmt::format("slot={},target={},phase={}", out->slot, out->target, to_string(out->phase))
          : "none");
  add("shard_move_in", in ? fmt::format("slot={},source={},phase={},chunks={}", in->slot, in->source,
                                        incoming_phase_name(in->is_complete), in->next_chunk)
                          : "none");
  add("shard_moves_completed", state.completed_moves)("shard_moves_cancelled", state.cancelled_moves);
  add("shard_last_cancel_reason", state.last_cancelled.reason);
}

void shards_section(const info_source& source, section_writer add) {
  const auto* const view = source.server->node().shards().get();
  add_own_shard(own_shard_state(view), add);
  const auto shards = summarize_shards(view);
  add("shard_count", shards.size());
  for (std::size_t n = 0; n < shards.size(); ++n) {
    add(fmt::format("shard{}", n), format_shard(shards[n]));
    const auto& nodes = shards[n].shard.nodes;
    for (std::size_t node = 0; node < nodes.size(); ++node)
      add(fmt::format("shard{}_node{}", n, node), format_shard_node(nodes[node], source.view.self().host));
  }
}

void keyspace_section(const info_source& source, section_writer add) {
  const auto& stats = source.stats;
  for (std::size_t n = 0; n < stats.keyspace.size(); ++n) {
    const auto& database = stats.keyspace[n];
    if (database.keys == 0)
      continue;
    auto line =
        fmt::format("keys={},expires={},avg_ttl={}", database.keys, database.expires, database.avg_ttl_ms);
    if (database.keys_with_field_ttls > 0) // omitted otherwise: older tools expect exactly three values
      line += fmt::format(",keys_with_volatile_items={}", database.keys_with_field_ttls);
    add(fmt::format("db{}", n), line);
  }
}

struct section {
  std::string_view name;
  void (*write)(const info_source&, section_writer);
  bool needs_server = false;
  bool is_default = true;
  bool needs_shards = false;
};

constexpr section sections[] = {
    {"Server", server_section},
    {"Clients", clients_section, true},
    {"Memory", memory_section},
    {"Persistence", persistence_section, true},
    {"Stats", stats_section, true},
    {"Replication", replication_section},
    {"CPU", cpu_section},
    {"Commandstats", commandstats_section, true, false},
    {"Errorstats", errorstats_section, true},
    {"Latencystats", latencystats_section, true, false},
    {"Cluster", cluster_section},
    {"Keyspace", keyspace_section},
    {"Raft", raft_section},
    {"Shards", shards_section, true, true, true},
};

constexpr section sentinel_sections[] = {
    {"Server", server_section}, {"Clients", clients_section},   {"Stats", stats_section},
    {"CPU", cpu_section},       {"Sentinel", sentinel_section},
};

std::string format_sections(const info_source& source, std::span<const std::string_view> requested) {
  const auto is_requested = [&](std::string_view name) {
    return std::any_of(requested.begin(), requested.end(),
                       [&](auto arg) { return equals_ignore_case(arg, name); });
  };
  const bool has_default = requested.empty() || is_requested("default");
  const bool has_all = is_requested("all") || is_requested("everything");
  std::string text;
  for (const auto& entry :
       source.service == service::sentinel ? std::span<const section>(sentinel_sections) : sections) {
    if (!has_all && !(has_default && entry.is_default) && !is_requested(entry.name))
      continue;
    if ((entry.needs_server && source.server == nullptr) ||
        (entry.needs_shards && source.topology != topology::sharded))
      continue;
    if (!text.empty())
      text += "\r\n";
    text += fmt::format("# {}\r\n", entry.name);
    entry.write(source, section_writer(text));
  }
  return text;
}

} // namespace

std::string format_info(server_state& server, std::span<const std::string_view> requested) {
  return format_sections({server.node().get_stats(), server.node().get_cluster_status(), &server}, requested);
}

std::string format_script_info(const node_status& status, std::span<const std::string_view> requested) {
  return format_sections({status.stats, status.cluster, nullptr}, requested);
}

std::string human_bytes(std::uint64_t bytes) {
  constexpr std::uint64_t step = kibibyte;
  if (bytes < step)
    return fmt::format("{}B", bytes);
  auto value = static_cast<double>(bytes) / step;
  constexpr std::string_view units = "KMGTPE";
  std::size_t unit = 0;
  for (; value >= step; ++unit)
    value /= step;
  return fmt::format("{:.2f}{}", value, units[unit]);
}

} // namespace troupe::resp
