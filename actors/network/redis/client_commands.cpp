// The CLIENT subcommands.

#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/text.hpp"
#include "store/commands.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

#include <functional>

namespace troupe::redis {

namespace client_handlers {
namespace {

void id(local_context& ctx) { ctx.reply.integer(static_cast<std::int64_t>(ctx.client.id())); }

void get_name(local_context& ctx) {
  if (ctx.client.session().name.empty())
    return ctx.reply.null();
  ctx.reply.bulk(ctx.client.session().name);
}

void set_name(local_context& ctx) {
  if (!is_valid_name(ctx.args[2]))
    return ctx.reply.error(invalid_name_error);
  ctx.client.session().name = ctx.args[2];
  ctx.reply.ok();
}

/// SETINFO was added in Redis 7.2, but client libraries send it to every version.
void set_info(local_context& ctx) {
  auto& session = ctx.client.session();
  const bool is_library = equals_ignore_case(ctx.args[2], "LIB-NAME");
  if (!is_library && !equals_ignore_case(ctx.args[2], "LIB-VER"))
    return ctx.reply.error(fmt::format("ERR Unrecognized option '{}'", ctx.args[2]));
  if (!is_valid_name(ctx.args[3]))
    return ctx.reply.error(
        fmt::format("ERR {} cannot contain spaces, newlines or special characters.", ctx.args[2]));
  (is_library ? session.library : session.library_version) = ctx.args[3];
  ctx.reply.ok();
}

// ---- LIST and INFO

std::string flags(const server_state& server, const connection& client) {
  std::string result;
  if (server.is_monitor(client))
    result += 'O';
  if (!client.subscriptions().is_empty())
    result += 'P';
  if (client.transaction().is_open())
    result += 'x';
  if (client.is_blocked())
    result += 'b';
  if (client.is_finished())
    result += 'c';
  return result.empty() ? "N" : result;
}

std::string format_client(const server_state& server, const connection& client) {
  const auto seconds = [&](monotonic_micros since) {
    return std::chrono::duration_cast<std::chrono::seconds>(server.now() - since).count();
  };
  const auto subscription_count = [&](subscription_kind kind) {
    return client.subscriptions().of(kind).size();
  };
  const auto& txn = client.transaction();
  const auto queued = txn.is_open() ? static_cast<int>(txn.commands().size()) : -1;
  return fmt::format(
      "id={} addr={} laddr={} name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} multi={} "
      "qbuf={} multi-mem={} oll={} omem={} cmd={} user=default redir=-1 resp={} lib-name={} "
      "lib-ver={}\n",
      client.id(), client.address(), client.local_address(), client.session().name,
      seconds(client.connected_at()), seconds(client.last_used_at()), flags(server, client),
      client.session().database, subscription_count(subscription_kind::channel),
      subscription_count(subscription_kind::pattern), subscription_count(subscription_kind::shard_channel),
      queued, client.buffered_input_bytes(), txn.bytes(), client.pending_count(), client.output_bytes(),
      client.last_command() == nullptr ? "NULL" : store::display_name(client.last_command()->info()),
      static_cast<int>(client.session().protocol), client.session().library,
      client.session().library_version);
}

void info(local_context& ctx) { ctx.reply.verbatim(format_client(ctx.server, ctx.client)); }

/// The replication types are accepted, but never match a client.
bool is_client_type(std::string_view name) {
  for (const auto* known : {"normal", "master", "replica", "slave", "pubsub"})
    if (equals_ignore_case(name, known))
      return true;
  return false;
}
bool is_of_type(const connection& client, std::string_view name) {
  return equals_ignore_case(name, client.subscriptions().is_empty() ? "normal" : "pubsub");
}

void list(local_context& ctx) {
  const auto args = ctx.args.subspan(2);
  std::string lines;
  if (args.empty()) {
    for (const auto& [client_id, client] : ctx.server.connections())
      lines += format_client(ctx.server, *client);
  } else if (args.size() == 2 && equals_ignore_case(args[0], "TYPE")) {
    if (!is_client_type(args[1]))
      return ctx.reply.error(fmt::format("ERR Unknown client type '{}'", args[1]));
    for (const auto& [client_id, client] : ctx.server.connections())
      if (is_of_type(*client, args[1]))
        lines += format_client(ctx.server, *client);
  } else if (args.size() > 1 && equals_ignore_case(args[0], "ID")) {
    for (const auto arg : args.subspan(1)) {
      const auto client_id = store::parse_integer(arg);
      if (!client_id || *client_id < 1)
        return ctx.reply.error("ERR Invalid client ID");
      const auto found = ctx.server.connections().find(static_cast<std::uint64_t>(*client_id));
      if (found != ctx.server.connections().end())
        lines += format_client(ctx.server, *found->second);
    }
  } else {
    return ctx.reply.error("ERR syntax error");
  }
  ctx.reply.verbatim(lines);
}

// ---- KILL

/// Selects the clients that satisfy all conditions.
struct kill_filter {
  std::vector<std::function<bool(const connection&)>> conditions;
  bool skip_me = true;
};

/// Adds `option value` to the filter. If it is invalid, replies with an error and returns false.
bool parse_condition(local_context& ctx, std::string_view option, std::string_view value,
                     kill_filter& filter) {
  const auto fail = [&](std::string_view reason) {
    ctx.reply.error(reason);
    return false;
  };
  if (equals_ignore_case(option, "ID")) {
    const auto client_id = store::parse_integer(value);
    if (!client_id || *client_id < 1)
      return fail("ERR client-id should be greater than 0");
    filter.conditions.push_back([wanted = *client_id](auto& candidate) {
      return candidate.id() == static_cast<std::uint64_t>(wanted);
    });
  } else if (equals_ignore_case(option, "ADDR")) {
    filter.conditions.push_back([value](auto& candidate) { return candidate.address() == value; });
  } else if (equals_ignore_case(option, "LADDR")) {
    filter.conditions.push_back([value](auto& candidate) { return candidate.local_address() == value; });
  } else if (equals_ignore_case(option, "TYPE")) {
    if (!is_client_type(value))
      return fail(fmt::format("ERR Unknown client type '{}'", value));
    filter.conditions.push_back([value](auto& candidate) { return is_of_type(candidate, value); });
  } else if (equals_ignore_case(option, "USER")) {
    if (value != "default")
      return fail(fmt::format("ERR No such user '{}'", value));
  } else if (equals_ignore_case(option, "SKIPME") &&
             (equals_ignore_case(value, "yes") || equals_ignore_case(value, "no"))) {
    filter.skip_me = equals_ignore_case(value, "yes");
  } else {
    return fail("ERR syntax error");
  }
  return true;
}

int kill(local_context& ctx, const kill_filter& filter) {
  int killed = 0;
  for (const auto& [client_id, client] : ctx.server.connections()) {
    const auto is_satisfied = [&candidate = *client](auto& condition) { return condition(candidate); };
    if (client->is_finished() ||
        !std::all_of(filter.conditions.begin(), filter.conditions.end(), is_satisfied))
      continue;
    if (client != &ctx.client) {
      client->close();
    } else if (filter.skip_me) {
      continue;
    } else {
      client->close_after_reply();
    }
    ++killed;
  }
  return killed;
}

void kill(local_context& ctx) {
  const auto args = ctx.args.subspan(2);
  kill_filter filter;
  if (args.size() == 1) { // the syntax before Redis 2.8
    filter.skip_me = false;
    if (!parse_condition(ctx, "ADDR", args[0], filter))
      return;
    return kill(ctx, filter) > 0 ? ctx.reply.ok() : ctx.reply.error("ERR No such client");
  }
  if (args.size() % 2 != 0)
    return ctx.reply.error("ERR syntax error");
  for (std::size_t n = 0; n < args.size(); n += 2)
    if (!parse_condition(ctx, args[n], args[n + 1], filter))
      return;
  ctx.reply.integer(kill(ctx, filter));
}

// ---- other subcommands

void reply(local_context& ctx) {
  auto& session = ctx.client.session();
  const auto mode = ctx.args[2];
  if (equals_ignore_case(mode, "ON")) {
    session.reply_off = false;
    ctx.client.cancel_skip();
    ctx.reply.ok();
  } else if (equals_ignore_case(mode, "OFF")) {
    session.reply_off = true;
  } else if (equals_ignore_case(mode, "SKIP")) {
    if (!session.reply_off)
      ctx.client.skip_next_reply();
  } else {
    ctx.reply.error("ERR syntax error");
  }
}

void pause(local_context& ctx) {
  const bool writes_only = ctx.args.size() == 4 && equals_ignore_case(ctx.args[3], "WRITE");
  if (ctx.args.size() > 4 ||
      (ctx.args.size() == 4 && !writes_only && !equals_ignore_case(ctx.args[3], "ALL")))
    return ctx.reply.error("ERR CLIENT PAUSE mode must be WRITE or ALL");
  const auto ms = store::parse_integer(ctx.args[2]);
  constexpr std::int64_t max_ms = std::int64_t{1} << 50; // keeps the deadline from overflowing
  if (!ms || *ms > max_ms)
    return ctx.reply.error("ERR timeout is not an integer or out of range");
  if (*ms < 0)
    return ctx.reply.error("ERR timeout is negative");
  ctx.server.pause(ctx.server.now() + std::chrono::milliseconds(*ms), writes_only);
  ctx.reply.ok();
}

void unpause(local_context& ctx) {
  ctx.server.unpause();
  ctx.reply.ok();
}

void no_evict(local_context& ctx) {
  const bool is_on = equals_ignore_case(ctx.args[2], "ON");
  if (!is_on && !equals_ignore_case(ctx.args[2], "OFF"))
    return ctx.reply.error("ERR syntax error");
  ctx.client.session().no_evict = is_on;
  ctx.reply.ok();
}

void unblock(local_context& ctx) {
  const bool is_error = ctx.args.size() == 4 && equals_ignore_case(ctx.args[3], "ERROR");
  if (ctx.args.size() > 4 ||
      (ctx.args.size() == 4 && !is_error && !equals_ignore_case(ctx.args[3], "TIMEOUT")))
    return ctx.reply.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  const auto client_id = store::parse_integer(ctx.args[2]);
  if (!client_id)
    return ctx.reply.error("ERR value is not an integer or out of range");
  const auto found = ctx.server.connections().find(static_cast<std::uint64_t>(*client_id));
  const bool is_blocked = found != ctx.server.connections().end() && found->second->is_blocked();
  if (is_blocked)
    found->second->unblock(is_error ? "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"
                                    : block_timeout_reply);
  ctx.reply.integer(is_blocked);
}

using enum store::command_flag;
using store::no_keys;

constexpr store::command_info table[] = {
    {"CLIENT GETNAME", 2, get_name, noscript | loading | stale, no_keys, "connection", "",
     "Returns the name of the connection."},
    {"CLIENT ID", 2, id, noscript | loading | stale, no_keys, "connection", "",
     "Returns the id of the connection."},
    {"CLIENT INFO", 2, info, noscript | loading | stale, no_keys, "connection", "",
     "Returns information about the connection."},
    {"CLIENT KILL", -3, kill, admin | noscript | loading | stale, no_keys, "connection",
     "ip:port | option value [option value ...]", "Closes connections."},
    {"CLIENT LIST", -2, list, admin | noscript | loading | stale, no_keys, "connection",
     "[TYPE type | ID client-id [client-id ...]]", "Lists open connections."},
    {"CLIENT NO-EVICT", 3, no_evict, admin | noscript | loading | stale, no_keys, "connection", "ON | OFF",
     "Exempts the connection from client eviction."},
    {"CLIENT PAUSE", -3, pause, admin | noscript | loading | stale, no_keys, "connection",
     "timeout [WRITE | ALL]", "Suspends all data commands, or only writes, for the given milliseconds."},
    {"CLIENT REPLY", 3, reply, noscript | loading | stale, no_keys, "connection", "ON | OFF | SKIP",
     "Turns replies on or off."},
    {"CLIENT SETINFO", 4, set_info, noscript | loading | stale, no_keys, "connection",
     "LIB-NAME libname | LIB-VER libver", "Sets the client library name or version."},
    {"CLIENT SETNAME", 3, set_name, noscript | loading | stale, no_keys, "connection", "connection-name",
     "Sets the name of the connection."},
    {"CLIENT UNBLOCK", -3, unblock, admin | noscript | loading | stale, no_keys, "connection",
     "client-id [TIMEOUT | ERROR]", "Unblocks a client that is in a blocking command."},
    {"CLIENT UNPAUSE", 2, unpause, admin | noscript | loading | stale, no_keys, "connection", "",
     "Resumes paused clients."},
};

} // namespace
} // namespace client_handlers

std::span<const store::command_info> client_commands() { return client_handlers::table; }

} // namespace troupe::redis
