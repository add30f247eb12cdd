// Connection commands: PING, AUTH, HELLO, SELECT and others.

#include "server/resp/commands/reply_fields.hpp"
#include "server/resp/dispatch/client_access.hpp"
#include "server/resp/text.hpp"
#include "server/store/text/numbers.hpp"

#include <fmt/format.h>

namespace troupe::resp {

namespace connection_handlers {
namespace {

void ping(local_context& ctx) {
  if (ctx.args.size() > 2)
    return ctx.reply.error("ERR wrong number of arguments for 'ping' command");
  if (ctx.client.is_subscriber_mode()) { // subscribers expect the format of a message
    ctx.reply.array(2);
    ctx.reply.bulk("pong");
    return ctx.reply.bulk(ctx.args.size() == 2 ? ctx.args[1] : "");
  }
  if (ctx.args.size() == 2)
    return ctx.reply.bulk(ctx.args[1]);
  ctx.reply.simple("PONG");
}

void echo(local_context& ctx) { ctx.reply.bulk(ctx.args[1]); }

void quit(local_context& ctx) {
  ctx.reply.ok();
  ctx.client.close_after_reply();
}

void select(local_context& ctx) {
  const auto index = store::parse_integer(ctx.args[1]);
  if (!index)
    return ctx.reply.error("ERR value is not an integer or out of range");
  if (*index < INT32_MIN || *index > INT32_MAX)
    return ctx.reply.error("ERR value is out of range, value must between -2147483648 and 2147483647");
  const auto database = parse_database(ctx.args[1]);
  if (!database)
    return ctx.reply.error("ERR DB index is out of range");
  ctx.client.session.database = *database;
  ctx.reply.ok();
}

// ---- authentication

void auth(local_context& ctx) {
  if (ctx.args.size() > 3)
    return ctx.reply.error("ERR syntax error");
  if (ctx.args.size() == 2 && ctx.server.node().users().table()->default_user()->has_nopass)
    return ctx.reply.error("ERR AUTH <password> called without any password configured for the default user. "
                           "Are you sure your configuration is correct?");
  if (authenticate(ctx, ctx.args.size() == 3 ? ctx.args[1] : "default", ctx.args.back()))
    ctx.reply.ok();
}

void add_hello_reply(local_context& ctx) {
  const auto& config = ctx.server.settings();
  const bool has_role = config.service == service::data;
  ctx.reply.map(has_role ? 7 : 6);
  add_field(ctx.reply, "server", "redis");
  add_field(ctx.reply, "version", redis_version);
  add_field(ctx.reply, "proto", static_cast<int>(ctx.client.session.protocol));
  add_field(ctx.reply, "id", ctx.client.id());
  add_field(ctx.reply, "mode", server_mode(config.service, config.topology));
  if (has_role)
    add_field(ctx.reply, "role", ctx.view_topology().is_primary() ? "master" : "replica");
  ctx.reply.bulk("modules");
  ctx.reply.array(0);
}

/// `HELLO [2 | 3 [AUTH user password] [SETNAME name]]`. The name and protocol change only on success.
void hello(local_context& ctx) {
  const auto args = ctx.args;
  auto& session = ctx.client.session;
  auto protocol = session.protocol;
  if (args.size() > 1) {
    const auto version = store::parse_integer(args[1]);
    if (!version)
      return ctx.reply.error("ERR Protocol version is not an integer or out of range");
    if (*version != 2 && *version != 3)
      return ctx.reply.error("NOPROTO unsupported protocol version");
    protocol = static_cast<resp::protocol>(*version);
  }
  std::optional<std::string_view> name;
  arg_span credentials;
  for (std::size_t n = 2; n < args.size();) {
    const auto left = args.size() - n - 1;
    if (equals_ignore_case(args[n], "AUTH") && left >= 2) {
      credentials = args.subspan(n + 1, 2);
      n += 3;
    } else if (equals_ignore_case(args[n], "SETNAME") && left >= 1) {
      name = args[n + 1];
      if (!is_valid_name(*name))
        return ctx.reply.error(invalid_name_error);
      n += 2;
    } else {
      return ctx.reply.error(fmt::format("ERR Syntax error in HELLO option '{}'", args[n]));
    }
  }
  if (!credentials.empty() && !authenticate(ctx, credentials[0], credentials[1]))
    return;
  if (!ctx.client.login.is_authenticated())
    return ctx.reply.error("NOAUTH HELLO must be called with the client already authenticated, otherwise the "
                           "HELLO AUTH <user> <pass> option can be used to authenticate the client and "
                           "select the RESP protocol version at the same time");
  if (name)
    session.name = *name;
  session.protocol = protocol;
  add_hello_reply(ctx);
}

/// Any word that the syntax does not explain may be a misplaced password.
bool is_hello_secret(arg_span args, std::size_t position) {
  const auto is_word = [&](std::size_t at, std::string_view word) {
    return equals_ignore_case(args[at], word);
  };
  if (position == 1)
    return args[1].size() > 1 && !is_word(1, "AUTH");
  if (is_word(position - 1, "AUTH") || is_word(position - 2, "AUTH"))
    return true;
  return !is_word(position, "AUTH") && !is_word(position, "SETNAME") && !is_word(position - 1, "SETNAME");
}

void reset(local_context& ctx) {
  ctx.client.transaction.close();
  ctx.server.monitors().remove(ctx.client);
  ctx.server.tracking().disable(ctx.client);
  ctx.server.unsubscribe_all(ctx.client);
  session fresh;
  fresh.library = std::move(ctx.client.session.library); // the library has not changed
  fresh.library_version = std::move(ctx.client.session.library_version);
  ctx.client.session = std::move(fresh);
  reset_login(ctx.client);
  ctx.reply.simple("RESET");
}

using enum store::command_flag;
using store::no_keys;

constexpr store::command_info table[] = {
    {"AUTH", -2, auth, noscript | loading | stale | fast | no_auth | allow_busy | sensitive | uses_users,
     no_keys, "connection", "[username] password", "Authenticates the connection."},
    {"ECHO", 2, echo, loading | stale | fast, no_keys, "connection", "message", "Returns the given string."},
    {"HELLO", -1, hello, noscript | loading | stale | fast | no_auth | allow_busy | sensitive, no_keys,
     "connection", "[protover [AUTH username password] [SETNAME clientname]]",
     "Selects the protocol version and returns server information.", store::uses_users_with{"AUTH"},
     is_hello_secret},
    {"PING", -1, ping, fast | allow_subscriber, no_keys, "connection", "[message]",
     "Returns PONG, or the message."},
    {"QUIT", -1, quit,
     noscript | loading | stale | fast | no_auth | allow_busy | not_queued | allow_subscriber, no_keys,
     "connection", "", "Closes the connection."},
    {"RESET", 1, reset,
     noscript | loading | stale | fast | no_auth | allow_busy | not_queued | allow_subscriber, no_keys,
     "connection", "", "Resets the connection."},
    {"SELECT", 2, select, loading | stale | fast | selects_database, no_keys, "connection", "index",
     "Changes the selected database."},
};

} // namespace
} // namespace connection_handlers

std::span<const store::command_info> connection_commands() { return connection_handlers::table; }

} // namespace troupe::resp
