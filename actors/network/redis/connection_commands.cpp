// Connection commands: PING, AUTH, HELLO, SELECT and others.

#include "actors/network/redis/connection.hpp"
#include "actors/network/redis/text.hpp"
#include "actors/network/redis/version.hpp"
#include "store/numbers.hpp"

#include <fmt/format.h>

namespace troupe::redis {

namespace {

void ping(call& c) {
  if (c.arguments.size() > 2)
    return c.answer.error("ERR wrong number of arguments for 'ping' command");
  if (c.client.only_listens()) { // subscribers expect the format of a message
    c.answer.array(2);
    c.answer.text("pong");
    return c.answer.text(c.arguments.size() == 2 ? c.arguments[1] : "");
  }
  if (c.arguments.size() == 2)
    return c.answer.text(c.arguments[1]);
  c.answer.simple("PONG");
}

void echo(call& c) { c.answer.text(c.arguments[1]); }

void quit(call& c) {
  c.answer.ok();
  c.client.end();
}

void select(call& c) {
  const auto number = kv::parse_integer(c.arguments[1]);
  if (!number)
    return c.answer.error("ERR value is not an integer or out of range");
  if (*number < INT32_MIN || *number > INT32_MAX)
    return c.answer.error("ERR value is out of range, value must between -2147483648 and 2147483647");
  const auto database = parse_database(c.arguments[1]);
  if (!database)
    return c.answer.error("ERR DB index is out of range");
  c.client.session().database = *database;
  c.answer.ok();
}

// ---- authentication

/// Runs in constant time to prevent timing attacks on the password.
bool is_equal(std::string_view a, std::string_view b) {
  unsigned difference = a.size() == b.size() ? 0 : 1;
  for (std::size_t n = 0; n < a.size(); ++n)
    difference |=
        static_cast<unsigned char>(a[n]) ^ static_cast<unsigned char>(b.empty() ? 1 : b[n % b.size()]);
  return difference == 0;
}

/// The only user is `default`. If no password is configured, any password is accepted, as in Redis.
bool let_in(call& c, std::string_view user, std::string_view password) {
  const auto& expected = c.server.settings().password;
  if (user != "default" || (!expected.empty() && !is_equal(password, expected))) {
    c.answer.error("WRONGPASS invalid username-password pair or user is disabled.");
    return false;
  }
  c.client.session().is_known = true;
  return true;
}

void auth(call& c) {
  if (c.arguments.size() > 3)
    return c.answer.error("ERR syntax error");
  if (c.arguments.size() == 2 && c.server.settings().password.empty())
    return c.answer.error("ERR AUTH <password> called without any password configured for the default user. "
                          "Are you sure your configuration is correct?");
  if (let_in(c, c.arguments.size() == 3 ? c.arguments[1] : "default", c.arguments.back()))
    c.answer.ok();
}

void add_greeting(call& c) {
  constexpr std::size_t fields = 7;
  c.answer.map(fields);
  c.answer.text("server");
  c.answer.text("redis");
  c.answer.text("version");
  c.answer.text(redis_version);
  c.answer.text("proto");
  c.answer.integer(static_cast<int>(c.client.session().protocol));
  c.answer.text("id");
  c.answer.integer(static_cast<std::int64_t>(c.client.number()));
  c.answer.text("mode");
  c.answer.text("standalone");
  c.answer.text("role");
  c.answer.text("master");
  c.answer.text("modules");
  c.answer.array(0);
}

/// `HELLO [2 | 3 [AUTH user password] [SETNAME name]]`. The name and protocol change only on success.
void hello(call& c) {
  const auto words = c.arguments;
  auto& session = c.client.session();
  auto protocol = session.protocol;
  if (words.size() > 1) {
    const auto version = kv::parse_integer(words[1]);
    if (!version)
      return c.answer.error("ERR Protocol version is not an integer or out of range");
    if (*version != 2 && *version != 3)
      return c.answer.error("NOPROTO unsupported protocol version");
    protocol = static_cast<redis::protocol>(*version);
  }
  std::optional<std::string_view> name;
  bool has_said_password = false;
  for (std::size_t n = 2; n < words.size();) {
    const auto left = words.size() - n - 1;
    if (is_same(words[n], "AUTH") && left >= 2) {
      if (!let_in(c, words[n + 1], words[n + 2]))
        return;
      has_said_password = true;
      n += 3;
    } else if (is_same(words[n], "SETNAME") && left >= 1) {
      name = words[n + 1];
      if (!is_name(*name))
        return c.answer.error(bad_name);
      n += 2;
    } else {
      return c.answer.error(fmt::format("ERR Syntax error in HELLO option '{}'", words[n]));
    }
  }
  if (!session.is_known && !has_said_password)
    return c.answer.error("NOAUTH HELLO must be called with the client already authenticated, otherwise the "
                          "HELLO AUTH <user> <pass> option can be used to authenticate the client and "
                          "select the RESP protocol version at the same time");
  if (name)
    session.name = *name;
  session.protocol = protocol;
  add_greeting(c);
}

void reset(call& c) {
  c.client.transaction().close();
  c.server.remove_monitor(c.client);
  c.server.channels().unsubscribe(c.client);
  auto& session = c.client.session();
  const bool is_certified = session.is_certified;
  session = {};
  session.is_certified = is_certified;
  session.is_known = is_certified || c.server.settings().password.empty();
  c.answer.simple("RESET");
}

constexpr auto about_connection = kv::access::connection;

constexpr own_command table[] = {
    {.info = {"AUTH",
              -2,
              about_connection,
              {},
              "connection",
              "[username] password",
              "Authenticates the connection."},
     .run = auth,
     .needs_password = false,
     .is_secret = true},
    {{"ECHO", 2, about_connection, {}, "connection", "message", "Returns the given string."}, echo},
    {.info = {"HELLO",
              -1,
              about_connection,
              {},
              "connection",
              "[protover [AUTH username password] [SETNAME clientname]]",
              "Selects the protocol version and returns server information."},
     .run = hello,
     .needs_password = false,
     .is_secret = true},
    {.info = {"PING", -1, about_connection, {}, "connection", "[message]", "Returns PONG, or the message."},
     .run = ping,
     .is_for_subscribers = true},
    {.info = {"QUIT", -1, about_connection, {}, "connection", "", "Closes the connection."},
     .run = quit,
     .in_multi = in_multi::at_once,
     .needs_password = false,
     .is_for_subscribers = true},
    {.info = {"RESET", 1, about_connection, {}, "connection", "", "Resets the connection."},
     .run = reset,
     .in_multi = in_multi::at_once,
     .needs_password = false,
     .is_for_subscribers = true},
    {.info = {"SELECT", 2, about_connection, {}, "connection", "index", "Changes the selected database."},
     .run = select,
     .selects = true},
};

} // namespace

std::optional<int> parse_database(std::string_view number) {
  const auto n = kv::parse_integer(number);
  if (!n || *n < 0 || *n >= static_cast<std::int64_t>(databases))
    return std::nullopt;
  return static_cast<int>(*n);
}

std::span<const own_command> connection_commands() { return table; }

} // namespace troupe::redis
