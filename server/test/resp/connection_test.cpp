#include "server/resp/limits.hpp"
#include "server/test/resp/redis_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::connection_test {

TEST_SUITE_BEGIN("redis: connection");

TEST_CASE_FIXTURE(redis_fixture, "store commands are submitted and their replies are returned") {
  CHECK(send("set a 1\r\n*2\r\n$3\r\nGet\r\n$1\r\na\r\n") == "");
  CHECK(submitted() == "set a 1\nGet a\n");
  CHECK(reply("+OK\r\n") == "+OK\r\n");
  CHECK(reply("_\r\n") == "$-1\r\n");
}

TEST_CASE_FIXTURE(redis_fixture, "replies are sent in command order, regardless of completion order") {
  CHECK(send("GET a\r\nGET b\r\nPING\r\nGET c\r\n") == "");
  CHECK(reply_nth(2, ":3\r\n") == "");
  CHECK(reply_nth(1, ":2\r\n") == "");
  CHECK(reply("+first\r\n") == "+first\r\n:2\r\n+PONG\r\n:3\r\n");
}

TEST_CASE_FIXTURE(redis_fixture, "SELECT and HELLO affect only later commands in a pipeline") {
  CHECK(send("GET a\r\nSELECT 3\r\nGET b\r\nHELLO 3\r\nGET c\r\n") == "");
  CHECK(submitted() == "GET a\ndb3 GET b\ndb3 GET c\n");
  CHECK(reply("_\r\n") == "$-1\r\n+OK\r\n");
  CHECK(reply("_\r\n").starts_with("$-1\r\n%7\r\n"));
  CHECK(reply("_\r\n") == "_\r\n");
}

TEST_CASE_FIXTURE(redis_fixture, "a command that reads the node's status gets a fresh one each time") {
  for (const std::uint64_t keys : {1U, 2U}) {
    stats.keyspace[0].keys = keys;
    resp::receive(server, client, "INFO keyspace\r\nPING\r\n");
    CHECK_FALSE(client.output.has_output());
    const auto output = read(client);
    CHECK(output.find("db0:keys=" + std::to_string(keys)) != std::string::npos);
    CHECK(output.ends_with("+PONG\r\n"));
  }
}

TEST_CASE_FIXTURE(redis_fixture, "QUIT completes earlier commands and ignores later ones") {
  CHECK(send("GET a\r\nQUIT\r\nSET a 1\r\n") == "");
  CHECK(submitted() == "GET a\n");
  CHECK_FALSE(client.is_finished());
  CHECK(reply(":1\r\n") == ":1\r\n+OK\r\n");
  CHECK(client.is_finished());
}

TEST_CASE_FIXTURE(redis_fixture, "a protocol error follows the earlier replies and closes the connection") {
  CHECK(send("GET a\r\n*x\r\nPING\r\n") == "");
  CHECK_FALSE(client.wants_input());
  CHECK(reply(":1\r\n") == ":1\r\n-ERR Protocol error: invalid multibulk length\r\n");
  CHECK(client.is_finished());
}

TEST_CASE_FIXTURE(redis_fixture, "a half-closed client still gets its replies") {
  CHECK(send("GET a\r\n") == "");
  server.clients().end_input(client);
  CHECK_FALSE(client.is_finished());
  CHECK(reply(":1\r\n") == ":1\r\n");
  CHECK(client.is_finished());
}

TEST_CASE_FIXTURE(redis_fixture, "an HTTP request closes the connection without executing its body") {
  CHECK(send("POST / HTTP/1.1\r\nHost: localhost:6379\r\n\r\nSET a 1\r\n") == "");
  CHECK(client.is_finished());
  CHECK(submitted() == "");
}

TEST_CASE_FIXTURE(redis_fixture, "CLIENT REPLY also suppresses asynchronous replies") {
  CHECK(send("CLIENT REPLY SKIP\r\nGET a\r\nGET b\r\n") == "");
  CHECK(reply(":1\r\n") == "");
  CHECK(reply(":2\r\n") == ":2\r\n");
  CHECK(send("CLIENT REPLY OFF\r\nGET a\r\nFOO\r\nPING\r\n") == "");
  CHECK(reply(":1\r\n") == "");
  CHECK(send("CLIENT REPLY ON\r\nPING\r\n") == "+OK\r\n+PONG\r\n");
}

TEST_CASE_FIXTURE(redis_fixture, "RESET restores the connection's defaults") {
  send("HELLO 3\r\nSELECT 2\r\nCLIENT SETNAME me\r\nMULTI\r\nMONITOR\r\n");
  CHECK(send("RESET\r\n") == "+RESET\r\n");
  CHECK(send("CLIENT GETNAME\r\nEXEC\r\nGET a\r\n") == "$-1\r\n-ERR EXEC without MULTI\r\n");
  CHECK(submitted() == "GET a\n");
}

// ---- backpressure and limits

namespace {

/// Lowers the connection's reply size estimate. Returns the next ticket.
std::uint64_t warm_up_with_small_replies(redis_fixture& fixture) {
  constexpr std::uint64_t count = 100;
  for (std::uint64_t n = 0; n < count; ++n) {
    fixture.send("GET a\r\n");
    fixture.reply(":1\r\n");
  }
  return count + 1;
}

} // namespace

TEST_CASE_FIXTURE(redis_fixture, "large replies reduce the number of requests in flight") {
  std::string pipeline;
  for (int n = 0; n < 500; ++n)
    pipeline += "GET a\r\n";
  send(pipeline);
  CHECK(pending_count() == 16); // limited by the initial estimate
  const auto large_reply = "$524288\r\n" + std::string(524'288, 'x') + "\r\n";
  while (pending_count() > 8)
    reply(large_reply);
  reply(large_reply);
  CHECK(pending_count() == 8);
  for (int n = 0; n < 50; ++n)
    reply(":1\r\n");
  CHECK(pending_count() > 200);
}

TEST_CASE_FIXTURE(redis_fixture, "input is paused while too many commands are pending") {
  warm_up_with_small_replies(*this);
  std::string pipeline;
  for (std::size_t n = 0; n < resp::max_pending_commands + 2; ++n)
    pipeline += "GET a\r\n";
  send(pipeline);
  CHECK(pending_count() == resp::max_pending_commands);
  CHECK_FALSE(client.wants_input());
  reply(":1\r\n");
  CHECK(pending_count() == resp::max_pending_commands);
  while (pending_count() > 1)
    reply(":1\r\n");
  CHECK(client.wants_input());
  CHECK(reply(":1\r\n") == ":1\r\n");
}

struct unpaced_fixture : redis_fixture {
  unpaced_fixture() : redis_fixture({.write_window = {.allowance = SIZE_MAX}}) {}
};

TEST_CASE_FIXTURE(unpaced_fixture, "input is paused while the pending commands are too large") {
  const std::string value(resp::max_command_bytes - 2 * resp::request_overhead_bytes, 'x');
  for (int n = 0; n < 3; ++n)
    send("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$" + std::to_string(value.size()) + "\r\n" + value + "\r\n");
  CHECK(pending_count() == 3);
  CHECK_FALSE(client.wants_input());
  reply("+OK\r\n");
  CHECK(client.wants_input());
}

TEST_CASE_FIXTURE(redis_fixture, "input is paused above the soft output limit") {
  const auto large_reply = "$" + std::to_string(resp::output_soft_limit) + "\r\n" +
                           std::string(resp::output_soft_limit, 'x') + "\r\n";
  resp::receive(server, client, "GET a\r\nGET a\r\n");
  resp::on_reply(server, client, 1, {large_reply});
  resp::receive(server, client, "GET b\r\n");
  CHECK(pending_count() == 2); // only the first two requests
  CHECK_FALSE(client.wants_input());
  resp::output_chunk buffer;
  resp::next_output(server, client, buffer);
  CHECK_FALSE(client.wants_input()); // it is being sent
  resp::next_output(server, client, buffer);
  CHECK(client.wants_input());
  CHECK(pending_count() == 3);
}

TEST_CASE_FIXTURE(redis_fixture, "a client is disconnected above the hard output limit") {
  const std::string large_reply = "$" + std::to_string(resp::max_command_bytes) + "\r\n" +
                                  std::string(resp::max_command_bytes, 'x') + "\r\n";
  const auto limit = resp::output_hard_limit / resp::max_command_bytes + 1;
  const auto first = warm_up_with_small_replies(*this);
  for (std::size_t n = 0; n < 2 * limit; ++n)
    resp::receive(server, client, "GET a\r\n");
  std::size_t replies = 0;
  for (; !client.is_finished(); ++replies)
    resp::on_reply(server, client, first + replies, {large_reply});
  CHECK(replies == limit);
  CHECK(client.output.bytes() == 0);
  resp::on_reply(server, client, first + replies, {large_reply});
  CHECK_FALSE(client.output.has_output());
}

TEST_CASE("the largest client is evicted above maxmemory-clients") {
  redis_fixture fixture({.max_client_memory = 1'000'000});
  resp::connection& largest = fixture.connect("127.0.0.1:2");
  resp::connection& exempt = fixture.connect("127.0.0.1:3");
  fixture.send(exempt, "CLIENT NO-EVICT on\r\n");
  const auto send_partial = [&](resp::connection& connection, std::size_t bytes) {
    fixture.send(connection, "*1\r\n$10000000\r\n" + std::string(bytes, 'x'));
  };
  send_partial(exempt, 500'000);
  send_partial(largest, 400'000);
  send_partial(fixture.client, 90'000);
  CHECK_FALSE(largest.is_finished());
  send_partial(fixture.connect("127.0.0.1:4"), 10'000);
  CHECK(largest.is_finished());
  CHECK(fixture.was_woken(largest));
  CHECK_FALSE(fixture.client.is_finished());
  CHECK_FALSE(exempt.is_finished());
}

// ---- authentication and admission

TEST_CASE("commands require authentication when a password is set") {
  redis_fixture fixture({.password = "secret"});
  CHECK(fixture.send("GET a\r\nPING\r\nMULTI\r\n") ==
        "-NOAUTH Authentication required.\r\n-NOAUTH Authentication required.\r\n-NOAUTH Authentication "
        "required.\r\n");
  CHECK(fixture.send("AUTH wrong\r\nAUTH me secret\r\n") ==
        "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
        "-WRONGPASS invalid username-password pair or user is disabled.\r\n");
  CHECK(fixture.send("HELLO 3\r\n").starts_with("-NOAUTH HELLO must be called"));
  CHECK(fixture.send("AUTH secret\r\nPING\r\n") == "+OK\r\n+PONG\r\n");
  CHECK(fixture.send("RESET\r\nPING\r\n") == "+RESET\r\n-NOAUTH Authentication required.\r\n");
  CHECK(fixture.send("HELLO 3 AUTH default secret\r\nPING\r\n").ends_with("*0\r\n+PONG\r\n"));
}

TEST_CASE("with tls-auth-clients login, a client with a certificate needs no password, even after RESET") {
  redis_fixture fixture({.password = "secret", .certificates = {resp::certificate_policy::mode::login}});
  resp::connection& client = fixture.connect("10.0.0.1:5", true);
  CHECK(fixture.send(client, "PING\r\nRESET\r\nPING\r\n") == "+PONG\r\n+RESET\r\n+PONG\r\n");
}

namespace {

/// The error for a new client from `address`; nullopt if it is accepted.
std::optional<std::string_view> admission_error(redis_fixture& fixture, const std::string& address,
                                                bool has_certificate = false) {
  auto& client = fixture.connect(address, has_certificate);
  const auto error = fixture.server.clients().check_admission(client);
  fixture.server.remove(client);
  return error;
}

} // namespace

TEST_CASE("a server without a password accepts only loopback clients") {
  redis_fixture passwordless;
  for (const auto* local : {"127.0.0.1:5", "127.1.2.3:5", "[::1]:5", "::1", "[::ffff:127.0.0.1]:5"})
    CHECK_FALSE(admission_error(passwordless, local));
  for (const auto* remote :
       {"10.0.0.1:5", "[2001:db8::1]:5", "[::ffff:10.0.0.1]:5", "127.evil.example:5", ""}) {
    const auto error = admission_error(passwordless, remote);
    REQUIRE(error);
    CHECK(error->starts_with("DENIED "));
    CHECK(error->find("--password-file") != std::string::npos);
    CHECK_FALSE(admission_error(passwordless, remote, true));
  }
  redis_fixture with_password({.password = "secret"});
  CHECK_FALSE(admission_error(with_password, "10.0.0.1:5"));
}

TEST_CASE("a certificate replaces the password only of the user that the policy gives it") {
  using mode = resp::certificate_policy::mode;
  const auto user_of = [](resp::certificate_policy policy, const std::string& common_name) {
    redis_fixture fixture({.password = "secret", .certificates = policy});
    auto users = *store::user_table::initial();
    users.put({.name = "app", .is_enabled = true, .passwords = {std::string(64, '0')}});
    users.put({.name = "disabled"});
    fixture.server.node().users().on_applied(std::make_shared<store::user_table>(std::move(users)));
    const auto& login =
        fixture.server.clients().add({9, "10.0.0.1:5", "", resp::service::data, true, common_name}).login;
    return login.is_authenticated() ? login.user().name : "nobody";
  };
  CHECK(user_of({}, "app") == "nobody");
  CHECK(user_of({mode::login}, "app") == "default");
  CHECK(user_of({mode::yes}, "app") == "nobody");
  CHECK(user_of({mode::optional}, "default") == "nobody");
  for (const auto auth_clients : {mode::login, mode::yes}) {
    CHECK(user_of({auth_clients, true}, "app") == "app");
    for (const auto* const name : {"unknown", "disabled", ""})
      CHECK(user_of({auth_clients, true}, name) == "nobody");
  }
}

TEST_CASE("tls-auth-clients yes refuses a client without a certificate, even a local one") {
  redis_fixture fixture({.password = "secret", .certificates = {resp::certificate_policy::mode::yes}});
  CHECK(admission_error(fixture, "127.0.0.1:5").value_or("").starts_with("DENIED A client certificate"));
  CHECK_FALSE(admission_error(fixture, "10.0.0.1:5", true));
}

TEST_CASE("at maxclients, a connection that never sent a command is evicted first") {
  redis_fixture fixture({.max_clients = 2});
  fixture.send("PING\r\n");
  CHECK_FALSE(admission_error(fixture, "127.0.0.1:5"));
  resp::connection& idle = fixture.connect("127.0.0.1:5");
  CHECK_FALSE(admission_error(fixture, "127.0.0.1:6"));
  CHECK(idle.is_finished());
  resp::connection& busy = fixture.connect("127.0.0.1:7");
  fixture.send(busy, "PING\r\n");
  CHECK(admission_error(fixture, "127.0.0.1:8") == "ERR max number of clients reached");
  CHECK_FALSE(busy.is_finished());
}

} // namespace troupe::test::connection_test
