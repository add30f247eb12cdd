// When the front end confirms a held pop.

#include "server/test/resp/node_fixture.hpp"

namespace troupe::test::resp_redelivery {

using namespace std::chrono_literals;

namespace {

struct worker_fixture : node_fixture {
  explicit worker_fixture(const router_setup& setup = {}) : node_fixture(setup) {
    REQUIRE(send(first, "CONFIG SET redeliver-pops jobs;RPUSH jobs a b") == "OK; 2");
  }
  std::size_t held_count() const { return local().state().keyspace().state().pops.all().size(); }
  std::string queue_length() {
    advance(50ms);
    return apply_remote("LLEN jobs");
  }
};

/// Has a subcase for each reason to close all clients.
struct closing_fixture : worker_fixture {
  closing_fixture() : worker_fixture({.topology = resp::topology::sentinel}) {}
  void begin_closing() {
    SUBCASE("a change of role") { set_leader(true); }
    SUBCASE("a shutdown") { drain(); }
    SUBCASE("both") {
      drain();
      set_leader(true);
    }
  }
  bool has_ended(client id) const { return is_closed(id) || is_half_closed(id); }
};

} // namespace

TEST_CASE_FIXTURE(worker_fixture, "held pops: the next command, the client's close or a second confirms") {
  CHECK(send(second, "LPOP jobs") == R"("a")");
  send(third, "SET k v");
  advance(900ms);
  CHECK(held_count() == 1);
  SUBCASE("a write, whose entry the confirmation shares") {
    send(second, "SET k v");
    CHECK(held_count() == 0);
  }
  SUBCASE("a local command") { send(second, "PING"); }
  SUBCASE("a command that blocks") { send(second, "BLPOP other 0"); }
  SUBCASE("a close") { receive(second, "", true); }
  SUBCASE("silence") { advance(100ms); }
  CHECK(queue_length() == "1");
  CHECK(held_count() == 0);
}

TEST_CASE_FIXTURE(worker_fixture, "held pops: only a command that follows the reply confirms") {
  SUBCASE("in the same packet") { send(second, "BLPOP jobs 0;PING"); }
  SUBCASE("still in the kernel") {
    hold();
    send(second, "LPOP jobs");
    const auto read_it = receive_later(second, "PING\r\n");
    step_all();
    REQUIRE(read(second) == R"("a")");
    read_it();
  }
  SUBCASE("during a slow write") {
    stall(second);
    send(second, "LPOP jobs");
    const auto read_it = receive_later(second, "PING\r\n");
    advance(2s);
    resume_reading(second);
    read_it();
  }
  SUBCASE("incomplete") {
    send(second, "LPOP jobs");
    receive(second, "ECHO ");
  }
  for (const std::size_t expected : {1U, 0U}) {
    advance(100ms);
    step_all();
    CHECK(held_count() == expected);
    send(second, "PING");
  }
}

TEST_CASE_FIXTURE(worker_fixture, "held pops: the element returns if the node closes the connection first") {
  SUBCASE("CLIENT KILL") {
    send(second, "LPOP jobs");
    CHECK(send(first, "CLIENT KILL ID 2") == "1");
  }
  SUBCASE("a protocol error") { send(second, "LPOP jobs;\"unbalanced"); }
  CHECK(queue_length() == "2");
}

TEST_CASE_FIXTURE(worker_fixture, "held pops: QUIT is the client's own close, also in a pipeline") {
  CHECK(send(second, "LPOP jobs;QUIT") == R"("a"; OK)");
  CHECK(queue_length() == "1");
  CHECK(held_count() == 0);
}

TEST_CASE_FIXTURE(closing_fixture,
                  "held pops: a node that closes its clients lets workers record their jobs") {
  send(third, "BRPOP other 0");
  CHECK(send(second, "BLPOP jobs 0") == R"(["jobs" "a"])");
  begin_closing();
  CHECK(has_ended(third));
  CHECK(read(third) == "");
  advance(500ms);
  CHECK(send(first, "HSET unacked a 1") == "1");
  CHECK_FALSE((has_ended(first) || has_ended(second) || is_idle()));

  CHECK(send(second, "BLPOP jobs 0") == R"(["jobs" "b"])"); // its last command
  CHECK(send(first, "RPUSH jobs c") == "1");
  CHECK_FALSE((has_ended(first) || has_ended(second)));
  CHECK(is_read(second));
  CHECK(send(second, "BLPOP jobs 0") == "");
  CHECK((has_ended(first) && has_ended(second)));
  CHECK(queue_length() == "1");
  CHECK(held_count() == 0);
}

TEST_CASE_FIXTURE(closing_fixture,
                  "held pops: a pop in flight is delivered once before the clients are closed") {
  hold();
  send(second, "LPOP jobs");
  begin_closing();
  while (!in_flight().empty())
    step();
  CHECK(read(second) == R"("a")");
  advance(900ms);
  CHECK_FALSE((has_ended(first) || has_ended(second)));
  advance(200ms);
  CHECK((has_ended(first) && has_ended(second)));
  step_all();
  CHECK(held_count() == 0);
  CHECK(local().state().keyspace().peek(0, "jobs").elements == 1);
}

TEST_CASE_FIXTURE(closing_fixture, "held pops: a stuck worker delays the other clients for two seconds") {
  stall(second);
  send(second, "LPOP jobs");
  begin_closing();
  advance(1'900ms);
  CHECK_FALSE(has_ended(first));
  advance(400ms);
  CHECK(has_ended(first));
}

TEST_CASE_FIXTURE(closing_fixture,
                  "held pops: a slow node closes no connection of a worker that waits for it") {
  send(second, "LPOP jobs"); // the worker does not read this job while its write is unanswered
  hold();
  send(first, "HDEL unacked earlier");
  advance(1'100ms);
  set_leader(true);
  for (int i = 0; i < 12; ++i)
    advance(250ms);
  CHECK_FALSE(has_ended(third));
  step_all();
  advance(500ms);
  CHECK_FALSE((has_ended(first) || has_ended(third)));
  advance(750ms);
  CHECK((has_ended(first) && has_ended(second) && has_ended(third)));
}

TEST_CASE_FIXTURE(worker_fixture, "held pops: a shutdown waits until the confirmation is applied") {
  send(second, "LPOP jobs");
  hold();
  drain();
  receive(second, "", true);
  advance(100ms);
  CHECK_FALSE(is_idle());
  step_all();
  CHECK(is_idle());
  CHECK(held_count() == 0);
}

TEST_CASE_FIXTURE(worker_fixture,
                  "held pops: during a shutdown, a new connection can record a job, but take none") {
  send(second, "LPOP jobs");
  drain();
  const auto recorder = connect(), taker = connect();
  CHECK(send(taker, "PING;BRPOP jobs 0;PING") == "PONG");
  CHECK(is_closed(taker));
  CHECK(send(recorder, "HSET unacked a 1") == "1");
  receive(second, "", true);
  CHECK(is_closed(recorder));
  CHECK(is_closed(connect()));
  CHECK(queue_length() == "1");
}

TEST_CASE_FIXTURE(worker_fixture, "held pops: a shutdown does not reset the connection of a worker") {
  send(second, "LPOP jobs");
  drain();
  receive(second, "PING\r\n"); // closing now would destroy the replies that the kernel still has
  advance(1s);
  CHECK(is_closed(first));
  CHECK(is_half_closed(second));
  CHECK_FALSE(is_closed(second));
  CHECK_FALSE(is_idle());
  receive(second, "", true);
  CHECK(is_idle());
}

TEST_CASE("held pops: a client that has gone after a slow write may have missed its reply") {
  for (const bool is_slow : {false, true}) {
    worker_fixture node;
    node.write_time = resp::pop_tracker::max_write_time + (is_slow ? 1ms : 0ms);
    node.leave_after_reply(node.second);
    CHECK(node.send(node.second, "LPOP jobs") == R"("a")");
    node.advance(2s);
    CHECK(node.held_count() == 0);
    CHECK(node.send(node.first, "LLEN jobs") == (is_slow ? "2" : "1"));
  }
}

} // namespace troupe::test::resp_redelivery
