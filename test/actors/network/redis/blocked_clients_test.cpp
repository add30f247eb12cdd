#include "test/actors/network/redis/stage.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using test::redis_stage;
using namespace std::chrono_literals;

namespace {

const std::string nothing = "*-1\r\n";
const std::string element = "*2\r\n$1\r\nq\r\n$1\r\na\r\n";

kv::holding list_of(std::size_t elements) { return {"list", elements}; }

/// Three clients blocked on the same list, in order.
class three_workers : public redis_stage {
 public:
  three_workers() {
    for (auto* worker : {&client, &second, &third}) {
      send(*worker, "BLPOP q 0\r\n");
      answer(nothing);
    }
    asked();
  }

  redis::connection second{server, "127.0.0.1:50002", "127.0.0.1:6379"};
  redis::connection third{server, "127.0.0.1:50003", "127.0.0.1:6379"};
};

} // namespace

TEST_SUITE_BEGIN("redis: blocked clients");

TEST_CASE_FIXTURE(redis_stage, "a blocked client submits a write only when its key has data") {
  send("SELECT 3\r\nBLPOP p q 0\r\n");
  CHECK(asked() == "read .in 3 .look BLPOP p q 0\n");
  CHECK(answer(nothing) == "");
  CHECK(client.is_blocked());
  hold("q", list_of(1)); // in another database
  CHECK(asked() == "");
  held[{3, "q"}] = list_of(1);
  server.key_changed(3, "q", kv::change::written, {});
  CHECK(asked() == "write .in 3 .again BLPOP p q 0\n");
  CHECK(answer(element) == element);
  CHECK_FALSE(client.is_blocked());
}

TEST_CASE_FIXTURE(redis_stage, "a blocked XREAD waits for entries after the resolved ids") {
  const auto changed = [](std::uint64_t version) { return kv::holding{"stream", 1, version}; };
  hold("x", changed(5));
  send("XREAD BLOCK 0 STREAMS x $\r\n");
  CHECK(asked() == "read .look XREAD BLOCK 0 STREAMS x $\n");
  CHECK(answer("-NOTHING 5-1\r\n") == "");
  CHECK(client.is_blocked());
  CHECK(asked() == "");
  hold("x", changed(6)); // a change that need not be a new entry
  CHECK(asked() == "read .look XREAD BLOCK 0 STREAMS x 5-1\n");
  CHECK(answer("-NOTHING 5-1\r\n") == "");
  CHECK(asked() == "");
  hold("x", changed(7));
  CHECK(asked() == "read .look XREAD BLOCK 0 STREAMS x 5-1\n");
  CHECK(answer(element) == element);
  CHECK_FALSE(client.is_blocked());
}

TEST_CASE_FIXTURE(redis_stage, "XREADGROUP submits a write only when its group has new entries") {
  hold("x", {"stream", 0, 0});
  send("XREADGROUP GROUP g c BLOCK 100 STREAMS x >\r\n");
  CHECK(asked() == "read .look XREADGROUP GROUP g c BLOCK 100 STREAMS x >\n");
  answer("-NOTHING >\r\n");
  hold("x", {"stream", 1, 1});
  CHECK(asked() == "read .look XREADGROUP GROUP g c BLOCK 100 STREAMS x >\n");
  answer("-READY data is available\r\n");
  CHECK(asked() == "write .again XREADGROUP GROUP g c BLOCK 100 STREAMS x >\n");
  CHECK(answer(element) == element);
}

TEST_CASE_FIXTURE(redis_stage, "deleting a stream unblocks XREADGROUP but not XREAD") {
  hold("x", {"stream", 1, 1});
  send("XREADGROUP GROUP g c BLOCK 0 STREAMS x >\r\n");
  answer("-NOTHING >\r\n");
  redis::connection reader(server, "127.0.0.1:50002", "127.0.0.1:6379");
  send(reader, "XREAD BLOCK 0 STREAMS x $\r\n");
  answer("-NOTHING 5-1\r\n");
  held.erase({0, "x"});
  server.key_changed(0, "x", kv::change::removed, {});
  CHECK(read(client) == "-UNBLOCKED the stream key no longer exists\r\n");
  CHECK(reader.is_blocked());
}

TEST_CASE_FIXTURE(redis_stage, "XREADGROUP is unblocked if the stream is deleted during its first read") {
  hold("x", {"stream", 1, 1});
  send("XREADGROUP GROUP g c BLOCK 0 STREAMS x >\r\n");
  hold("x", {"string", 1, 2});
  CHECK(answer("-WRONGTYPE Operation\r\n") == redis::blocked_clients::stream_is_gone);
  send("XREADGROUP GROUP g c BLOCK 0 STREAMS x >\r\n");
  hold("x", {"stream", 1, 3});
  CHECK(answer("-NOGROUP No such group\r\n") == "-NOGROUP No such group\r\n");
  CHECK_FALSE(client.is_blocked());
}

TEST_CASE_FIXTURE(redis_stage, "BLPOP on a non-empty list does not block") {
  hold("q", list_of(1));
  send("BLPOP q 0\r\n");
  CHECK(asked() == "write BLPOP q 0\n");
  CHECK(answer(element) == element);
}

TEST_CASE_FIXTURE(redis_stage, "BLPOP finds data that was not yet applied locally, and returns errors") {
  send("BLPOP q 0\r\nBLPOP q x\r\n");
  asked();
  CHECK(answer("-READY data is available\r\n") == "");
  CHECK(asked() == "write BLPOP q 0\n");
  CHECK(answer(element) == element);
  CHECK(answer("-ERR timeout is not a float or out of range\r\n") ==
        "-ERR timeout is not a float or out of range\r\n");
  CHECK(server.blocked().size() == 0);
}

TEST_CASE_FIXTURE(redis_stage, "data that arrives between the read and blocking is not missed") {
  send("BLPOP q 0\r\n");
  hold("q", list_of(1)); // the client is not blocked yet
  asked();
  answer(nothing);
  CHECK(asked() == "write .again BLPOP q 0\n");
}

TEST_CASE_FIXTURE(three_workers, "one client retries per element, in FIFO order") {
  hold("q", list_of(2));
  CHECK(waiting() == 2);
  held.clear(); // both pops are applied before the replies arrive
  CHECK(answer(element) == element);
  CHECK_FALSE(client.is_blocked());
  CHECK(answer(element) == element);
  CHECK_FALSE(second.is_blocked());
  CHECK(third.is_blocked());
  CHECK(waiting() == 0);
}

TEST_CASE_FIXTURE(three_workers, "a client that loses the race keeps its queue position") {
  hold("q", list_of(1));
  held.clear(); // a client of another node popped the element
  CHECK(answer(nothing) == "");
  hold("q", list_of(1));
  CHECK(waiting() == 1);
  CHECK(answer(element) == element);
  CHECK_FALSE(client.is_blocked());
}

TEST_CASE_FIXTURE(three_workers, "a failed retry passes the element to the next client") {
  hold("q", list_of(1));
  CHECK(answer("-WRONGTYPE of the destination\r\n").starts_with("-WRONGTYPE"));
  CHECK(waiting() == 1);
  second.cut_off();
  CHECK(waiting() == 2);
  answer_nth(1, element);
  CHECK_FALSE(third.is_blocked());
}

TEST_CASE_FIXTURE(three_workers, "a disconnected client consumes no element") {
  client.end_input();
  CHECK(client.is_over());
  second.cut_off();
  hold("q", list_of(1));
  CHECK(waiting() == 1);
  CHECK(answer(element) == element);
  CHECK_FALSE(third.is_blocked());
}

TEST_CASE_FIXTURE(redis_stage, "a client that disconnects during its first read does not block") {
  CHECK(send("BLPOP q 0\r\nBLPOP q 0\r\n") == "");
  client.end_input();
  CHECK(answer(nothing) == nothing);
  CHECK(client.is_over());
  CHECK(waiting() == 0);
}

TEST_CASE_FIXTURE(redis_stage, "a blocking command times out by the local clock") {
  send("BLPOP q 0.05\r\nPING\r\n");
  answer(nothing);
  CHECK(client.wants_input()); // needed to detect a disconnect
  CHECK(server.next_event() == server.now() + 50ms);
  pass(49ms);
  CHECK(read(client) == "");
  pass(1ms);
  CHECK(woken == std::vector{&client});
  CHECK(read(client) == nothing + "+PONG\r\n");
  hold("q", list_of(1));
  CHECK(waiting() == 0);
}

TEST_CASE_FIXTURE(redis_stage, "a client that times out during a retry gets the retry's result") {
  for (const auto& [found, told] : {std::pair(element, element), std::pair(nothing, nothing)}) {
    send("BLPOP q 1\r\n");
    answer(nothing);
    hold("q", list_of(1));
    held.clear();
    pass(2s);
    CHECK(read(client) == "");
    CHECK(answer(found) == told);
    CHECK(server.blocked().size() == 0);
  }
}

TEST_CASE_FIXTURE(redis_stage, "a key of the wrong type does not wake a blocked client") {
  send("BLPOP q 0\r\n");
  answer(nothing);
  hold("q", {"set", 1});
  CHECK(waiting() == 0);
}

TEST_CASE_FIXTURE(three_workers, "CLIENT UNBLOCK unblocks a client") {
  redis::connection other(server, "127.0.0.1:50004", "127.0.0.1:6379");
  CHECK(send(other, "CLIENT LIST ID 2\r\n").find(" flags=b ") != std::string::npos);
  CHECK(send(other, "INFO clients\r\n").find("blocked_clients:3") != std::string::npos);
  CHECK(send(other, "CLIENT UNBLOCK 1\r\nCLIENT UNBLOCK 2 error\r\nCLIENT UNBLOCK 1\r\n") ==
        ":1\r\n:1\r\n:0\r\n");
  CHECK(read(client) == nothing);
  CHECK(read(second) == "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
  hold("q", list_of(1));
  held.clear();
  CHECK(send(other, "CLIENT UNBLOCK 3\r\n") == ":1\r\n"); // its retry is in flight
  CHECK(read(third) == "");
  CHECK(answer(nothing) == nothing);
}

TEST_CASE_FIXTURE(three_workers, "blocked clients do not retry while writes are paused") {
  redis::connection other(server, "127.0.0.1:50004", "127.0.0.1:6379");
  send(other, "CLIENT PAUSE 100 WRITE\r\n");
  hold("q", list_of(1));
  CHECK(waiting() == 0);
  pass(100ms);
  CHECK(waiting() == 1);
}

TEST_CASE_FIXTURE(redis_stage, "blocking commands do not block inside a transaction") {
  send("MULTI\r\nBLPOP q 0\r\nEXEC\r\n");
  CHECK(asked() == "write .transaction 0 3 BLPOP q 0\n");
  CHECK(answer("*1\r\n*-1\r\n") == "*1\r\n*-1\r\n");
}
