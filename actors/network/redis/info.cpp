#include "actors/network/redis/info.hpp"
#include "store/commands.hpp"

#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/limits.hpp"
#include "actors/network/redis/text.hpp"
#include "actors/network/redis/version.hpp"

#include <unistd.h>

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace troupe::redis {

namespace {

/// Appends `name:value` lines.
class lines {
 public:
  explicit lines(std::string& out) : out_(out) {}
  template <class Value>
  lines& operator()(std::string_view name, const Value& value) {
    fmt::format_to(std::back_inserter(out_), "{}:{}\r\n", name, value);
    return *this;
  }
  lines& bytes(std::string_view name, std::uint64_t n) {
    return (*this)(name, n)(fmt::format("{}_human", name), human_bytes(n));
  }

 private:
  std::string& out_;
};

void about_server(server& s, const facts& f, lines add) {
  const auto up = std::chrono::duration_cast<std::chrono::seconds>(s.now() - s.started()).count();
  constexpr int day = 86'400;
  add("redis_version", redis_version)("redis_mode", "standalone")("server_name", "troupe");
  add("troupe_version", f.version);
  add("process_id", ::getpid());
  add("node_name", s.settings().name)("tcp_port", s.settings().port)("server_time_usec",
                                                                     s.unix_time().count());
  add("uptime_in_seconds", up)("uptime_in_days", up / day);
}

void about_clients(server& s, const facts&, lines add) {
  add("connected_clients", s.connections().size())("maxclients", s.settings().max_clients);
  add("blocked_clients", s.blocked().size());
}

void about_memory(server& s, const facts& f, lines add) {
  add.bytes("used_memory", f.used_memory).bytes("used_memory_rss", f.resident_memory);
  add.bytes("used_memory_peak", f.peak_memory).bytes("maxmemory", s.settings().max_memory);
  add("maxmemory_policy", "noeviction");
  add("mem_clients_normal", s.held_bytes())("number_of_cached_scripts", f.scripts);
}

/// Every write is logged before it is acknowledged, so there are never unsaved changes.
void about_persistence(server& s, const facts&, lines add) {
  add("loading", 0)("rdb_changes_since_last_save", 0)("rdb_bgsave_in_progress", 0);
  add("rdb_last_save_time", std::chrono::duration_cast<std::chrono::seconds>(s.unix_time()).count());
  add("rdb_last_bgsave_status", "ok")("aof_enabled",
                                      s.settings().is_durable ? 1 : 0)("aof_rewrite_in_progress", 0);
  add("aof_last_write_status", "ok");
}

void about_statistics(server& s, const facts& f, lines add) {
  const auto& n = s.statistics();
  add("total_connections_received", n.connections)("total_commands_processed", n.commands);
  add("instantaneous_ops_per_sec", s.commands_per_second())("total_net_input_bytes", n.input_bytes);
  add("total_net_output_bytes", n.output_bytes)("rejected_connections", n.refused_connections);
  add("expired_keys", f.expired_keys)("evicted_keys", 0)("evicted_clients",
                                                         n.greedy_clients)("keyspace_hits", f.keyspace_hits);
  const auto& c = s.channels();
  add("pubsub_channels", c.names(listening::to_channel).size());
  add("pubsub_patterns", c.names(listening::to_pattern).size());
  add("pubsubshard_channels", c.names(listening::to_shard).size());
  add("keyspace_misses", f.keyspace_misses)("total_error_replies", n.errors);
}

/// Every node accepts writes, so every node reports itself as a master.
void about_replication(server&, const facts&, lines add) { add("role", "master")("connected_slaves", 0); }

void about_processor(server&, const facts& f, lines add) {
  add("used_cpu_sys", fmt::format("{:.6f}", f.cpu_seconds_system));
  add("used_cpu_user", fmt::format("{:.6f}", f.cpu_seconds_user));
}

void about_commands(server& s, const facts&, lines add) {
  for (const auto* c : s.commands().all()) {
    const auto& n = c->statistics;
    if (n.calls == 0 && n.rejected == 0)
      continue;
    const auto each =
        static_cast<double>(n.time.count()) / static_cast<double>(std::max<std::uint64_t>(n.calls, 1));
    add(fmt::format("cmdstat_{}", kv::shown_name(c->info())),
        fmt::format("calls={},usec={},usec_per_call={:.2f},rejected_calls={},failed_calls={}", n.calls,
                    n.time.count(), each, n.rejected, n.failed));
  }
}

void about_errors(server& s, const facts&, lines add) {
  for (const auto& [code, count] : s.statistics().errors_by_code)
    add(fmt::format("errorstat_{}", code), fmt::format("count={}", count));
}

/// Redis Cluster clients require this field; other clients ignore it.
void about_cluster(server& s, const facts&, lines add) {
  add("cluster_enabled", s.around().cluster().members.size() > 1 ? 1 : 0);
}

std::string in_microseconds(const histogram& h) {
  using std::chrono::microseconds;
  constexpr double most = 0.99;
  return fmt::format("p50={},p99={}", h.quantile(0.5) / microseconds(1), h.quantile(most) / microseconds(1));
}

void about_raft(server& s, const facts&, lines add) {
  const auto c = s.around().cluster();
  std::string leader;
  for (const auto& m : c.members)
    if (m.leads)
      leader = m.name;
  add("raft_cluster", c.name)("raft_node_id", c.id)("raft_term", c.term)("raft_leader", leader);
  add("raft_applied_index", c.applied);
  add("raft_write_usec", in_microseconds(c.writes))("raft_apply_usec", in_microseconds(c.applying));
  add("raft_log_sync_usec", in_microseconds(c.syncs))("raft_members", c.members.size());
  for (std::size_t n = 0; n < c.members.size(); ++n) {
    const auto& m = c.members[n];
    add(fmt::format("raft_member{}", n),
        fmt::format("name={},address={},role={},state={},lag={},round_trip_usec={},sent_bytes={},"
                    "received_bytes={},dropped_messages={}",
                    m.name, m.address, m.role,
                    m.is_stalled ? "stalled"
                    : m.is_heard ? "online"
                                 : "unreachable",
                    m.is_heard ? std::to_string(m.behind) : "?",
                    m.traffic.round_trip / std::chrono::microseconds(1), m.traffic.sent_bytes,
                    m.traffic.received_bytes, m.traffic.dropped_messages));
  }
}

void about_keyspace(server&, const facts& f, lines add) {
  for (std::size_t n = 0; n < f.keyspace.size(); ++n) {
    const auto& d = f.keyspace[n];
    if (d.keys > 0)
      add(fmt::format("db{}", n),
          fmt::format("keys={},expires={},avg_ttl={}", d.keys, d.expires, d.mean_time_to_live_ms));
  }
}

struct section {
  std::string_view name;
  void (*write)(server&, const facts&, lines);
  bool is_default = true;
};

constexpr section sections[] = {
    {"Server", about_server},     {"Clients", about_clients},
    {"Memory", about_memory},     {"Persistence", about_persistence},
    {"Stats", about_statistics},  {"Replication", about_replication},
    {"CPU", about_processor},     {"Commandstats", about_commands, false},
    {"Errorstats", about_errors}, {"Cluster", about_cluster},
    {"Keyspace", about_keyspace}, {"Raft", about_raft},
};

} // namespace

std::string describe(server& s, std::span<const std::string_view> asked) {
  const auto f = s.around().describe();
  const auto is_asked = [&](std::string_view name) {
    return std::any_of(asked.begin(), asked.end(), [&](auto a) { return is_same(a, name); });
  };
  const bool has_default = asked.empty() || is_asked("default");
  const bool has_all = is_asked("all") || is_asked("everything");
  std::string text;
  for (const auto& x : sections) {
    if (!has_all && !(has_default && x.is_default) && !is_asked(x.name))
      continue;
    if (!text.empty())
      text += "\r\n";
    fmt::format_to(std::back_inserter(text), "# {}\r\n", x.name);
    x.write(s, f, lines(text));
  }
  return text;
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

} // namespace troupe::redis
