// The CLIENT subcommands.

#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/text.hpp"
#include "store/commands.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

#include <functional>

namespace troupe::redis {

namespace {

void id(call& c) { c.answer.integer(static_cast<std::int64_t>(c.client.number())); }

void get_name(call& c) {
  if (c.client.session().name.empty())
    return c.answer.null();
  c.answer.text(c.client.session().name);
}

void set_name(call& c) {
  if (!is_name(c.arguments[2]))
    return c.answer.error(bad_name);
  c.client.session().name = c.arguments[2];
  c.answer.ok();
}

/// SETINFO was added in Redis 7.2, but client libraries send it to every version.
void set_info(call& c) {
  auto& session = c.client.session();
  const bool is_library = is_same(c.arguments[2], "LIB-NAME");
  if (!is_library && !is_same(c.arguments[2], "LIB-VER"))
    return c.answer.error(fmt::format("ERR Unrecognized option '{}'", c.arguments[2]));
  if (!is_name(c.arguments[3]))
    return c.answer.error(
        fmt::format("ERR {} cannot contain spaces, newlines or special characters.", c.arguments[2]));
  (is_library ? session.library : session.library_version) = c.arguments[3];
  c.answer.ok();
}

// ---- LIST and INFO

std::string flags(const server& s, const connection& c) {
  std::string all;
  if (s.is_monitor(c))
    all += 'O';
  if (!c.subscriptions().is_empty())
    all += 'P';
  if (c.transaction().is_open())
    all += 'x';
  if (c.is_blocked())
    all += 'b';
  if (c.is_over())
    all += 'c';
  return all.empty() ? "N" : all;
}

std::string line(const server& s, const connection& c) {
  const auto seconds = [&](time_of_day since) {
    return std::chrono::duration_cast<std::chrono::seconds>(s.now() - since).count();
  };
  const auto listens_to = [&](listening kind) { return c.subscriptions().of(kind).size(); };
  const auto& t = c.transaction();
  const auto queued = t.is_open() ? static_cast<int>(t.commands().size()) : -1;
  return fmt::format(
      "id={} addr={} laddr={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} multi={} "
      "qbuf={} multi-mem={} oll={} omem={} cmd={} user=default redir=-1 resp={} lib-name={} "
      "lib-ver={}\n",
      c.number(), c.address(), c.own_address(), c.session().name, seconds(c.connected_at()),
      seconds(c.last_used_at()), flags(s, c), c.session().database, listens_to(listening::to_channel),
      listens_to(listening::to_pattern), listens_to(listening::to_shard), queued, c.kept_input_bytes(),
      t.bytes(), c.waiting(), c.unread_bytes(),
      c.last_command() == nullptr ? "NULL" : kv::shown_name(c.last_command()->info()),
      static_cast<int>(c.session().protocol), c.session().library, c.session().library_version);
}

void info(call& c) { c.answer.verbatim(line(c.server, c.client)); }

/// The replication types are accepted, but never match a client.
bool is_type(std::string_view name) {
  for (const auto* known : {"normal", "master", "replica", "slave", "pubsub"})
    if (is_same(name, known))
      return true;
  return false;
}
bool is_of_type(const connection& c, std::string_view name) {
  return is_same(name, c.subscriptions().is_empty() ? "normal" : "pubsub");
}

void list(call& c) {
  const auto words = c.arguments.subspan(2);
  std::string lines;
  if (words.empty()) {
    for (const auto& [number, client] : c.server.connections())
      lines += line(c.server, *client);
  } else if (words.size() == 2 && is_same(words[0], "TYPE")) {
    if (!is_type(words[1]))
      return c.answer.error(fmt::format("ERR Unknown client type '{}'", words[1]));
    for (const auto& [number, client] : c.server.connections())
      if (is_of_type(*client, words[1]))
        lines += line(c.server, *client);
  } else if (words.size() > 1 && is_same(words[0], "ID")) {
    for (const auto word : words.subspan(1)) {
      const auto number = kv::parse_integer(word);
      if (!number || *number < 1)
        return c.answer.error("ERR Invalid client ID");
      const auto found = c.server.connections().find(static_cast<std::uint64_t>(*number));
      if (found != c.server.connections().end())
        lines += line(c.server, *found->second);
    }
  } else {
    return c.answer.error("ERR syntax error");
  }
  c.answer.verbatim(lines);
}

// ---- KILL

/// Selects the clients that satisfy all conditions.
struct victims {
  std::vector<std::function<bool(const connection&)>> conditions;
  bool spares_caller = true;
};

/// Adds `option value` to the filter. If it is invalid, replies with an error and returns false.
bool read_condition(call& c, std::string_view option, std::string_view value, victims& v) {
  const auto fail = [&](std::string_view why) {
    c.answer.error(why);
    return false;
  };
  if (is_same(option, "ID")) {
    const auto number = kv::parse_integer(value);
    if (!number || *number < 1)
      return fail("ERR client-id should be greater than 0");
    v.conditions.push_back([n = *number](auto& x) { return x.number() == static_cast<std::uint64_t>(n); });
  } else if (is_same(option, "ADDR")) {
    v.conditions.push_back([value](auto& x) { return x.address() == value; });
  } else if (is_same(option, "LADDR")) {
    v.conditions.push_back([value](auto& x) { return x.own_address() == value; });
  } else if (is_same(option, "TYPE")) {
    if (!is_type(value))
      return fail(fmt::format("ERR Unknown client type '{}'", value));
    v.conditions.push_back([value](auto& x) { return is_of_type(x, value); });
  } else if (is_same(option, "USER")) {
    if (value != "default")
      return fail(fmt::format("ERR No such user '{}'", value));
  } else if (is_same(option, "SKIPME") && (is_same(value, "yes") || is_same(value, "no"))) {
    v.spares_caller = is_same(value, "yes");
  } else {
    return fail("ERR syntax error");
  }
  return true;
}

int kill(call& c, const victims& v) {
  int killed = 0;
  for (const auto& [number, client] : c.server.connections()) {
    const auto is_true = [&x = *client](auto& condition) { return condition(x); };
    if (client->is_over() || !std::all_of(v.conditions.begin(), v.conditions.end(), is_true))
      continue;
    if (client != &c.client) {
      client->cut_off();
      c.server.around().wake(*client);
    } else if (v.spares_caller) {
      continue;
    } else {
      client->end();
    }
    ++killed;
  }
  return killed;
}

void kill(call& c) {
  const auto words = c.arguments.subspan(2);
  victims v;
  if (words.size() == 1) { // the syntax before Redis 2.8
    v.spares_caller = false;
    if (!read_condition(c, "ADDR", words[0], v))
      return;
    return kill(c, v) > 0 ? c.answer.ok() : c.answer.error("ERR No such client");
  }
  if (words.size() % 2 != 0)
    return c.answer.error("ERR syntax error");
  for (std::size_t n = 0; n < words.size(); n += 2)
    if (!read_condition(c, words[n], words[n + 1], v))
      return;
  c.answer.integer(kill(c, v));
}

// ---- other subcommands

void reply(call& c) {
  auto& session = c.client.session();
  const auto how = c.arguments[2];
  if (is_same(how, "ON")) {
    session.is_unanswered = false;
    c.client.cancel_skip();
    c.answer.ok();
  } else if (is_same(how, "OFF")) {
    session.is_unanswered = true;
  } else if (is_same(how, "SKIP")) {
    if (!session.is_unanswered)
      c.client.skip_next_answer();
  } else {
    c.answer.error("ERR syntax error");
  }
}

void pause(call& c) {
  const bool writes_only = c.arguments.size() == 4 && is_same(c.arguments[3], "WRITE");
  if (c.arguments.size() > 4 || (c.arguments.size() == 4 && !writes_only && !is_same(c.arguments[3], "ALL")))
    return c.answer.error("ERR CLIENT PAUSE mode must be WRITE or ALL");
  const auto ms = kv::parse_integer(c.arguments[2]);
  constexpr std::int64_t most_ms = std::int64_t{1} << 50; // keeps the deadline from overflowing
  if (!ms || *ms > most_ms)
    return c.answer.error("ERR timeout is not an integer or out of range");
  if (*ms < 0)
    return c.answer.error("ERR timeout is negative");
  c.server.pause(c.server.now() + std::chrono::milliseconds(*ms), writes_only);
  c.answer.ok();
}

void end_pause(call& c) {
  c.server.end_pause();
  c.answer.ok();
}

void no_evict(call& c) {
  const bool is_on = is_same(c.arguments[2], "ON");
  if (!is_on && !is_same(c.arguments[2], "OFF"))
    return c.answer.error("ERR syntax error");
  c.client.session().is_spared = is_on;
  c.answer.ok();
}

void unblock(call& c) {
  const bool is_error = c.arguments.size() == 4 && is_same(c.arguments[3], "ERROR");
  if (c.arguments.size() > 4 || (c.arguments.size() == 4 && !is_error && !is_same(c.arguments[3], "TIMEOUT")))
    return c.answer.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  const auto number = kv::parse_integer(c.arguments[2]);
  if (!number)
    return c.answer.error("ERR value is not an integer or out of range");
  const auto found = c.server.connections().find(static_cast<std::uint64_t>(*number));
  const bool is_blocked = found != c.server.connections().end() && found->second->is_blocked();
  if (is_blocked)
    c.server.blocked().end(*found->second, is_error ? "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"
                                                    : std::string(blocked_clients::nothing));
  c.answer.integer(is_blocked);
}

constexpr kv::command_info row(std::string_view name, int arity, std::string_view arguments,
                               std::string_view summary) {
  return {name, arity, kv::access::connection, {}, "connection", arguments, summary};
}

constexpr own_command table[] = {
    {row("CLIENT GETNAME", 2, "", "Returns the name of the connection."), get_name},
    {row("CLIENT ID", 2, "", "Returns the id of the connection."), id},
    {row("CLIENT INFO", 2, "", "Returns information about the connection."), info},
    {row("CLIENT KILL", -3, "ip:port | option value [option value ...]", "Closes connections."), kill},
    {row("CLIENT LIST", -2, "[TYPE type | ID client-id [client-id ...]]", "Lists open connections."), list},
    {row("CLIENT NO-EVICT", 3, "ON | OFF", "Exempts the connection from client eviction."), no_evict},
    {row("CLIENT PAUSE", -3, "timeout [WRITE | ALL]",
         "Suspends all data commands, or only writes, for the given milliseconds."),
     pause},
    {row("CLIENT REPLY", 3, "ON | OFF | SKIP", "Turns replies on or off."), reply},
    {row("CLIENT SETINFO", 4, "LIB-NAME libname | LIB-VER libver",
         "Sets the client library name or version."),
     set_info},
    {row("CLIENT SETNAME", 3, "connection-name", "Sets the name of the connection."), set_name},
    {row("CLIENT UNBLOCK", -3, "client-id [TIMEOUT | ERROR]",
         "Unblocks a client that is in a blocking command."),
     unblock},
    {row("CLIENT UNPAUSE", 2, "", "Resumes paused clients."), end_pause},
};

} // namespace

std::span<const own_command> client_commands() { return table; }

} // namespace troupe::redis
