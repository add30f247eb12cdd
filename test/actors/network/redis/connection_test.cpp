#include "actors/network/redis/limits.hpp"
#include "test/actors/network/redis/stage.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using test::redis_stage;

TEST_SUITE_BEGIN("redis: connection");

TEST_CASE_FIXTURE(redis_stage, "store commands are submitted and their replies are returned") {
  CHECK(send("set a 1\r\n*2\r\n$3\r\nGet\r\n$1\r\na\r\n") == "");
  CHECK(asked() == "write set a 1\nread Get a\n");
  CHECK(answer("+OK\r\n") == "+OK\r\n");
  CHECK(answer("_\r\n") == "$-1\r\n");
}

TEST_CASE_FIXTURE(redis_stage, "replies are sent in command order, regardless of completion order") {
  CHECK(send("GET a\r\nGET b\r\nPING\r\nGET c\r\n") == "");
  CHECK(answer_nth(2, ":3\r\n") == "");
  CHECK(answer_nth(1, ":2\r\n") == "");
  CHECK(answer("+first\r\n") == "+first\r\n:2\r\n+PONG\r\n:3\r\n");
}

TEST_CASE_FIXTURE(redis_stage, "SELECT and HELLO affect only later commands in a pipeline") {
  CHECK(send("GET a\r\nSELECT 3\r\nGET b\r\nHELLO 3\r\nGET c\r\n") == "");
  CHECK(asked() == "read GET a\nread .in 3 GET b\nread .in 3 GET c\n");
  CHECK(answer("_\r\n") == "$-1\r\n+OK\r\n");
  CHECK(answer("_\r\n").starts_with("$-1\r\n%7\r\n"));
  CHECK(answer("_\r\n") == "_\r\n");
}

TEST_CASE_FIXTURE(redis_stage, "clients cannot call internal commands") {
  CHECK(send(".in 1 GET a\r\n") ==
        "-ERR unknown command '.in', with args beginning with: '1' 'GET' 'a' \r\n");
}

TEST_CASE_FIXTURE(redis_stage, "QUIT completes earlier commands and ignores later ones") {
  CHECK(send("GET a\r\nQUIT\r\nSET a 1\r\n") == "");
  CHECK(asked() == "read GET a\n");
  CHECK_FALSE(client.is_over());
  CHECK(answer(":1\r\n") == ":1\r\n+OK\r\n");
  CHECK(client.is_over());
}

TEST_CASE_FIXTURE(redis_stage, "a protocol error follows the earlier replies and closes the connection") {
  CHECK(send("GET a\r\n*x\r\nPING\r\n") == "");
  CHECK_FALSE(client.wants_input());
  CHECK(answer(":1\r\n") == ":1\r\n-ERR Protocol error: invalid multibulk length\r\n");
  CHECK(client.is_over());
}

TEST_CASE_FIXTURE(redis_stage, "a half-closed client still gets its replies") {
  CHECK(send("GET a\r\n") == "");
  client.end_input();
  CHECK_FALSE(client.is_over());
  CHECK(answer(":1\r\n") == ":1\r\n");
  CHECK(client.is_over());
}

TEST_CASE_FIXTURE(redis_stage, "an HTTP request closes the connection without executing its body") {
  CHECK(send("POST / HTTP/1.1\r\nHost: localhost:6379\r\n\r\nSET a 1\r\n") == "");
  CHECK(client.is_over());
  CHECK(asked() == "");
}

TEST_CASE_FIXTURE(redis_stage, "CLIENT REPLY also suppresses asynchronous replies") {
  CHECK(send("CLIENT REPLY SKIP\r\nGET a\r\nGET b\r\n") == "");
  CHECK(answer(":1\r\n") == "");
  CHECK(answer(":2\r\n") == ":2\r\n");
  CHECK(send("CLIENT REPLY OFF\r\nGET a\r\nFOO\r\nPING\r\n") == "");
  CHECK(answer(":1\r\n") == "");
  CHECK(send("CLIENT REPLY ON\r\nPING\r\n") == "+OK\r\n+PONG\r\n");
}

TEST_CASE_FIXTURE(redis_stage, "RESET restores the connection's defaults") {
  send("HELLO 3\r\nSELECT 2\r\nCLIENT SETNAME me\r\nMULTI\r\nMONITOR\r\n");
  CHECK(send("RESET\r\n") == "+RESET\r\n");
  CHECK(send("CLIENT GETNAME\r\nEXEC\r\nGET a\r\n") == "$-1\r\n-ERR EXEC without MULTI\r\n");
  CHECK(asked() == "read GET a\n");
}

// ---- backpressure and limits

namespace {

/// Lowers the connection's reply size estimate. Returns the next ticket.
std::uint64_t get_short_answers(redis_stage& stage) {
  constexpr std::uint64_t enough = 100;
  for (std::uint64_t n = 0; n < enough; ++n) {
    stage.send("GET a\r\n");
    stage.answer(":1\r\n");
  }
  return enough + 1;
}

} // namespace

TEST_CASE_FIXTURE(redis_stage, "large replies reduce the number of requests in flight") {
  std::string many;
  for (int n = 0; n < 500; ++n)
    many += "GET a\r\n";
  send(many);
  CHECK(waiting() == 16); // limited by the initial estimate
  const auto long_answer = "$524288\r\n" + std::string(524'288, 'x') + "\r\n";
  while (waiting() > 8)
    answer(long_answer);
  answer(long_answer);
  CHECK(waiting() == 8);
  for (int n = 0; n < 50; ++n)
    answer(":1\r\n");
  CHECK(waiting() > 200);
}

TEST_CASE_FIXTURE(redis_stage, "input is paused while too many commands are pending") {
  get_short_answers(*this);
  std::string many;
  for (std::size_t n = 0; n < redis::most_waiting_commands + 2; ++n)
    many += "GET a\r\n";
  send(many);
  CHECK(waiting() == redis::most_waiting_commands);
  CHECK_FALSE(client.wants_input());
  answer(":1\r\n");
  CHECK(waiting() == redis::most_waiting_commands);
  while (waiting() > 1)
    answer(":1\r\n");
  CHECK(client.wants_input());
  CHECK(answer(":1\r\n") == ":1\r\n");
}

TEST_CASE_FIXTURE(redis_stage, "input is paused while the pending commands are too large") {
  const std::string value(redis::most_command_bytes - 100, 'x');
  for (int n = 0; n < 3; ++n)
    send("*3\r\n$3\r\nSET\r\n$1\r\na\r\n$" + std::to_string(value.size()) + "\r\n" + value + "\r\n");
  CHECK(waiting() == 3);
  CHECK_FALSE(client.wants_input());
  answer("+OK\r\n");
  CHECK(client.wants_input());
}

TEST_CASE_FIXTURE(redis_stage, "input is paused above the soft output limit") {
  const auto long_answer = "$" + std::to_string(redis::most_unread_bytes) + "\r\n" +
                           std::string(redis::most_unread_bytes, 'x') + "\r\n";
  client.receive("GET a\r\nGET a\r\n");
  client.answer(1, long_answer);
  client.receive("GET b\r\n");
  CHECK(waiting() == 2); // only the first two requests
  CHECK_FALSE(client.wants_input());
  std::string buffer;
  client.next_output(buffer);
  CHECK_FALSE(client.wants_input()); // it is being sent
  client.next_output(buffer);
  CHECK(client.wants_input());
  CHECK(waiting() == 3);
}

TEST_CASE_FIXTURE(redis_stage, "a client is disconnected above the hard output limit") {
  const std::string long_answer = "$" + std::to_string(redis::most_command_bytes) + "\r\n" +
                                  std::string(redis::most_command_bytes, 'x') + "\r\n";
  const auto most = redis::most_unread_bytes_at_all / redis::most_command_bytes + 1;
  const auto first = get_short_answers(*this);
  for (std::size_t n = 0; n < 2 * most; ++n)
    client.receive("GET a\r\n");
  std::size_t answers = 0;
  for (; !client.is_over(); ++answers)
    client.answer(first + answers, long_answer);
  CHECK(answers == most);
  CHECK(client.unread_bytes() == 0);
  client.answer(first + answers, long_answer);
  CHECK_FALSE(client.has_output());
}

TEST_CASE("the largest client is evicted above maxmemory-clients") {
  redis_stage stage({.max_client_memory = 1'000'000});
  redis::connection greedy(stage.server, "127.0.0.1:2", "127.0.0.1:6379");
  redis::connection spared(stage.server, "127.0.0.1:3", "127.0.0.1:6379");
  stage.send(spared, "CLIENT NO-EVICT on\r\n");
  const auto begin = [&](redis::connection& c, std::size_t bytes) {
    stage.send(c, "*1\r\n$10000000\r\n" + std::string(bytes, 'x'));
  };
  begin(spared, 500'000);
  begin(greedy, 400'000);
  begin(stage.client, 90'000);
  CHECK_FALSE(greedy.is_over());
  begin(spared, 10'000);
  CHECK(greedy.is_over());
  CHECK(stage.woken == std::vector{&greedy});
  CHECK_FALSE(stage.client.is_over());
  CHECK_FALSE(spared.is_over());
}

// ---- maxmemory, authentication and admission

TEST_CASE("above maxmemory, denyoom commands are rejected before they reach the log") {
  redis::settings s;
  s.max_memory = 1'000;
  redis_stage stage(s);
  stage.facts.used_memory = 1'001;
  const std::string refused = "-OOM command not allowed when used memory > 'maxmemory'.\r\n";
  CHECK(stage.send("SET a 1\r\n") == refused);
  CHECK(stage.send("MULTI\r\nSET a 1\r\nEXEC\r\n") ==
        "+OK\r\n" + refused + "-EXECABORT Transaction discarded because of previous errors.\r\n");
  CHECK(stage.asked() == "");
  stage.send("DEL a\r\nGET a\r\n");
  CHECK(stage.asked() == "write DEL a\nread GET a\n");
  stage.facts.used_memory = 1'000;
  stage.send("SET a 1\r\n");
  CHECK(stage.asked() == "write SET a 1\n");
}

TEST_CASE("EXEC is rejected if memory ran out after its commands were queued") {
  redis::settings s;
  s.max_memory = 1'000;
  redis_stage stage(s);
  stage.send("MULTI\r\nSET a 1\r\n");
  stage.facts.used_memory = 1'001;
  CHECK(stage.send("EXEC\r\n") == "-EXECABORT Transaction discarded because of: OOM command not allowed "
                                  "when used memory > 'maxmemory'.\r\n");
  CHECK(stage.asked() == "");
  stage.send("MULTI\r\nDEL a\r\nEXEC\r\n");
  CHECK(stage.asked() == "write .transaction 0 2 DEL a\n");
}

TEST_CASE("commands require authentication when a password is set") {
  redis_stage stage({.password = "secret"});
  CHECK(stage.send("GET a\r\nPING\r\nMULTI\r\n") ==
        "-NOAUTH Authentication required.\r\n-NOAUTH Authentication required.\r\n-NOAUTH Authentication "
        "required.\r\n");
  CHECK(stage.send("AUTH wrong\r\nAUTH me secret\r\n") ==
        "-WRONGPASS invalid username-password pair or user is disabled.\r\n"
        "-WRONGPASS invalid username-password pair or user is disabled.\r\n");
  CHECK(stage.send("HELLO 3\r\n").starts_with("-NOAUTH HELLO must be called"));
  CHECK(stage.send("AUTH secret\r\nPING\r\n") == "+OK\r\n+PONG\r\n");
  CHECK(stage.send("RESET\r\nPING\r\n") == "+RESET\r\n-NOAUTH Authentication required.\r\n");
  CHECK(stage.send("HELLO 3 AUTH default secret\r\nPING\r\n").ends_with("*0\r\n+PONG\r\n"));
}

TEST_CASE("a client with a certificate needs no password, even after RESET") {
  redis_stage stage({.password = "secret"});
  stage.client.session().is_certified = stage.client.session().is_known = true;
  CHECK(stage.send("PING\r\nRESET\r\nPING\r\n") == "+PONG\r\n+RESET\r\n+PONG\r\n");
}

namespace {

/// The error for a new client from `address`; nullopt if it is accepted.
std::optional<std::string> refusal(redis_stage& stage, const std::string& address,
                                   bool is_certified = false) {
  const redis::connection newcomer(stage.server, address, "127.0.0.1:6379");
  return stage.server.refuse(newcomer, is_certified);
}

} // namespace

TEST_CASE("a server without a password accepts only loopback clients") {
  redis_stage open;
  for (const auto* near : {"127.0.0.1:5", "127.1.2.3:5", "[::1]:5", "::1", "[::ffff:127.0.0.1]:5"})
    CHECK_FALSE(refusal(open, near));
  for (const auto* far : {"10.0.0.1:5", "[2001:db8::1]:5", "[::ffff:10.0.0.1]:5", "127.evil.example:5", ""}) {
    const auto why = refusal(open, far);
    REQUIRE(why);
    CHECK(why->starts_with("-DENIED "));
    CHECK(why->find("--password-file") != std::string::npos);
    CHECK_FALSE(refusal(open, far, true));
  }
  redis_stage closed({.password = "secret"});
  CHECK_FALSE(refusal(closed, "10.0.0.1:5"));
}

TEST_CASE("at maxclients, a connection that never sent a command is evicted first") {
  redis_stage stage({.max_clients = 2});
  stage.send("PING\r\n");
  CHECK_FALSE(refusal(stage, "127.0.0.1:5"));
  redis::connection silent(stage.server, "127.0.0.1:5", "127.0.0.1:6379");
  CHECK_FALSE(refusal(stage, "127.0.0.1:6"));
  CHECK(silent.is_over());
  redis::connection busy(stage.server, "127.0.0.1:7", "127.0.0.1:6379");
  stage.send(busy, "PING\r\n");
  CHECK(refusal(stage, "127.0.0.1:8") == "-ERR max number of clients reached\r\n");
  CHECK_FALSE(busy.is_over());
}
