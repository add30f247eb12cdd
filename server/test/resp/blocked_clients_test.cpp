// Blocking commands, with the test deciding when each request reaches the keyspace.

#include "server/test/resp/node_fixture.hpp"

namespace troupe::test::blocked_clients_test {

using namespace std::chrono_literals;

namespace {

const std::string element_a = R"(["q" "a"])";
const std::string element_b = R"(["q" "b"])";

struct held_node : test::node_fixture {
  held_node() { hold(); }
  /// Sends a command and executes its first request.
  void block(client from, const std::string& command) {
    send(from, command);
    step();
    REQUIRE(connection(from).requests.is_blocked());
  }
};

/// Three clients blocked on the same list, in order.
struct three_blocked_clients : held_node {
  three_blocked_clients() {
    for (const auto worker : {first, second, third})
      block(worker, "BLPOP q 0");
  }
};

} // namespace

TEST_SUITE_BEGIN("redis: blocked clients");

TEST_CASE_FIXTURE(held_node, "a blocked client submits a write only when its key has data") {
  send(first, "SELECT 3;BLPOP p q 0");
  CHECK(in_flight() == "1: db3 probe BLPOP p q 0");
  step();
  CHECK(connection(first).requests.is_blocked());
  apply_remote("RPUSH q a");
  CHECK(in_flight() == "");
  apply_remote("RPUSH q a", 3);
  CHECK(in_flight() == "1: db3 retry BLPOP p q 0");
  step();
  CHECK(read(first) == element_a);
  CHECK_FALSE(connection(first).requests.is_blocked());
}

TEST_CASE_FIXTURE(held_node, "a blocked XREAD waits for entries after the resolved ids") {
  apply_remote("XADD x 5-1 f old");
  block(first, "XREAD BLOCK 0 STREAMS x $");
  CHECK(in_flight() == "");
  apply_remote("XGROUP CREATE x g $"); // a change that is not a new entry
  CHECK(in_flight() == "1: probe XREAD BLOCK 0 STREAMS x 5-1");
  step();
  CHECK(in_flight() == "");
  apply_remote("XADD x 6-1 f new");
  step();
  CHECK(read(first) == R"([["x" [["6-1" ["f" "new"]]]]])");
}

TEST_CASE_FIXTURE(held_node, "XREADGROUP submits a write only when its group has new entries") {
  apply_remote("XGROUP CREATE x g $ MKSTREAM");
  apply_remote("XGROUP CREATECONSUMER x g c");
  block(first, "XREADGROUP GROUP g c BLOCK 100 STREAMS x >");
  apply_remote("XADD x 1-1 f v");
  CHECK(in_flight() == "1: retry XREADGROUP GROUP g c BLOCK 100 STREAMS x >");
  step();
  CHECK(read(first) == R"([["x" [["1-1" ["f" "v"]]]]])");
}

TEST_CASE_FIXTURE(held_node, "deleting a stream unblocks XREADGROUP but not XREAD") {
  apply_remote("XGROUP CREATE x g $ MKSTREAM");
  apply_remote("XGROUP CREATECONSUMER x g c");
  block(first, "XREADGROUP GROUP g c BLOCK 0 STREAMS x >");
  block(second, "XREAD BLOCK 0 STREAMS x $");
  apply_remote("DEL x");
  step();
  CHECK(read(first).starts_with("NOGROUP"));
  CHECK(connection(second).requests.is_blocked());
}

TEST_CASE_FIXTURE(held_node, "a stream that is replaced during a retry unblocks XREADGROUP but not XREAD") {
  apply_remote("XGROUP CREATE x g $ MKSTREAM");
  apply_remote("XGROUP CREATECONSUMER x g c");
  block(first, "XREADGROUP GROUP g c BLOCK 0 STREAMS x >");
  block(second, "XREAD BLOCK 0 STREAMS x $");
  apply_remote("XADD x 1-1 f v");
  apply_remote("SET x string");
  step();
  step();
  CHECK(read(first).starts_with("WRONGTYPE"));
  CHECK(connection(second).requests.is_blocked());
}

TEST_CASE_FIXTURE(held_node, "BLPOP on a non-empty list needs no probe") {
  apply_remote("RPUSH q a");
  send(first, "BLPOP q 0");
  CHECK(in_flight() == "1: first_attempt BLPOP q 0");
  step();
  CHECK(read(first) == element_a);
}

TEST_CASE_FIXTURE(held_node, "BLPOP finds data that was not yet applied locally, and returns errors") {
  send(first, "BLPOP q 0;BLPOP q x");
  apply_remote("RPUSH q a");
  step();
  CHECK(in_flight() == "1: first_attempt BLPOP q 0");
  step();
  step();
  CHECK(read(first) == element_a + "; ERR timeout is not a float or out of range");
  CHECK(server().peers().totals().blocked == 0);
}

TEST_CASE_FIXTURE(three_blocked_clients, "one client retries per element, in FIFO order") {
  apply_remote("RPUSH q a b");
  CHECK(in_flight() == "1: retry BLPOP q 0; 2: retry BLPOP q 0");
  step_all();
  CHECK(read(first) == element_a);
  CHECK(read(second) == element_b);
  CHECK(connection(third).requests.is_blocked());
  CHECK(in_flight() == "");
}

TEST_CASE("only as many clients retry as it takes to consume the elements") {
  struct example {
    std::string blocking, write;
    std::ptrdiff_t retries;
  };
  for (const auto& next : std::vector<example>{
           {"BLPOP p q 0", "RPUSH q a b c", 3},
           {"BLMOVE q r LEFT LEFT 0", "RPUSH q a b c", 3},
           {"BZPOPMIN q 0", "ZADD q 1 a 2 b 3 c", 3},
           {"BLMPOP 0 2 p q LEFT", "RPUSH q a b c", 3},
           {"BLMPOP 0 2 p q LEFT COUNT 2", "RPUSH q a b c", 2},
           {"BZMPOP 0 1 q MIN COUNT 9223372036854775807", "ZADD q 1 a 2 b 3 c", 1},
           {"XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS x >", "XADD x * f v;XADD x * f v;XADD x * f v", 3},
           {"XREADGROUP GROUP g c COUNT 2 BLOCK 0 STREAMS x x > >", "XADD x * f v;XADD x * f v", 1},
           {"XREADGROUP GROUP g c BLOCK 0 STREAMS x >", "XADD x * f v;XADD x * f v", 1},
           {"XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS x y > >", "XADD x * f v;XADD y * f v", 1},
           {"XREADGROUP GROUP g c BLOCK 0 STREAMS x >", "XGROUP CREATE x other $", 0}}) {
    CAPTURE(next.blocking);
    test::node_fixture node;
    node.send(node.first, "XGROUP CREATE x g $ MKSTREAM;XGROUP CREATE y g $ MKSTREAM");
    for (int n = 0; n < 10; ++n)
      node.send(node.connect(), next.blocking);
    node.advance(1min); // the consumer's seen time is now outdated
    node.hold();
    node.send(node.first, "MULTI;" + next.write + ";EXEC");
    node.step();
    std::ptrdiff_t requests = 0;
    for (; !node.in_flight().empty(); node.step_all())
      requests += std::ranges::count(node.in_flight(), ':');
    CHECK(requests == next.retries);
    CHECK(std::cmp_equal(node.server().peers().totals().blocked, 10 - next.retries));
  }
}

TEST_CASE_FIXTURE(test::node_fixture, "each group gets a new entry, and its consumers take turns") {
  apply_remote("XGROUP CREATE x g $ MKSTREAM");
  apply_remote("XGROUP CREATE x h $");
  send(first, "XREADGROUP GROUP g a BLOCK 0 STREAMS x >");
  send(second, "XREADGROUP GROUP g b BLOCK 0 STREAMS x >");
  send(third, "XREADGROUP GROUP h a BLOCK 0 STREAMS x >");
  apply_remote("XADD x 1-1 f v");
  const std::string entry = R"([["x" [["1-1" ["f" "v"]]]]])";
  CHECK(read(first) == entry);
  CHECK(read(second) == "");
  CHECK(read(third) == entry);
  send(first, "XREADGROUP GROUP g a BLOCK 0 STREAMS x >");
  apply_remote("XGROUP SETID x g 0"); // makes the entry new again
  CHECK(read(first) == "");
  CHECK(read(second) == entry);
  apply_remote("XGROUP DESTROY x g");
  CHECK(read(first).starts_with("NOGROUP"));
}

TEST_CASE_FIXTURE(held_node, "a cancelled retry passes the entry to the next consumer") {
  apply_remote("XGROUP CREATE x g $ MKSTREAM");
  apply_remote("XGROUP CREATECONSUMER x g c");
  for (const auto worker : {first, second})
    block(worker, "XREADGROUP GROUP g c BLOCK 0 STREAMS x >");
  apply_remote("XADD x 1-1 f v");
  send(third, "CLIENT KILL ID 1");
  CHECK(in_flight().ends_with("; 2: retry XREADGROUP GROUP g c BLOCK 0 STREAMS x >"));
  step(); // a write that has been forwarded cannot be withdrawn, so it takes the first entry
  apply_remote("XADD x 2-1 f v");
  step();
  CHECK(read(second) == R"([["x" [["2-1" ["f" "v"]]]]])");
}

TEST_CASE_FIXTURE(held_node, "a group that is created again during the probes causes no write") {
  apply_remote("XGROUP CREATE x g $ MKSTREAM");
  apply_remote("XGROUP CREATECONSUMER x g c");
  for (const auto worker : {first, second})
    block(worker, "XREADGROUP GROUP g c BLOCK 0 STREAMS x >");
  apply_remote("DEL x");
  apply_remote("XGROUP CREATE x g $ MKSTREAM");
  step_all();
  CHECK(in_flight() == "");
  apply_remote("XADD x 1-1 f v");
  CHECK(in_flight() == "1: retry XREADGROUP GROUP g c BLOCK 0 STREAMS x >");
}

TEST_CASE_FIXTURE(three_blocked_clients, "a client that loses the race keeps its queue position") {
  apply_remote("RPUSH q a");
  apply_remote("LPOP q");
  step();
  CHECK(read(first) == "");
  apply_remote("RPUSH q b");
  CHECK(in_flight() == "1: retry BLPOP q 0");
}

TEST_CASE_FIXTURE(held_node, "a failed or cancelled retry passes the element to the next client") {
  apply_remote("SET destination string");
  block(first, "BRPOPLPUSH q destination 0");
  block(second, "BLPOP q 0");
  block(third, "BLPOP q 0");
  apply_remote("RPUSH q a");
  step();
  CHECK(read(first).starts_with("WRONGTYPE"));
  CHECK(in_flight() == "2: retry BLPOP q 0");
  send(first, "CLIENT KILL ID 2");
  CHECK(in_flight() == "2: retry BLPOP q 0; 3: retry BLPOP q 0");
  step(); // a write that has been forwarded cannot be withdrawn, so it takes the first element
  apply_remote("RPUSH q b");
  step();
  CHECK(read(third) == element_b);
}

TEST_CASE_FIXTURE(three_blocked_clients, "a disconnected client consumes no element") {
  receive(first, "", true);
  CHECK(is_closed(first));
  send(connect(), "CLIENT KILL ID 2");
  apply_remote("RPUSH q a");
  CHECK(in_flight() == "3: retry BLPOP q 0");
}

TEST_CASE_FIXTURE(held_node, "a client that half-closes during its probe does not block") {
  receive(first, "BLPOP q 0\r\nBLPOP q 0\r\n", true);
  step();
  CHECK(read(first) == "");
  CHECK(is_closed(first));
  CHECK(in_flight() == "");
}

TEST_CASE_FIXTURE(held_node, "a client that half-closes during a probe that finds data takes none") {
  send(first, "BLPOP q 0");
  apply_remote("RPUSH q a");
  receive(first, "", true);
  step();
  CHECK(is_closed(first));
  CHECK(in_flight() == "");
}

TEST_CASE("a shutdown closes the connection of a blocked client, and makes up no reply") {
  for (const std::string blocking :
       {"BLPOP q 0", "BRPOP q 100", "BLMOVE q r LEFT LEFT 0", "BZPOPMIN q 0", "BLMPOP 0 1 q LEFT",
        "XREAD BLOCK 0 STREAMS x $", "XREADGROUP GROUP g c BLOCK 0 STREAMS x >"}) {
    CAPTURE(blocking);
    test::node_fixture node;
    node.apply_remote("XGROUP CREATE x g $ MKSTREAM");
    CHECK(node.send(node.first, "PING;" + blocking + ";SET behind 1") == "PONG");
    node.send(node.second, "SUBSCRIBE news");
    node.hold();
    node.send(node.third, blocking); // it has not blocked yet
    node.drain();
    node.step_all();
    for (const auto client : {node.first, node.second, node.third}) {
      CHECK(node.read(client) == "");
      CHECK(node.is_closed(client));
    }
    CHECK(node.in_flight() == "");
  }
}

TEST_CASE_FIXTURE(held_node, "a shutdown delivers an element that a forwarded retry takes") {
  block(first, "BLPOP q 0");
  apply_remote("RPUSH q a");
  drain();
  step();
  CHECK(read(first) == element_a);
  CHECK(is_closed(first));
}

TEST_CASE_FIXTURE(held_node, "a client that is killed during its probe consumes no element") {
  // CLIENT KILL needs a read barrier. That is held together with the second GET, and precedes the probe.
  send(third, "GET k");
  send(second, "CLIENT KILL ID 1");
  send(third, "GET k");
  step();
  send(first, "BLPOP q 0");
  apply_remote("RPUSH q a");
  step();
  REQUIRE(is_closed(first));
  CHECK(in_flight() == "1: probe BLPOP q 0");
  step();
  CHECK(in_flight() == "");
}

TEST_CASE_FIXTURE(held_node, "a blocking command times out by the local clock") {
  block(first, "BLPOP q 0.05;PING");
  CHECK(connection(first).wants_input()); // needed to detect a disconnect
  advance(49ms);
  CHECK(read(first) == "");
  advance(1ms);
  CHECK(read(first) == "nil; PONG");
  apply_remote("RPUSH q a");
  CHECK(in_flight() == "");
}

TEST_CASE_FIXTURE(held_node, "a client that times out during a retry gets the retry's result") {
  for (const bool is_taken : {false, true}) {
    block(first, "BLPOP q 1");
    apply_remote("RPUSH q a");
    if (is_taken)
      apply_remote("LPOP q");
    advance(2s);
    CHECK(read(first) == "");
    step();
    CHECK(read(first) == (is_taken ? "nil" : element_a));
    CHECK(server().peers().totals().blocked == 0);
  }
}

TEST_CASE_FIXTURE(held_node, "a key of the wrong type does not wake a blocked client") {
  block(first, "BLPOP q 0");
  apply_remote("SADD q a");
  CHECK(in_flight() == "");
}

TEST_CASE_FIXTURE(three_blocked_clients, "CLIENT UNBLOCK unblocks a client") {
  const auto other = connect();
  CHECK(send(other, "CLIENT LIST ID 2").find(" flags=b ") != std::string::npos);
  CHECK(send(other, "INFO clients").find("blocked_clients:3") != std::string::npos);
  CHECK(send(other, "CLIENT UNBLOCK 1;CLIENT UNBLOCK 2 error;CLIENT UNBLOCK 1") == "1; 1; 0");
  CHECK(read(first) == "nil");
  CHECK(read(second) == "UNBLOCKED client unblocked via CLIENT UNBLOCK");
  apply_remote("RPUSH q a");
  apply_remote("LPOP q");
  CHECK(send(other, "CLIENT UNBLOCK 3") == "1"); // its retry is in flight
  CHECK(read(third) == "");
  step();
  CHECK(read(third) == "nil");
}

TEST_CASE_FIXTURE(three_blocked_clients, "blocked clients do not retry while writes are paused") {
  send(connect(), "CLIENT PAUSE 100 WRITE");
  apply_remote("RPUSH q a");
  CHECK(in_flight() == "");
  advance(100ms);
  CHECK(in_flight() == "1: retry BLPOP q 0");
}

TEST_CASE_FIXTURE(test::node_fixture, "blocking commands do not block inside a transaction") {
  CHECK(send(first, "MULTI;BLPOP q 0;EXEC") == "OK; QUEUED; [nil]");
}

} // namespace troupe::test::blocked_clients_test
