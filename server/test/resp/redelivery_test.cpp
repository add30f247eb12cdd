// When the front end confirms a held pop.

#include "server/test/resp/node_fixture.hpp"

namespace troupe::test::resp_redelivery {

using namespace std::chrono_literals;

namespace {

struct worker_fixture : node_fixture {
  worker_fixture() { REQUIRE(send(first, "CONFIG SET redeliver-pops jobs;RPUSH jobs a b") == "OK; 2"); }
  std::size_t held_count() const { return local().state().keyspace().state().pops.all().size(); }
};

} // namespace

TEST_CASE_FIXTURE(worker_fixture, "held pops: a confirmation goes with the next request, or soon by itself") {
  CHECK(send(second, "LPOP jobs") == R"("a")");
  CHECK(held_count() == 1);
  SUBCASE("another request") { send(third, "SET k v"); }
  SUBCASE("none") { advance(resp::pop_tracker::max_confirmation_delay); }
  CHECK(held_count() == 0);
  CHECK(send(first, "LLEN jobs") == "1");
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

TEST_CASE_FIXTURE(worker_fixture, "held pops: a shutdown does not reset the connection of a worker") {
  send(second, "LPOP jobs");
  drain();
  receive(second, "LPOP jobs\r\n"); // closing now would destroy the replies that the kernel still has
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
    node.advance(100ms);
    CHECK(node.send(node.first, "LLEN jobs") == (is_slow ? "2" : "1"));
  }
}

} // namespace troupe::test::resp_redelivery
