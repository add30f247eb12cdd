// Server management commands: INFO, SLOWLOG, MEMORY and others.

#include "server/resp/commands/reply_fields.hpp"
#include "server/resp/dispatch/pending_requests.hpp"
#include "server/resp/monitoring/info.hpp"
#include "server/resp/monitoring/readiness.hpp"
#include "server/resp/text.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace server_handlers {
namespace {

std::int64_t seconds(unix_micros timestamp) {
  return std::chrono::duration_cast<std::chrono::seconds>(timestamp).count();
}

void info(local_context& ctx) { ctx.reply.verbatim(format_info(ctx.server, ctx.args.subspan(1))); }

void time(local_context& ctx) {
  const auto now = ctx.server.unix_time();
  ctx.reply.array(2);
  ctx.reply.bulk(std::to_string(seconds(now)));
  ctx.reply.bulk(std::to_string((now - std::chrono::seconds(seconds(now))).count()));
}

// ---- SLOWLOG, LATENCY and MONITOR

void slowlog_get(local_context& ctx) {
  constexpr std::int64_t default_count = 10;
  const auto count = ctx.args.size() > 2 ? store::parse_integer(ctx.args[2]) : default_count;
  if (!count || *count < -1)
    return ctx.reply.error("ERR count should be greater than or equal to -1");
  const auto& entries = ctx.server.recorder().slow_log();
  const auto size =
      *count == -1 ? entries.size() : std::min(entries.size(), static_cast<std::size_t>(*count));
  ctx.reply.array(size);
  for (std::size_t n = 0; n < size; ++n) {
    const auto& entry = entries[n];
    constexpr std::size_t fields = 6;
    ctx.reply.array(fields);
    ctx.reply.integer(static_cast<std::int64_t>(entry.id));
    ctx.reply.integer(seconds(entry.timestamp));
    ctx.reply.integer(entry.latency.count());
    add_array(ctx.reply, entry.args);
    ctx.reply.bulk(entry.client_address);
    ctx.reply.bulk(entry.client_name);
  }
}

void slowlog_len(local_context& ctx) {
  ctx.reply.integer(static_cast<std::int64_t>(ctx.server.recorder().slow_log().size()));
}

void slowlog_reset(local_context& ctx) {
  ctx.server.recorder().slow_log().clear();
  ctx.reply.ok();
}

/// The calls of a command, and the cumulative count of those below each power of two, in microseconds.
void add_latency_histogram(store::reply& reply, const histogram& latency) {
  std::vector<std::pair<unsigned, std::uint64_t>> buckets;
  for (unsigned exponent = 0; exponent <= histogram::max_exponent; ++exponent)
    if (const auto count = latency.count_below(exponent);
        count > (buckets.empty() ? 0 : buckets.back().second))
      buckets.emplace_back(exponent, count);
  reply.map(2);
  add_field(reply, "calls", latency.count());
  reply.bulk("histogram_usec");
  reply.map(buckets.size());
  for (const auto& [exponent, count] : buckets) {
    reply.integer(std::int64_t{1} << exponent);
    reply.integer(static_cast<std::int64_t>(count));
  }
}

void latency_histogram(local_context& ctx) {
  const auto names = ctx.args.subspan(2);
  auto commands = ctx.server.commands().all();
  std::erase_if(commands, [&](const registered_command* command) {
    const auto name = store::display_name(command->info());
    const auto is_match = [&](std::string_view requested) { // a container stands for its subcommands
      return equals_ignore_case(requested, name) ||
             equals_ignore_case(requested, name.substr(0, name.find('|')));
    };
    return command->statistics.latency.count() == 0 ||
           (!names.empty() && std::ranges::none_of(names, is_match));
  });
  ctx.reply.map(commands.size());
  for (const auto* const command : commands) {
    ctx.reply.bulk(store::display_name(command->info()));
    add_latency_histogram(ctx.reply, command->statistics.latency);
  }
}

void latency_doctor(local_context& ctx) {
  std::string report = "Latencies on this node since its start:\n";
  const auto add = [&report](std::string_view name, const histogram& samples) {
    using milliseconds = std::chrono::duration<double, std::milli>;
    report += fmt::format("- {}: {} samples, median {:.3f} ms, 99th percentile {:.3f} ms\n", name,
                          samples.count(), milliseconds(samples.quantile(0.5)).count(),
                          milliseconds(samples.quantile(0.99)).count());
  };
  const auto& status = ctx.server.node().get_cluster_status();
  add("commands, from arrival to reply", ctx.server.recorder().latency());
  add("writes, until they are applied", status.write_latency);
  add("log syncs", status.sync_latency);
  if (const auto count = slow_syncs(status); count > 0)
    report += fmt::format("{} log syncs took more than a second: check this node's disk.\n", count);
  ctx.reply.verbatim(report + "SLOWLOG GET lists the slow commands.\n");
}

void latency_graph(local_context& ctx) {
  ctx.reply.error(
      fmt::format("ERR No samples available for event '{}'", ctx.args[2].substr(0, max_name_bytes)));
}

void monitor(local_context& ctx) {
  ctx.server.monitors().add(ctx.client);
  ctx.reply.ok();
}

// ---- MEMORY (the store implements MEMORY USAGE)

void memory_stats(local_context& ctx) {
  const auto stats = ctx.server.node().get_stats();
  std::uint64_t keys = 0;
  for (const auto& database : stats.keyspace)
    keys += database.keys;
  const std::pair<std::string_view, std::uint64_t> fields[] = {
      {"peak.allocated", stats.peak_memory},
      {"total.allocated", stats.used_memory},
      {"keys.count", keys},
      {"keys.bytes-per-key", stats.used_memory / std::max<std::uint64_t>(keys, 1)},
      {"allocator.resident", stats.allocator.resident},
  };
  ctx.reply.map(std::size(fields));
  for (const auto& [name, value] : fields)
    add_field(ctx.reply, name, value);
}

void malloc_stats(local_context& ctx) {
  const auto [allocated, active, resident] = ctx.server.node().get_stats().allocator;
  ctx.reply.verbatim(
      allocated == 0 ? "Stats not supported for the current allocator"
                     : fmt::format("Allocated: {}, active: {}, resident: {}\n", allocated, active, resident));
}

void memory_doctor(local_context& ctx) {
  for (const auto& member : ctx.server.node().get_cluster_status().members)
    if (member.condition.is_reachable() && member.last_report.is_memory_exhausted.value)
      return ctx.reply.verbatim(
          fmt::format("The node {} is out of memory. Writes that need memory are rejected.", member.name));
  const auto used = ctx.server.node().get_stats().used_memory;
  const auto limit = ctx.server.node().get_stats().maxmemory;
  constexpr std::uint64_t headroom_divisor = 10;
  ctx.reply.verbatim(limit > 0 && used > limit - limit / headroom_divisor
                         ? "More than 90% of maxmemory is in use. Writes are rejected above the limit."
                         : "No memory problems detected.");
}

// ---- commands that tools send, but that have no work to do here; the table gives each one's reason

void ok(local_context& ctx) { ctx.reply.ok(); }
void empty_array(local_context& ctx) { ctx.reply.array(0); }
void zero(local_context& ctx) { ctx.reply.integer(0); }

// ---- SAVE and its siblings. A snapshot of this node counts as a save, and as a rewrite of the log.

void lastsave(local_context& ctx) { ctx.reply.integer(ctx.server.node().get_stats().saves.last_time); }

/// Replies with an error and returns nullopt if no snapshot would reach a disk.
std::optional<snapshot_request> request_snapshot(local_context& ctx) {
  if (!ctx.server.settings().is_durable) {
    ctx.reply.error(
        "ERR This node runs with --in-memory, and saves nothing. To get a dump, use redis-cli --rdb");
    return std::nullopt;
  }
  const auto request = ctx.server.next_snapshot_request();
  ctx.server.node().submit(request);
  return request;
}

void save(local_context& ctx) {
  using cluster::typed_reply;
  const auto before = ctx.server.node().get_stats().saves;
  const auto request = request_snapshot(ctx);
  if (!request)
    return;
  const auto check = [before, number = request->number](const backend& node,
                                                        bool is_overdue) -> std::optional<typed_reply> {
    const auto& saves = node.get_stats().saves;
    if (saves.served_request >= number) // one that was in progress may lack this client's writes
      return typed_reply::ok();
    if (saves.failures > before.failures)
      return typed_reply::error(saves.is_last_invalid
                                    ? "ERR The snapshot has failed its verification; see this node's log"
                                    : "ERR The snapshot has failed, because this node's disk is full");
    if (is_overdue && saves.awaits_space)
      return typed_reply::error("ERR The snapshot has not finished, because this node's disk is full");
    if (is_overdue && !node.get_stats().is_snapshotting)
      return typed_reply::error("ERR The snapshot was cancelled, because this node has loaded the leader's");
    // A snapshot may need a new log entry. Otherwise it only takes time.
    if (is_overdue &&
        std::ranges::none_of(node.get_cluster_status().members, &cluster_status::member::is_leader))
      return typed_reply::error(
          "ERR The snapshot has not finished, and there is no leader. It stays scheduled");
    return std::nullopt;
  };
  await_effect(ctx, check);
}

void bgsave(local_context& ctx) {
  const bool is_scheduled = ctx.args.size() == 2 && equals_ignore_case(ctx.args[1], "SCHEDULE");
  if (ctx.args.size() > 1 && !is_scheduled)
    return ctx.reply.error("ERR syntax error");
  const bool is_busy = ctx.server.node().get_stats().is_snapshotting;
  if (is_busy && !is_scheduled)
    return ctx.reply.error("ERR Background save already in progress");
  if (request_snapshot(ctx))
    ctx.reply.simple(is_busy ? "Background saving scheduled" : "Background saving started");
}

void bgrewriteaof(local_context& ctx) {
  const bool is_busy = ctx.server.node().get_stats().is_snapshotting;
  if (request_snapshot(ctx))
    ctx.reply.simple(is_busy ? "Background append only file rewriting scheduled"
                             : "Background append only file rewriting started");
}

// ---- WAIT and WAITAOF

/// Checks the last argument of WAIT or WAITAOF. If it is invalid, replies with an error and returns false.
bool check_wait_timeout(local_context& ctx) {
  const auto timeout = store::parse_integer(ctx.args.back());
  if (!timeout || *timeout < 0)
    ctx.reply.error(timeout ? "ERR timeout is negative" : "ERR timeout is not an integer or out of range");
  return timeout && *timeout >= 0;
}

/// A quorum stored each write before it was acknowledged. One of its voters counts as the primary.
std::int64_t acknowledging_replicas(local_context& ctx) {
  if (ctx.client.requests.has_timed_out_write)
    return 0;
  const auto& members = ctx.server.node().get_cluster_status().members;
  return std::ranges::count_if(members,
                               [](const auto& member) { return member.role == member_role::voter; }) /
         2;
}

void wait(local_context& ctx) {
  if (!store::parse_integer(ctx.args[1]))
    return ctx.reply.error("ERR value is not an integer or out of range");
  if (check_wait_timeout(ctx))
    ctx.reply.integer(acknowledging_replicas(ctx));
}

void waitaof(local_context& ctx) {
  const auto local = store::parse_integer(ctx.args[1]);
  if (!local)
    return ctx.reply.error("ERR value is not an integer or out of range");
  if (*local != 0 && *local != 1)
    return ctx.reply.error("ERR value is out of range, value must between 0 and 1");
  if (store::parse_integer(ctx.args[2]).value_or(-1) < 0)
    return ctx.reply.error("ERR value is out of range, must be positive");
  if (!check_wait_timeout(ctx))
    return;
  const bool is_durable = ctx.server.settings().is_durable;
  if (*local == 1 && !is_durable)
    return ctx.reply.error("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.");
  ctx.reply.array(2);
  ctx.reply.integer(is_durable && !ctx.client.requests.has_timed_out_write);
  ctx.reply.integer(is_durable ? acknowledging_replicas(ctx) : 0);
}

using enum store::command_flag;
using store::acl;
using store::no_keys;

constexpr auto save_flags = admin | noscript | no_async_loading | barrier | needs_status;

constexpr store::command_info table[] = {
    {"BGREWRITEAOF", 1, bgrewriteaof, save_flags, no_keys, "server", "", "Alias of BGSAVE SCHEDULE."},
    {"BGSAVE", -1, bgsave, save_flags, no_keys, "server", "[SCHEDULE]",
     "Starts a snapshot on this node, which compacts its log."},
    {"INFO", -1, info, loading | stale | barrier | needs_status, no_keys, "server", "[section [section ...]]",
     "Returns server information and statistics.", acl::dangerous},
    {"LASTSAVE", 1, lastsave, loading | stale | fast | needs_status, no_keys, "server", "",
     "Returns the time of this node's last snapshot, or else of its start.", acl::admin | acl::dangerous},
    {"LATENCY DOCTOR", 2, latency_doctor, admin | noscript | loading | stale | needs_status, no_keys,
     "server", "", "Reports the latency of commands, writes and log syncs on this node."},
    {"LATENCY GRAPH", 3, latency_graph, admin | noscript | loading | stale, no_keys, "server", "event",
     "Fails, because no events are sampled: see LATENCY DOCTOR."},
    {"LATENCY HISTOGRAM", -2, latency_histogram, admin | noscript | loading | stale, no_keys, "server",
     "[command [command ...]]", "Returns the latency distribution of commands on this node."},
    {"LATENCY HISTORY", 3, empty_array, admin | noscript | loading | stale, no_keys, "server", "event",
     "Always empty: see SLOWLOG."},
    {"LATENCY LATEST", 2, empty_array, admin | noscript | loading | stale, no_keys, "server", "",
     "Always empty: see SLOWLOG."},
    {"LATENCY RESET", -2, zero, admin | noscript | loading | stale, no_keys, "server", "[event [event ...]]",
     "No-op: see SLOWLOG."},
    {"MEMORY DOCTOR", 2, memory_doctor, needs_status, no_keys, "server", "",
     "Reports whether a node is out of memory, or the data is close to maxmemory."},
    {"MEMORY MALLOC-STATS", 2, malloc_stats, needs_status, no_keys, "server", "",
     "Returns the totals of the memory allocator."},
    {"MEMORY PURGE", 2, ok, no_flags, no_keys, "server", "", "No-op: memory is released automatically."},
    {"MEMORY STATS", 2, memory_stats, needs_status, no_keys, "server", "", "Returns memory usage details."},
    {"MODULE LIST", 2, empty_array, admin | noscript, no_keys, "server", "",
     "Always empty: modules are not supported."},
    {"MONITOR", 1, monitor, admin | noscript | loading | stale | no_multi, no_keys, "server", "",
     "Streams all commands that this node receives."},
    {"SAVE", 1, save, save_flags | no_multi, no_keys, "server", "",
     "Takes a snapshot on this node, and waits until it is stored."},
    {"SLOWLOG GET", -2, slowlog_get, admin | loading | stale, no_keys, "server", "[count]",
     "Returns the slow log entries."},
    {"SLOWLOG LEN", 2, slowlog_len, admin | loading | stale, no_keys, "server", "",
     "Returns the number of slow log entries."},
    {"SLOWLOG RESET", 2, slowlog_reset, admin | loading | stale, no_keys, "server", "",
     "Clears the slow log."},
    {"TIME", 1, time, loading | stale | fast, no_keys, "server", "",
     "Returns the Unix time in seconds and microseconds."},
    {"WAIT", 3, wait, blocking | barrier, no_keys, "server", "numreplicas timeout",
     "Returns the minimum number of peers that store all earlier writes.", acl::connection},
    {"WAITAOF", 4, waitaof, blocking | barrier, no_keys, "server", "numlocal numreplicas timeout",
     "Returns the minimum number of nodes that have synced all earlier writes.", acl::connection},
};

} // namespace
} // namespace server_handlers

std::span<const store::command_info> server_commands() { return server_handlers::table; }

} // namespace troupe::resp
