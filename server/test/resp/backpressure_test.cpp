// What clients can make a node keep is counted, and the node slows them down or disconnects them before its
// memory runs out (server/docs/design/exhaustion.md).

#include "server/resp/wire/command_encoder.hpp"
#include "server/store/limits/counted_heap.hpp"
#include "server/test/resp/node_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test::backpressure_tests {

using namespace std::chrono_literals;
using resp::client_limit;
using store::memory_level;

struct fake_budget final : store::memory_budget {
  memory_level level_after(std::uint64_t bytes) override {
    return bytes > room ? memory_level::critical : now;
  }

  memory_level now = memory_level::ok;
  std::uint64_t room = UINT64_MAX;
};

std::string set_command(std::size_t bytes) {
  return resp::encode_command(std::vector<std::string>{"SET", "k", std::string(bytes, 'x')});
}

/// `words`, then so many different names, then `last`.
std::string wide_command(std::vector<std::string> words, int count, const std::string& last = {}) {
  for (int n = 0; n < count; ++n)
    words.push_back(std::to_string(n));
  if (!last.empty())
    words.push_back(last);
  return resp::encode_command(words);
}

std::string repeated(const std::string& text, int count) {
  std::string all;
  for (int n = 0; n < count; ++n)
    all += text;
  return all;
}

struct budget_fixture : node_fixture {
  budget_fixture() { server().node().set_budget(budget); }

  /// Queues bytes as a socket does: they arrive in pieces, and only when the node reads.
  void upload(client from, const std::string& bytes) { unsent[from] += bytes; }
  void transfer() {
    constexpr std::size_t piece_bytes = 64 << 10;
    for (bool has_moved = true; std::exchange(has_moved, false);)
      for (auto& [id, bytes] : unsent)
        if (!bytes.empty() && is_read(id)) {
          receive(id, bytes.substr(0, piece_bytes));
          bytes.erase(0, piece_bytes);
          peak = std::max(peak, memory());
          has_moved = true;
        }
  }
  void transfer_for(std::chrono::milliseconds time) {
    for (transfer(); time > 0ms; time -= 20ms) {
      advance(20ms);
      transfer();
    }
  }
  /// Makes the client stop reading, with its output full.
  void fill_output(client id) {
    stall(id);
    send(third, "SETRANGE large 1100000 x");
    receive(id, "GET large\r\n");
    read_bytes(id);
  }
  void kill(client id) { send(third, fmt::format("CLIENT KILL ID {}", id)); }
  std::size_t memory() { return server().clients().memory(); }
  std::uint64_t disconnections(client_limit limit) {
    return server().statistics().disconnections[static_cast<std::size_t>(limit)];
  }

  fake_budget budget;
  std::map<client, std::string> unsent;
  std::size_t peak = 0;
};

TEST_SUITE_BEGIN("redis: backpressure");

TEST_CASE("a client makes a node keep little more than is counted as its memory") {
  constexpr int count = 5'000;
  const std::map<std::string, std::string> inputs{
      {"half a command", wide_command({"DEL"}, 10 * count).substr(0, 400'000)},
      {"the end of a large command", wide_command({"COMMAND", "GETKEYS", "GET"}, 10 * count) + "*2\r\n"},
      {"a wide write", wide_command({"DEL"}, count)},
      {"many writes", repeated("SET k v\r\n", count)},
      {"many reads", "SET k v\r\n" + repeated("GET k\r\n", count)},
      {"a wide transaction", "MULTI\r\n" + wide_command({"DEL"}, count)},
      {"a long transaction", "MULTI\r\n" + repeated("INCR n\r\n", count)},
      {"its EXEC", "MULTI\r\nPING\r\n" + repeated("INCR n\r\n", count) + "EXEC\r\n"},
      {"WATCH", wide_command({"WATCH"}, count)},
      {"BLPOP", wide_command({"BLPOP"}, count, "0")},
      {"SUBSCRIBE", wide_command({"SUBSCRIBE"}, count)},
      {"a name in the slow log",
       "CLIENT SETNAME " + std::string(50'000, 'n') + "\r\n" + repeated("PING\r\n", 100)},
  };
  for (const auto& input : inputs) {
    CAPTURE(input.first);
    budget_fixture node;
    node.send(node.first,
              "CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 20" + repeated(";GET k", 100));
    node.receive(node.second, wide_command({"WATCH"}, count) + "UNWATCH\r\n"); // the store's share of WATCH
    if (input.first != "WATCH" && input.first != "BLPOP" && input.first != "SUBSCRIBE")
      node.hold();
    const auto before = store::counted_heap::bytes();
    for (std::size_t at = 0; at < input.second.size(); at += 60'000)
      node.receive(node.first, input.second.substr(at, 60'000));
    node.read_bytes(node.first);
    constexpr std::int64_t retained = 32 << 10;
    const auto counted = static_cast<std::int64_t>(node.memory());
    CHECK(store::counted_heap::bytes() - before <= counted + counted / 4 + retained);
  }
}

TEST_CASE_FIXTURE(budget_fixture, "the requests of a closed client count until they have left the node") {
  hold();
  receive(first, set_command(100'000) + "INCR n\r\n");
  receive(second, "BLPOP q " + std::string(50'000, 'k') + " 0\r\n");
  for (const auto id : {first, second})
    server().clients().close(connection(id));
  send(third, "PING");
  REQUIRE(is_closed(first));
  CHECK(memory() > 150'000);
  for (int n = 0; n < 3; ++n)
    step_all();
  CHECK(memory() == 0);
  CHECK(apply_remote("GET n") == "\"1\"");
}

TEST_CASE_FIXTURE(budget_fixture, "a blocked client's memory is released when it is closed") {
  receive(first, wide_command({"BLPOP"}, 1'000, "0"));
  CHECK(memory() > 300'000);
  kill(first);
  CHECK(memory() == 0);
}

TEST_CASE_FIXTURE(budget_fixture, "large requests that do not fit together are read in turns") {
  send(first, "CONFIG SET maxmemory-clients 8mb");
  std::vector<client> writers(20);
  for (auto& id : writers)
    upload(id = connect(), set_command(1'000'000));
  hold();
  transfer();
  CHECK(send(second, "PING") == "PONG");
  for (int n = 0; n < 40; ++n) {
    step_all();
    transfer();
  }
  for (const auto id : writers)
    CHECK(read(id) == "OK");
  CHECK(peak <= 8 << 20);
  CHECK(disconnections(client_limit::client_memory) == 0);
}

TEST_CASE_FIXTURE(budget_fixture, "clients that reconnect faster than their writes commit are slowed down") {
  send(first, "CONFIG SET maxmemory-clients 1mb");
  hold();
  for (int n = 0; n < 100; ++n) {
    const auto id = connect();
    upload(id, set_command(50'000));
    transfer();
    server().clients().close(connection(id));
  }
  CHECK(send(first, "PING") == "PONG");
  CHECK(memory() < 1 << 19);
  upload(second, set_command(50'000) + "DEL k\r\n");
  for (int n = 0; n < 20; ++n) {
    transfer();
    step_all();
  }
  CHECK(read(second) == "OK; 1");
  CHECK(memory() == 0);
}

TEST_CASE_FIXTURE(budget_fixture, "memory that waiting would not free makes nobody wait") {
  send(third, "CONFIG SET maxmemory-clients 4mb");
  receive(third, wide_command({"SUBSCRIBE"}, 4'000));
  read_bytes(third);
  REQUIRE(memory() > 1 << 20);
  for (const auto id : {first, second})
    upload(id, set_command(300'000).substr(0, 200'000));
  transfer();
  CHECK(unsent[first].empty());
  CHECK(unsent[second].empty());
}

TEST_CASE_FIXTURE(budget_fixture, "a client that stops in the middle of a request loses its turn") {
  send(first, "CONFIG SET maxmemory-clients 2mb");
  upload(first, set_command(1'000'000).substr(0, 900'000));
  transfer();
  upload(second, set_command(200'000));
  transfer();
  CHECK(read(second) == "");
  transfer_for(200ms);
  CHECK(read(second) == "OK");
  upload(first, set_command(1'000'000).substr(900'000));
  transfer();
  CHECK(read(first) == "OK");
}

TEST_CASE_FIXTURE(budget_fixture, "while the budget is low, only large requests wait") {
  budget.now = memory_level::low;
  upload(first, set_command(500'000));
  transfer_for(1s);
  CHECK_FALSE(is_read(first));
  CHECK(send(second, "SET a 1;DEL a;CONFIG SET maxmemory 1gb") == "OK; 1; OK");
  budget.now = memory_level::ok;
  transfer_for(100ms);
  CHECK(read(first) == "OK");
}

TEST_CASE_FIXTURE(budget_fixture, "if the budget stays low, a large request gets an error") {
  budget.now = memory_level::low;
  upload(first, set_command(500'000) + "EXISTS k\r\n");
  upload(second, "MULTI\r\n" + wide_command({"DEL"}, 50'000) + "EXEC\r\n");
  transfer_for(request_timeout + 100ms);
  CHECK(read(first) == fmt::format("{}; 0", store::no_memory_error));
  CHECK(read(second).starts_with(fmt::format("OK; {}; EXECABORT", store::no_memory_error)));
  CHECK(peak < 400'000);
}

TEST_CASE_FIXTURE(budget_fixture, "a request is refused if what it would build does not fit") {
  send(first, "CONFIG SET maxmemory-clients 1mb");
  receive(first, wide_command({"BLPOP"}, 5'000, "0"));
  CHECK(read(first) == "OOM Waiting for these keys would take more memory than maxmemory-clients.");
  budget.room = 500'000;
  receive(first, wide_command({"DEL"}, 10'000) + "DEL a\r\n");
  CHECK(read(first) == fmt::format("{}; 0", store::no_memory_error));
}

TEST_CASE_FIXTURE(budget_fixture, "a critical budget disconnects large clients, and spares small ones") {
  send(first, "CLIENT NO-EVICT on");
  receive(first, set_command(500'000).substr(0, 400'000));
  receive(second, set_command(50'000).substr(0, 40'000));
  budget.now = memory_level::critical;
  CHECK(send(third, "SET a 1;DEL a") == "OK; 1");
  CHECK(is_closed(first));
  CHECK_FALSE(is_closed(second));
  CHECK(disconnections(client_limit::node_memory) == 1);

  receive(third, wide_command({"SUBSCRIBE"}, 900));
  CHECK(is_closed(third));
  CHECK(server().channels().is_empty());
}

TEST_CASE_FIXTURE(budget_fixture, "clients that have not logged in are evicted first") {
  send(first, "CONFIG SET requirepass secret maxmemory-clients 1mb");
  receive(first, set_command(500'000).substr(0, 400'000));
  transfer_for(200ms);
  REQUIRE(connection(first).input.turn == resp::turn_state::none); // a turn would protect it
  const auto logging_in = connect();
  receive(logging_in, "AUTH sec");
  for (int n = 0; n < 100; ++n)
    receive(connect(), set_command(16'000).substr(0, 15'000));
  CHECK_FALSE(is_closed(first));
  CHECK(send(logging_in, "ret") == "OK");
  CHECK(disconnections(client_limit::client_memory) > 50);
  CHECK(memory() <= 1 << 20);
}

TEST_CASE_FIXTURE(budget_fixture, "a low budget limits the number of connections") {
  budget.now = memory_level::low;
  while (server().connections().size() < 256)
    send(connect(), "PING");
  for (const auto id : {first, second, third})
    send(id, "PING");
  CHECK(read(connect()) == "ERR max number of clients reached: this node is short of memory");
  budget.now = memory_level::ok;
  CHECK(send(connect(), "PING") == "PONG");
}

TEST_CASE_FIXTURE(budget_fixture, "one command cannot make the tracking table outgrow maxmemory-clients") {
  send(first, "CONFIG SET maxmemory-clients 1mb;CLIENT TRACKING ON");
  const auto before = store::counted_heap::bytes();
  receive(first, wide_command({"EXISTS"}, 20'000));
  CHECK(read(first) == "0");
  CHECK(store::counted_heap::bytes() - before < 1 << 20);
}

// ---- clients that send before they read

TEST_CASE_FIXTURE(budget_fixture, "a client may send its whole pipeline, and half-close, before it reads") {
  fill_output(first);
  upload(first, repeated(set_command(100'000) + "INCR n\r\n", 20));
  transfer_for(5s);
  REQUIRE(unsent[first].empty());
  receive(first, "", true);
  CHECK(memory() > 3'000'000);
  CHECK(send(second, "EXISTS n") == "0");
  resume_reading(first);
  transfer_for(1s);
  CHECK(read(first).ends_with("OK; 19; OK; 20"));
  CHECK(is_closed(first));
  CHECK(memory() == 0);
}

TEST_CASE_FIXTURE(budget_fixture, "a client that sends without end and never reads is disconnected") {
  auto limit = client_limit::query_buffer;
  SUBCASE("its own limit") { send(third, "CONFIG SET client-query-buffer-limit 2mb"); }
  SUBCASE("that of all clients") {
    send(third, "CONFIG SET maxmemory-clients 4mb");
    limit = client_limit::client_memory;
  }
  SUBCASE("the budget") {
    budget.room = 70 << 20;
    limit = client_limit::node_memory;
  }
  fill_output(first);
  upload(first, repeated("PING\r\n", 1'000'000));
  transfer_for(3s);
  CHECK(is_closed(first));
  CHECK(disconnections(limit) == 1);
  CHECK(peak < 4 << 20);
}

TEST_CASE_FIXTURE(budget_fixture, "clients that do not read give way to a large request") {
  send(third, "CONFIG SET maxmemory-clients 16mb");
  for (int n = 0; n < 8; ++n) {
    const auto id = connect();
    fill_output(id);
    upload(id, repeated("PING\r\n", 300'000));
  }
  transfer_for(500ms);
  REQUIRE(memory() > 13 << 20);
  SUBCASE("under maxmemory-clients") {}
  SUBCASE("under the budget") { budget.room = 28'000'000; }
  upload(first, set_command(4'000'000));
  transfer();
  CHECK(read(first) == "OK");
}

TEST_CASE_FIXTURE(budget_fixture, "a closing connection lets its client finish sending") {
  fill_output(first);
  upload(first, repeated("INCR n\r\n", 100'000));
  drain();
  transfer();
  CHECK(unsent[first].empty());
  resume_reading(first);
  CHECK(is_closed(first));
  CHECK(apply_remote("EXISTS n") == "0");
}

TEST_CASE_FIXTURE(budget_fixture, "a command that is too large is skipped, and aborts only its transaction") {
  for (const auto& oversized : {set_command(17 << 20), wide_command({"DEL"}, 1 << 20)}) {
    upload(first, "SET n 1\r\n" + oversized + "MULTI\r\nINCR n\r\nEXEC\r\n");
    upload(second, "MULTI\r\nINCR n\r\n" + oversized + "EXEC\r\n");
    transfer();
    CHECK(read(first).starts_with("OK; ERR The command "));
    CHECK(read(second).ends_with("EXECABORT Transaction discarded because of previous errors."));
    CHECK(send(first, "INCR n") == "3");
  }
  CHECK(peak < 100'000);
}

TEST_CASE_FIXTURE(budget_fixture, "after a WATCH that fails only in Troupe, EXEC returns nil") {
  SUBCASE("no quorum") {
    hold();
    receive(first, "WATCH seat\r\n");
    advance(2 * request_timeout);
  }
  SUBCASE("too many keys") { upload(first, wide_command({"WATCH"}, 600'000)); }
  SUBCASE("too many arguments") { upload(first, wide_command({"WATCH"}, 1 << 20)); }
  SUBCASE("no memory to run it") {
    budget.room = 500'000;
    receive(first, wide_command({"WATCH"}, 10'000));
  }
  SUBCASE("no memory to read it") {
    budget.now = memory_level::low;
    upload(first, wide_command({"WATCH"}, 50'000));
  }
  transfer_for(request_timeout + 100ms);
  REQUIRE(read_bytes(first).starts_with('-'));
  receive(first, "MULTI\r\nSET seat mine\r\nEXEC\r\n");
  CHECK(read_bytes(first) == "+OK\r\n+QUEUED\r\n*-1\r\n");
  receive(first, "WATCH\r\nMULTI\r\nPING\r\nEXEC\r\n"); // this WATCH names no key
  CHECK(read_bytes(first).ends_with("*1\r\n+PONG\r\n"));
}

TEST_SUITE_END();

} // namespace troupe::test::backpressure_tests
