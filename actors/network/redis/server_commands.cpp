// Server management commands: INFO, CONFIG, SLOWLOG, MEMORY and others.

#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/info.hpp"
#include "actors/network/redis/text.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::redis {

namespace {

std::int64_t seconds(time_of_day t) { return std::chrono::duration_cast<std::chrono::seconds>(t).count(); }

void info(call& c) { c.answer.verbatim(describe(c.server, c.arguments.subspan(1))); }

void time(call& c) {
  const auto now = c.server.unix_time();
  c.answer.array(2);
  c.answer.text(std::to_string(seconds(now)));
  c.answer.text(std::to_string((now - std::chrono::seconds(seconds(now))).count()));
}

// ---- CONFIG

void config_get(call& c) {
  const auto found = find_parameters(c.server.settings(), c.arguments.subspan(2));
  c.answer.map(found.size());
  for (const auto& [name, value] : found) {
    c.answer.text(name);
    c.answer.text(value);
  }
}

void config_set(call& c) {
  const auto changes = c.arguments.subspan(2);
  if (changes.size() % 2 != 0)
    return c.answer.error("ERR wrong number of arguments for 'config|set' command");
  const auto error = change_parameters(c.server.settings(), changes);
  if (error.empty())
    c.answer.ok();
  else
    c.answer.error(error);
}

void config_resetstat(call& c) {
  c.server.reset_statistics();
  c.answer.ok();
}

/// Settings come from files and options that the server never writes.
void config_rewrite(call& c) { c.answer.error("ERR The server is running without a config file"); }

// ---- SLOWLOG, LATENCY and MONITOR

void slowlog_get(call& c) {
  constexpr std::int64_t usual_count = 10;
  const auto count = c.arguments.size() > 2 ? kv::parse_integer(c.arguments[2]) : usual_count;
  if (!count || *count < -1)
    return c.answer.error("ERR count should be greater than or equal to -1");
  const auto& all = c.server.slow_log().commands;
  const auto size = *count == -1 ? all.size() : std::min(all.size(), static_cast<std::size_t>(*count));
  c.answer.array(size);
  for (std::size_t n = 0; n < size; ++n) {
    const auto& slow = all[n];
    constexpr std::size_t fields = 6;
    c.answer.array(fields);
    c.answer.integer(static_cast<std::int64_t>(slow.number));
    c.answer.integer(seconds(slow.when));
    c.answer.integer(slow.took.count());
    c.answer.array(std::min<std::size_t>(slow.words, 3));
    c.answer.text(slow.name);
    if (slow.words > 1)
      c.answer.text(slow.first_argument);
    if (slow.words > 2)
      c.answer.text(fmt::format("... ({} more arguments)", slow.words - 2));
    c.answer.text(slow.client_address);
    c.answer.text(slow.client_name);
  }
}

void slowlog_len(call& c) {
  c.answer.integer(static_cast<std::int64_t>(c.server.slow_log().commands.size()));
}

void slowlog_reset(call& c) {
  c.server.slow_log().commands.clear();
  c.answer.ok();
}

/// Stubs: the latency monitor and modules are not implemented.
void nothing(call& c) { c.answer.array(0); }
void no_fields(call& c) { c.answer.map(0); }
void zero(call& c) { c.answer.integer(0); }

void monitor(call& c) {
  c.server.add_monitor(c.client);
  c.answer.ok();
}

// ---- MEMORY (the store implements MEMORY USAGE)

void memory_stats(call& c) {
  const auto f = c.server.around().describe();
  std::uint64_t keys = 0;
  for (const auto& database : f.keyspace)
    keys += database.keys;
  const std::pair<std::string_view, std::uint64_t> fields[] = {
      {"peak.allocated", f.peak_memory},
      {"total.allocated", f.used_memory},
      {"keys.count", keys},
      {"keys.bytes-per-key", f.used_memory / std::max<std::uint64_t>(keys, 1)},
      {"allocator.resident", f.resident_memory},
  };
  c.answer.map(std::size(fields));
  for (const auto& [name, value] : fields) {
    c.answer.text(name);
    c.answer.integer(static_cast<std::int64_t>(value));
  }
}

void memory_doctor(call& c) {
  const auto used = c.server.around().describe().used_memory;
  const auto most = c.server.settings().max_memory;
  constexpr std::uint64_t tenth = 10;
  c.answer.verbatim(most > 0 && used > most - most / tenth
                        ? "More than 90% of maxmemory is in use. Writes are rejected above the limit."
                        : "No memory problems detected.");
}

// ---- compatibility stubs

void ok(call& c) { c.answer.ok(); }

/// Returns the current time, because every write is logged before it is acknowledged.
void lastsave(call& c) { c.answer.integer(seconds(c.server.unix_time())); }

void bgsave(call& c) {
  const bool is_scheduled = c.arguments.size() == 2 && is_same(c.arguments[1], "SCHEDULE");
  if (c.arguments.size() > 1 && !is_scheduled)
    return c.answer.error("ERR syntax error");
  c.answer.simple("Background saving started");
}

void bgrewriteaof(call& c) { c.answer.simple("Background append only file rewriting started"); }

/// WAIT returns the number of other voters in a quorum: they stored each write before it was acknowledged.
void wait(call& c) {
  if (!kv::parse_integer(c.arguments[1]))
    return c.answer.error("ERR value is not an integer or out of range");
  const auto timeout = kv::parse_integer(c.arguments[2]);
  if (!timeout)
    return c.answer.error("ERR timeout is not an integer or out of range");
  if (*timeout < 0)
    return c.answer.error("ERR timeout is negative");
  const auto cluster = c.server.around().cluster();
  const auto voters = std::count_if(cluster.members.begin(), cluster.members.end(),
                                    [](const auto& m) { return m.role == "voter"; });
  c.answer.integer(voters / 2);
}

void role(call& c) {
  c.answer.array(3);
  c.answer.text("master");
  c.answer.integer(0);
  c.answer.array(0);
}

void whoami(call& c) { c.answer.text("default"); }

constexpr kv::command_info row(std::string_view name, int arity, std::string_view arguments,
                               std::string_view summary) {
  return {name, arity, kv::access::connection, {}, "server", arguments, summary};
}

constexpr own_command table[] = {
    {row("ACL WHOAMI", 2, "", "Returns the user name, which is always `default`."), whoami},
    {row("BGREWRITEAOF", 1, "", "No-op: the log is compacted automatically."), bgrewriteaof},
    {row("BGSAVE", -1, "[SCHEDULE]", "No-op: writes are persisted before the reply."), bgsave},
    {row("CONFIG GET", -3, "parameter [parameter ...]", "Returns configuration parameters."), config_get},
    {row("CONFIG RESETSTAT", 2, "", "Resets the INFO statistics."), config_resetstat},
    {row("CONFIG REWRITE", 2, "", "Not supported: the server never writes its configuration."),
     config_rewrite},
    {row("CONFIG SET", -4, "parameter value [parameter value ...]",
         "Sets configuration parameters on this node until it restarts."),
     config_set},
    {.info = row("INFO", -1, "[section [section ...]]", "Returns server information and statistics."),
     .run = info,
     .is_after_others = true},
    {row("LASTSAVE", 1, "", "Returns the current time: writes are persisted before the reply."), lastsave},
    {row("LATENCY HISTOGRAM", -2, "[command [command ...]]", "Always empty: see INFO commandstats."),
     no_fields},
    {row("LATENCY HISTORY", 3, "event", "Always empty: see SLOWLOG."), nothing},
    {row("LATENCY LATEST", 2, "", "Always empty: see SLOWLOG."), nothing},
    {row("LATENCY RESET", -2, "[event [event ...]]", "No-op: see SLOWLOG."), zero},
    {row("MEMORY DOCTOR", 2, "", "Reports whether memory use is close to maxmemory."), memory_doctor},
    {row("MEMORY PURGE", 2, "", "No-op: memory is released automatically."), ok},
    {row("MEMORY STATS", 2, "", "Returns memory usage details."), memory_stats},
    {row("MODULE LIST", 2, "", "Always empty: modules are not supported."), nothing},
    {row("MONITOR", 1, "", "Streams all commands that this node receives."), monitor, in_multi::refused},
    {row("ROLE", 1, "", "Returns `master`: every node serves reads and writes."), role},
    {row("SAVE", 1, "", "No-op: writes are persisted before the reply."), ok, in_multi::refused},
    {row("SLOWLOG GET", -2, "[count]", "Returns the slow log entries."), slowlog_get},
    {row("SLOWLOG LEN", 2, "", "Returns the number of slow log entries."), slowlog_len},
    {row("SLOWLOG RESET", 2, "", "Clears the slow log."), slowlog_reset},
    {row("TIME", 1, "", "Returns the Unix time in seconds and microseconds."), time},
    {.info = row("WAIT", 3, "numreplicas timeout",
                 "Returns the minimum number of peers that store all earlier writes."),
     .run = wait,
     .is_after_others = true},
};

} // namespace

std::span<const own_command> server_commands() { return table; }

} // namespace troupe::redis
