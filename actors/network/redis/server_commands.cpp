// Commands about the server.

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

// ---- what is slow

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

/// There are no samples but those of SLOWLOG.
void nothing(call& c) { c.answer.array(0); }
void no_fields(call& c) { c.answer.map(0); }
void zero(call& c) { c.answer.integer(0); }

void monitor(call& c) {
  c.server.add_monitor(c.client);
  c.answer.ok();
}

// ---- MEMORY: what is about a key is the state's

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
                        ? "More than 90 % of maxmemory is in use. Beyond it, writes are refused."
                        : "Nothing is wrong with the memory.");
}

// ---- what needs no doing

void ok(call& c) { c.answer.ok(); }

/// Every write was in the log before it was answered.
void lastsave(call& c) { c.answer.integer(seconds(c.server.unix_time())); }

void bgsave(call& c) {
  const bool is_scheduled = c.arguments.size() == 2 && is_same(c.arguments[1], "SCHEDULE");
  if (c.arguments.size() > 1 && !is_scheduled)
    return c.answer.error("ERR syntax error");
  c.answer.simple("Background saving started");
}

void bgrewriteaof(call& c) { c.answer.simple("Background append only file rewriting started"); }

/// It asks how many others have the writes so far. A majority had them before the client was answered.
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
                                    [](const auto& m) { return m.role == "votes"; });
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
    {row("ACL WHOAMI", 2, "", "The name of the user: there is only `default`."), whoami},
    {row("BGREWRITEAOF", 1, "", "Changes nothing: the server shortens its log by itself."), bgrewriteaof},
    {row("BGSAVE", -1, "[SCHEDULE]", "Changes nothing: every write is saved before it is answered."), bgsave},
    {row("CONFIG GET", -3, "parameter [parameter ...]", "Settings whose names fit a pattern."), config_get},
    {row("CONFIG RESETSTAT", 2, "", "Begins to count again what INFO counts."), config_resetstat},
    {row("CONFIG REWRITE", 2, "", "Refused: the server writes no configuration."), config_rewrite},
    {row("CONFIG SET", -4, "parameter value [parameter value ...]",
         "Changes settings of this node until it ends."),
     config_set},
    {.info = row("INFO", -1, "[section [section ...]]", "How the server is doing."),
     .run = info,
     .is_after_others = true},
    {row("LASTSAVE", 1, "", "The time: every write is saved before it is answered."), lastsave},
    {row("LATENCY HISTOGRAM", -2, "[command [command ...]]", "Nothing: INFO has mean times."), no_fields},
    {row("LATENCY HISTORY", 3, "event", "Nothing: SLOWLOG has what was slow."), nothing},
    {row("LATENCY LATEST", 2, "", "Nothing: SLOWLOG has what was slow."), nothing},
    {row("LATENCY RESET", -2, "[event [event ...]]", "Changes nothing: SLOWLOG has what was slow."), zero},
    {row("MEMORY DOCTOR", 2, "", "Says whether memory is getting short."), memory_doctor},
    {row("MEMORY PURGE", 2, "", "Changes nothing: the server gives memory back by itself."), ok},
    {row("MEMORY STATS", 2, "", "How much memory is in use."), memory_stats},
    {row("MODULE LIST", 2, "", "Nothing: there are no modules."), nothing},
    {row("MONITOR", 1, "", "Shows every command of every client from now on."), monitor, in_multi::refused},
    {row("ROLE", 1, "", "Says `master`: every node takes reads and writes."), role},
    {row("SAVE", 1, "", "Changes nothing: every write is saved before it is answered."), ok,
     in_multi::refused},
    {row("SLOWLOG GET", -2, "[count]", "The last commands that took long."), slowlog_get},
    {row("SLOWLOG LEN", 2, "", "How many commands SLOWLOG GET has."), slowlog_len},
    {row("SLOWLOG RESET", 2, "", "Forgets the commands that took long."), slowlog_reset},
    {row("TIME", 1, "", "The server's time: seconds since 1970, and microseconds."), time},
    {.info =
         row("WAIT", 3, "numreplicas timeout", "How many other servers have all earlier writes, at least."),
     .run = wait,
     .is_after_others = true},
};

} // namespace

std::span<const own_command> server_commands() { return table; }

} // namespace troupe::redis
