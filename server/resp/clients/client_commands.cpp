// The CLIENT subcommands that concern the caller's connection.

#include "server/resp/clients/client_operations.hpp"
#include "server/resp/connection/connection.hpp"
#include "server/resp/text.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

namespace troupe::resp {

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
  const auto& session = client.session();
  const std::pair<bool, char> all[] = {
      {server.monitors().contains(client), 'O'},
      {!client.subscriptions().is_empty(), 'P'},
      {client.transaction().is_open(), 'x'},
      {client.requests().is_blocked() || client.dispatcher().is_paused(), 'b'},
      {session.tracking.is_on(), 't'},
      {session.tracking.is_redirect_broken, 'R'},
      {session.tracking.mode == tracking_mode::broadcast, 'B'},
      {client.is_finished(), 'c'},
      {session.is_readonly, 'r'},
      {session.no_evict, 'e'},
      {session.no_touch, 'T'},
  };
  std::string result;
  for (const auto& [is_set, letter] : all)
    if (is_set)
      result += letter;
  return result.empty() ? "N" : result;
}

/// Clients parse the fields that have no meaning here, such as `fd` and `rbs`, so these have fixed values.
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
      "id={} addr={} laddr={} fd=-1 name={} age={} idle={} flags={} db={} sub={} psub={} ssub={} multi={} "
      "watch={} qbuf={} qbuf-free=0 argv-mem=0 multi-mem={} rbs=0 rbp=0 obl=0 oll={} omem={} tot-mem={} "
      "events={} cmd={} user={} redir={} resp={} lib-name={} lib-ver={} tot-net-in={} tot-net-out={} "
      "tot-cmds={}\n",
      client.id(), client.address(), client.local_address(), client.session().name,
      seconds(client.usage().connected_at), seconds(client.usage().last_used_at), flags(server, client),
      client.session().database, subscription_count(subscription_kind::channel),
      subscription_count(subscription_kind::pattern), subscription_count(subscription_kind::shard_channel),
      queued, txn.watched_count(), client.buffered_input_bytes(), txn.bytes(),
      client.output().replies().size(), client.output().bytes(), client.memory_usage(),
      client.output().has_output() ? "rw" : "r",
      client.usage().last_command == nullptr ? "NULL"
                                             : store::display_name(client.usage().last_command->info()),
      client.access().login().user().name, client.session().tracking.reported_redirect(),
      static_cast<int>(client.session().protocol), client.session().library, client.session().library_version,
      client.usage().input_bytes, client.usage().output_bytes, client.usage().commands);
}

void info(local_context& ctx) { ctx.reply.verbatim(format_client(ctx.server, ctx.client)); }

// ---- other subcommands

void reply(local_context& ctx) {
  auto& session = ctx.client.session();
  const auto mode = ctx.args[2];
  if (equals_ignore_case(mode, "ON")) {
    session.reply_off = false;
    ctx.client.output().cancel_skip();
    ctx.reply.ok();
  } else if (equals_ignore_case(mode, "OFF")) {
    session.reply_off = true;
  } else if (equals_ignore_case(mode, "SKIP")) {
    if (!session.reply_off)
      ctx.client.output().skip_next_reply();
  } else {
    ctx.reply.error("ERR syntax error");
  }
}

template <bool session::*flag>
void set_flag(local_context& ctx) {
  const bool is_on = equals_ignore_case(ctx.args[2], "ON");
  if (!is_on && !equals_ignore_case(ctx.args[2], "OFF"))
    return ctx.reply.error("ERR syntax error");
  ctx.client.session().*flag = is_on;
  ctx.reply.ok();
}

/// The only capability is to follow redirections to the primary, and no node sends any.
void capa(local_context& ctx) { ctx.reply.ok(); }

using enum store::command_flag;
using store::no_keys;

constexpr auto client_flags = noscript | loading | stale | keeps_caching;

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
};

} // namespace
} // namespace client_handlers

std::string describe_client(const server_state& server, const connection& client) {
  return client_handlers::format_client(server, client);
}

std::span<const store::command_info> client_commands() { return client_handlers::table; }

} // namespace troupe::resp
