// The memory of clients: what is shared, what is limited, and how a disconnection is reported.

#include "server/test/resp/node_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test::client_limit_tests {

using namespace std::chrono_literals;

struct limits_fixture : node_fixture {
  /// A new client that stops reading after these commands.
  client stalled_client(const std::string& commands) {
    const auto id = connect();
    send(id, commands);
    stall(id);
    return id;
  }
  void publish(const std::string& channel, std::size_t bytes) {
    apply_remote(fmt::format("PUBLISH {} {}", channel, std::string(bytes, 'x')));
  }
  bool counts(const std::string& field, int count) {
    receive(first, "INFO stats\r\n");
    return read_bytes(first).find(fmt::format("{}:{}\r", field, count)) != std::string::npos;
  }
  std::string take_log() {
    std::string text;
    for (const auto& line : server().node().disconnections().take_lines(server().now()))
      text += line.text + '\n';
    return text;
  }
};

TEST_SUITE_BEGIN("redis: client limits");

TEST_CASE_FIXTURE(limits_fixture, "a message for many clients counts once towards maxmemory-clients") {
  send(first, "CONFIG SET maxmemory-clients 1mb");
  const std::string text(100'000, 'x');
  // Each pair is a way to listen, and a command that sends the text to the listeners.
  const std::pair<std::string, std::string> kinds[] = {
      {"SUBSCRIBE c", "PUBLISH c " + text},
      {"HELLO 3;PSUBSCRIBE [p{}]", "PUBLISH p " + text},
      {"SSUBSCRIBE s", "SPUBLISH s " + text},
      {"HELLO 3;CLIENT TRACKING ON BCAST PREFIX x", "SET " + text + " 1"},
      {"HELLO 3;CLIENT TRACKING ON;GET y" + text, "SET y" + text + " 1"},
      {"MONITOR", "EXISTS " + text}};
  for (const auto& kind : kinds) {
    const auto& [listen, command] = kind;
    CAPTURE(kind.first.substr(0, 40));
    std::vector<client> listeners;
    listeners.reserve(30);
    for (int n = 0; n < 30; ++n)
      listeners.push_back(stalled_client(fmt::format(fmt::runtime(listen), n)));
    send(second, command);
    CHECK(server().clients().memory() > text.size());
    for (const auto id : listeners) {
      REQUIRE_FALSE(is_closed(id));
      resume_reading(id);
      CHECK(read_bytes(id).find(text) != std::string::npos);
      receive(id, "", true);
    }
    CHECK(server().clients().memory() < 1'000);
  }
}

TEST_CASE_FIXTURE(limits_fixture, "shared messages and replies keep their order") {
  const auto id = stalled_client("HELLO 3;SUBSCRIBE c");
  std::string expected;
  for (const std::size_t size : {1UL, 20'000UL, 5UL, 9'000UL, 9'000UL, 70'000UL, 2UL}) {
    publish("c", size);
    receive(id, fmt::format("*2\r\n$4\r\nECHO\r\n${}\r\n{}\r\n", size, std::string(size, 'e')));
    expected += fmt::format(">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n${0}\r\n{1}\r\n${0}\r\n{2}\r\n", size,
                            std::string(size, 'x'), std::string(size, 'e'));
  }
  resume_reading(id);
  CHECK((read_bytes(id) == expected));
  CHECK(connection(id).output.bytes() == 0);
}

TEST_CASE_FIXTURE(limits_fixture,
                  "above maxmemory-clients, all clients that hold the same backlog are evicted") {
  send(first, "CONFIG SET maxmemory-clients 500kb");
  for (int n = 0; n < 5; ++n)
    stalled_client("SUBSCRIBE old");
  send(second, "SUBSCRIBE new");
  publish("old", 400'000);
  publish("new", 200'000);
  CHECK(counts("evicted_clients", 5));
  CHECK(read_bytes(second).size() > 200'000);
  CHECK(take_log().ends_with(" and 4 more: the buffers of all clients exceeded maxmemory-clients\n"));
}

TEST_CASE_FIXTURE(limits_fixture, "each class of clients has its own hard output limit") {
  send(first,
       "CONFIG SET client-output-buffer-limit 'pubsub 100kb 0 0 normal 200kb 0 0';SETRANGE k 150000 x");
  const auto subscriber = stalled_client("SUBSCRIBE c"), normal = stalled_client("PING");
  publish("c", 60'000);
  receive(normal, "GET k\r\n");
  CHECK_FALSE((is_closed(subscriber) || is_closed(normal)));
  publish("c", 60'000);
  receive(normal, "GET k\r\n");
  CHECK((is_closed(subscriber) && is_closed(normal)));
  CHECK(send(second, "MGET k k") == "");
  CHECK(counts("client_output_buffer_limit_disconnections", 3));

  send(first, "CONFIG SET client-output-buffer-limit 'pubsub 0 0 0'");
  const auto unlimited = stalled_client("SUBSCRIBE c");
  for (int n = 0; n < 33; ++n)
    server().channels().publish(resp::subscription_kind::channel, "c", std::string(1 << 20, 'x'));
  CHECK_FALSE(connection(unlimited).is_closed());
}

TEST_CASE_FIXTURE(limits_fixture, "no limit is so low that an operator cannot raise it") {
  for (const std::string setting : {"client-output-buffer-limit 'normal 1 1 0'", "maxmemory-clients 1"}) {
    CAPTURE(setting);
    CHECK(send(first, "CONFIG SET " + setting) == "OK");
    const auto admin = connect();
    send(admin, "HELLO 2 AUTH default any SETNAME operator");
    CHECK(send(admin, "CONFIG SET client-output-buffer-limit 'normal 0 0 0' maxmemory-clients 0") == "OK");
    CHECK_FALSE(is_closed(admin));
  }
}

TEST_CASE_FIXTURE(limits_fixture, "the soft output limit disconnects only a client that stays above it") {
  send(first, "CONFIG SET client-output-buffer-limit 'pubsub 0 50kb 10'");
  const auto stuck = stalled_client("SUBSCRIBE c"), slow = stalled_client("SUBSCRIBE c");
  publish("c", 60'000);
  advance(9s);
  resume_reading(slow);
  stall(slow);
  publish("c", 60'000);
  CHECK_FALSE(is_closed(stuck));
  advance(2s);
  CHECK(is_closed(stuck));
  CHECK_FALSE(is_closed(slow));
}

TEST_CASE_FIXTURE(limits_fixture, "client-query-buffer-limit covers partial commands and transactions") {
  send(first, "CONFIG SET client-query-buffer-limit 1mb");
  const std::string half(600'000, 'x');
  receive(second, "*2\r\n$4\r\nECHO\r\n$2000000\r\n" + half);
  const auto set = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$600000\r\n" + half + "\r\n";
  receive(third, "MULTI\r\n" + set);
  CHECK_FALSE((is_closed(second) || is_closed(third)));
  receive(second, half);
  receive(third, set);
  CHECK((is_closed(second) && is_closed(third)));
  CHECK(counts("client_query_buffer_limit_disconnections", 2));
}

TEST_CASE_FIXTURE(limits_fixture, "proto-max-bulk-len limits each argument") {
  send(first, "CONFIG SET proto-max-bulk-len 1mb");
  receive(second, "*2\r\n$4\r\nECHO\r\n$1048576\r\n");
  CHECK_FALSE(is_closed(second));
  receive(third, "*2\r\n$4\r\nECHO\r\n$1048577\r\n");
  CHECK(read(third) == "ERR Protocol error: invalid bulk length");
  receive(connect(), "*2\r\n$x\r\n");
  CHECK(counts("client_request_size_disconnections", 1));
}

TEST_CASE_FIXTURE(limits_fixture,
                  "disconnections are logged at most once per interval, and none is left out") {
  send(first, "CONFIG SET client-output-buffer-limit 'pubsub 20kb 0 0'");
  const auto overflow = [this] {
    stalled_client("CLIENT SETNAME reader;SUBSCRIBE c");
    publish("c", 30'000);
  };
  overflow();
  CHECK(take_log().starts_with("disconnected client id=4 addr=127.0.0.1:50000 name=reader "));
  overflow();
  overflow();
  CHECK(take_log() == "");
  advance(resp::disconnection_log::interval);
  CHECK(take_log().ends_with(" and 1 more: unread output exceeded client-output-buffer-limit\n"));
  advance(resp::disconnection_log::interval);
  CHECK(take_log() == "");
}

TEST_SUITE_END();

} // namespace troupe::test::client_limit_tests
