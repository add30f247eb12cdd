// The CLIENT subcommands, except those for client-side caching.

#include "server/resp/commands/client_operations.hpp"
#include "server/resp/text.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace client_handlers {
namespace {

// ---- the caller's connection

void id(local_context& ctx) { ctx.reply.integer(static_cast<std::int64_t>(ctx.client.id())); }

void get_name(local_context& ctx) {
  if (ctx.client.session.name.empty())
    return ctx.reply.null();
  ctx.reply.bulk(ctx.client.session.name);
}

void set_name(local_context& ctx) {
  if (!is_valid_name(ctx.args[2]))
    return ctx.reply.error(invalid_name_error);
  ctx.client.session.name = ctx.args[2];
  ctx.reply.ok();
}

void set_info(local_context& ctx) {
  auto& session = ctx.client.session;
  const bool is_library = equals_ignore_case(ctx.args[2], "LIB-NAME");
  if (!is_library && !equals_ignore_case(ctx.args[2], "LIB-VER"))
    return ctx.reply.error(fmt::format("ERR Unrecognized option '{}'", ctx.args[2]));
  if (!is_valid_name(ctx.args[3]))
    return ctx.reply.error(
        fmt::format("ERR {} cannot contain spaces, newlines or special characters.", ctx.args[2]));
  (is_library ? session.library : session.library_version) = ctx.args[3];
  ctx.reply.ok();
}

void info(local_context& ctx) { ctx.reply.verbatim(describe_client(ctx.client, ctx.server.now())); }

void reply(local_context& ctx) {
  auto& session = ctx.client.session;
  const auto mode = ctx.args[2];
  if (equals_ignore_case(mode, "ON")) {
    session.reply_off = false;
    ctx.client.output.skipped = client_output::skip::none;
    ctx.reply.ok();
  } else if (equals_ignore_case(mode, "OFF")) {
    session.reply_off = true;
  } else if (equals_ignore_case(mode, "SKIP")) {
    if (!session.reply_off)
      ctx.client.output.skipped = client_output::skip::next;
  } else {
    ctx.reply.error("ERR syntax error");
  }
}

template <bool session::*flag>
void set_flag(local_context& ctx) {
  const bool is_on = equals_ignore_case(ctx.args[2], "ON");
  if (!is_on && !equals_ignore_case(ctx.args[2], "OFF"))
    return ctx.reply.error("ERR syntax error");
  ctx.client.session.*flag = is_on;
  ctx.reply.ok();
}

/// The only capability is to follow redirections to the primary, and no node sends any.
void capa(local_context& ctx) { ctx.reply.ok(); }

// ---- filters

std::optional<cluster::client_type> parse_type(std::string_view name) {
  if (equals_ignore_case(name, "normal"))
    return cluster::client_type::normal;
  if (equals_ignore_case(name, "pubsub"))
    return cluster::client_type::pubsub;
  for (const auto* known : {"master", "primary", "replica", "slave"})
    if (equals_ignore_case(name, known))
      return cluster::client_type::replication;
  return std::nullopt;
}

/// Adds `option value` to the filter. Returns an error, or an empty string.
std::string parse_condition(local_context& ctx, std::string_view option, std::string_view value,
                            cluster::client_filter& filter) {
  const auto number = store::parse_integer(value);
  if (equals_ignore_case(option, "ID")) {
    if (!number || *number < 1)
      return "ERR client-id should be greater than 0";
    filter.ids = {static_cast<client_id>(*number)};
  } else if (equals_ignore_case(option, "MAXAGE")) {
    if (!number || *number < 1)
      return number ? "ERR maxage should be greater than 0" : "ERR maxage is not an integer or out of range";
    filter.min_age_s = *number;
  } else if (equals_ignore_case(option, "ADDR")) {
    filter.address = value;
  } else if (equals_ignore_case(option, "LADDR")) {
    filter.local_address = value;
  } else if (equals_ignore_case(option, "TYPE")) {
    if (filter.type = parse_type(value); !filter.type)
      return fmt::format("ERR Unknown client type '{}'", value);
  } else if (equals_ignore_case(option, "USER")) {
    if (!ctx.server.node().users().table()->find(value))
      return fmt::format("ERR No such user '{}'", value);
    filter.user = value;
  } else if (equals_ignore_case(option, "SKIPME") &&
             (equals_ignore_case(value, "yes") || equals_ignore_case(value, "no"))) {
    filter.skipped_id = equals_ignore_case(value, "yes") ? ctx.client.id() : 0;
  } else {
    return "ERR syntax error";
  }
  return {};
}

std::string parse_conditions(local_context& ctx, arg_span args, cluster::client_filter& filter) {
  for (; args.size() >= 2; args = args.subspan(2))
    if (auto error = parse_condition(ctx, args[0], args[1], filter); !error.empty())
      return error;
  return args.empty() ? "" : "ERR syntax error";
}

std::string parse_ids(arg_span args, cluster::client_filter& filter) {
  for (const auto arg : args) {
    const auto id = store::parse_integer(arg);
    if (!id)
      return "ERR Invalid client ID";
    filter.ids.push_back(static_cast<client_id>(*id));
  }
  return {};
}

// ---- replies

void reply_count(store::reply& out, const cluster::client_result& result) {
  out.integer(static_cast<std::int64_t>(result.count));
}

void reply_ok_if_found(store::reply& out, const cluster::client_result& result) {
  return result.count > 0 ? out.ok() : out.error("ERR No such client");
}

/// Sorted by id, so that all nodes give the same list, in about the order of connection.
void reply_lines(store::reply& out, const cluster::client_result& result) {
  if (result.lines.size() < result.count)
    return out.error("ERR The client list of one node exceeds 32 MB: use a filter");
  std::vector<std::pair<client_id, std::string_view>> sorted;
  for (const auto& line : result.lines)
    sorted.emplace_back(line.id, line.text);
  std::ranges::sort(sorted);
  std::string text;
  for (const auto& [id, line] : sorted)
    text += line;
  out.verbatim(text);
}

// ---- the clients of all nodes

void list(local_context& ctx) {
  const auto args = ctx.args.subspan(2);
  cluster::list_clients request;
  const auto error = args.size() > 1 && equals_ignore_case(args[0], "ID")
                         ? parse_ids(args.subspan(1), request.filter)
                         : parse_conditions(ctx, args, request.filter);
  if (!error.empty())
    return ctx.reply.error(error);
  run_on_all_nodes(ctx, std::move(request), reply_lines);
}

void kill(local_context& ctx) {
  const auto args = ctx.args.subspan(2);
  if (args.size() == 1) // the syntax before Redis 2.8
    return run_on_all_nodes(ctx, cluster::kill_clients{{.address = std::string(args[0])}}, reply_ok_if_found);
  cluster::kill_clients request{{.skipped_id = ctx.client.id()}};
  if (const auto error = parse_conditions(ctx, args, request.filter); !error.empty())
    return ctx.reply.error(error);
  run_on_all_nodes(ctx, std::move(request), reply_count);
}

void unblock(local_context& ctx) {
  const bool is_error = ctx.args.size() == 4 && equals_ignore_case(ctx.args[3], "ERROR");
  if (ctx.args.size() > 4 ||
      (ctx.args.size() == 4 && !is_error && !equals_ignore_case(ctx.args[3], "TIMEOUT")))
    return ctx.reply.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
  const auto id = store::parse_integer(ctx.args[2]);
  if (!id)
    return ctx.reply.error("ERR value is not an integer or out of range");
  run_on_all_nodes(ctx, cluster::unblock_client{static_cast<client_id>(*id), is_error}, reply_count);
}

void pause(local_context& ctx) {
  const bool writes_only = ctx.args.size() == 4 && equals_ignore_case(ctx.args[3], "WRITE");
  if (ctx.args.size() > 4 ||
      (ctx.args.size() == 4 && !writes_only && !equals_ignore_case(ctx.args[3], "ALL")))
    return ctx.reply.error("ERR CLIENT PAUSE mode must be WRITE or ALL");
  const auto ms = store::parse_integer(ctx.args[2]);
  if (!ms || *ms > max_pause_ms)
    return ctx.reply.error("ERR timeout is not an integer or out of range");
  if (*ms < 0)
    return ctx.reply.error("ERR timeout is negative");
  confirm_on_all_nodes(ctx, cluster::pause_clients{*ms, writes_only});
}

void unpause(local_context& ctx) { confirm_on_all_nodes(ctx, cluster::unpause_clients{}); }

using enum store::command_flag;
using store::no_keys;

constexpr auto client_flags = noscript | loading | stale | keeps_caching;
constexpr auto control_flags = admin | client_flags | beyond_node;

constexpr store::command_info table[] = {
    {"CLIENT CAPA", -3, capa, client_flags, no_keys, "connection", "capability [capability ...]",
     "No-op: no node redirects clients."},
    {"CLIENT GETNAME", 2, get_name, client_flags, no_keys, "connection", "",
     "Returns the name of the connection."},
    {"CLIENT ID", 2, id, client_flags, no_keys, "connection", "", "Returns the id of the connection."},
    {"CLIENT INFO", 2, info, client_flags, no_keys, "connection", "",
     "Returns information about the connection."},
    {"CLIENT NO-EVICT", 3, set_flag<&session::no_evict>, admin | client_flags, no_keys, "connection",
     "ON | OFF", "Exempts the connection from client eviction."},
    {"CLIENT NO-TOUCH", 3, set_flag<&session::no_touch>, client_flags, no_keys, "connection", "ON | OFF",
     "No-op: access times are not kept."},
    {"CLIENT REPLY", 3, reply, client_flags, no_keys, "connection", "ON | OFF | SKIP",
     "Turns replies on or off."},
    {"CLIENT SETINFO", 4, set_info, client_flags, no_keys, "connection", "LIB-NAME libname | LIB-VER libver",
     "Sets the client library name or version."},
    {"CLIENT SETNAME", 3, set_name, client_flags, no_keys, "connection", "connection-name",
     "Sets the name of the connection."},
    {"CLIENT KILL", -3, kill, control_flags, no_keys, "connection",
     "ip:port | option value [option value ...]", "Closes connections."},
    {"CLIENT LIST", -2, list, admin | client_flags, no_keys, "connection",
     "[TYPE type | ID client-id [client-id ...]]", "Lists open connections."},
    {"CLIENT PAUSE", -3, pause, control_flags, no_keys, "connection", "timeout [WRITE | ALL]",
     "Suspends all data commands, or only writes, for the given milliseconds."},
    {"CLIENT UNBLOCK", -3, unblock, control_flags, no_keys, "connection", "client-id [TIMEOUT | ERROR]",
     "Unblocks a client that is in a blocking command."},
    {"CLIENT UNPAUSE", 2, unpause, control_flags | allow_paused, no_keys, "connection", "",
     "Resumes paused clients."},
};

} // namespace
} // namespace client_handlers

std::span<const store::command_info> client_commands() { return client_handlers::table; }

} // namespace troupe::resp
