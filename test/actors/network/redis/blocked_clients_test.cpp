#include "test/actors/network/redis/redis_fixture.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using test::redis_fixture;
using namespace std::chrono_literals;

namespace {

const std::string null_reply = "*-1\r\n";
const std::string element = "*2\r\n$1\r\nq\r\n$1\r\na\r\n";

store::key_info list_of(std::size_t elements) { return {"list", elements}; }

/// Three clients blocked on the same list, in order.
class three_blocked_clients : public redis_fixture {
 public:
  three_blocked_clients() {
    for (auto* worker : {&client, &second, &third}) {
      send(*worker, "BLPOP q 0\r\n");
      reply(null_reply);
    }
    submitted();
  }

  redis::connection second{server, "127.0.0.1:50002", "127.0.0.1:6379"};
  redis::connection third{server, "127.0.0.1:50003", "127.0.0.1:6379"};
};

} // namespace

TEST_SUITE_BEGIN("redis: blocked clients");

TEST_CASE_FIXTURE(redis_fixture, "a blocked client submits a write only when its key has data") {
  send("SELECT 3\r\nBLPOP p q 0\r\n");
  CHECK(submitted() == "read .in 3 .look BLPOP p q 0\n");
  CHECK(reply(null_reply) == "");
  CHECK(client.is_blocked());
  set_key("q", list_of(1)); // in another database
  CHECK(submitted() == "");
  keys[{3, "q"}] = list_of(1);
  server.on_key_changed(3, "q", store::key_change::written, {});
  CHECK(submitted() == "write .in 3 .again BLPOP p q 0\n");
  CHECK(reply(element) == element);
  CHECK_FALSE(client.is_blocked());
}

TEST_CASE_FIXTURE(redis_fixture, "a blocked XREAD waits for entries after the resolved ids") {
  const auto changed = [](std::uint64_t version) { return store::key_info{"stream", 1, version}; };
  set_key("x", changed(5));
  send("XREAD BLOCK 0 STREAMS x $\r\n");
  CHECK(submitted() == "read .look XREAD BLOCK 0 STREAMS x $\n");
  CHECK(reply("-NOTHING 5-1\r\n") == "");
  CHECK(client.is_blocked());
  CHECK(submitted() == "");
  set_key("x", changed(6)); // a change that need not be a new entry
  CHECK(submitted() == "read .look XREAD BLOCK 0 STREAMS x 5-1\n");
  CHECK(reply("-NOTHING 5-1\r\n") == "");
  CHECK(submitted() == "");
  set_key("x", changed(7));
  CHECK(submitted() == "read .look XREAD BLOCK 0 STREAMS x 5-1\n");
  CHECK(reply(element) == element);
  CHECK_FALSE(client.is_blocked());
}

TEST_CASE_FIXTURE(redis_fixture, "XREADGROUP submits a write only when its group has new entries") {
  set_key("x", {"stream", 0, 0});
  send("XREADGROUP GROUP g c BLOCK 100 STREAMS x >\r\n");
  CHECK(submitted() == "read .look XREADGROUP GROUP g c BLOCK 100 STREAMS x >\n");
  reply("-NOTHING >\r\n");
  set_key("x", {"stream", 1, 1});
  CHECK(submitted() == "read .look XREADGROUP GROUP g c BLOCK 100 STREAMS x >\n");
  reply("-READY data is available\r\n");
  CHECK(submitted() == "write .again XREADGROUP GROUP g c BLOCK 100 STREAMS x >\n");
  CHECK(reply(element) == element);
}

TEST_CASE_FIXTURE(redis_fixture, "deleting a stream unblocks XREADGROUP but not XREAD") {
  set_key("x", {"stream", 1, 1});
  send("XREADGROUP GROUP g c BLOCK 0 STREAMS x >\r\n");
  reply("-NOTHING >\r\n");
  redis::connection reader(server, "127.0.0.1:50002", "127.0.0.1:6379");
  send(reader, "XREAD BLOCK 0 STREAMS x $\r\n");
  reply("-NOTHING 5-1\r\n");
  keys.erase({0, "x"});
  server.on_key_changed(0, "x", store::key_change::removed, {});
  CHECK(read(client) == "-UNBLOCKED the stream key no longer exists\r\n");
  CHECK(reader.is_blocked());
}

TEST_CASE_FIXTURE(redis_fixture, "XREADGROUP is unblocked if the stream is deleted during its first read") {
  set_key("x", {"stream", 1, 1});
  send("XREADGROUP GROUP g c BLOCK 0 STREAMS x >\r\n");
  set_key("x", {"string", 1, 2});
  CHECK(reply("-WRONGTYPE Operation\r\n") == redis::blocked_clients::stream_deleted_reply);
  send("XREADGROUP GROUP g c BLOCK 0 STREAMS x >\r\n");
  set_key("x", {"stream", 1, 3});
  CHECK(reply("-NOGROUP No such group\r\n") == "-NOGROUP No such group\r\n");
  CHECK_FALSE(client.is_blocked());
}

TEST_CASE_FIXTURE(redis_fixture, "BLPOP on a non-empty list does not block") {
  set_key("q", list_of(1));
  send("BLPOP q 0\r\n");
  CHECK(submitted() == "write BLPOP q 0\n");
  CHECK(reply(element) == element);
}

TEST_CASE_FIXTURE(redis_fixture, "BLPOP finds data that was not yet applied locally, and returns errors") {
  send("BLPOP q 0\r\nBLPOP q x\r\n");
  submitted();
  CHECK(reply("-READY data is available\r\n") == "");
  CHECK(submitted() == "write BLPOP q 0\n");
  CHECK(reply(element) == element);
  CHECK(reply("-ERR timeout is not a float or out of range\r\n") ==
        "-ERR timeout is not a float or out of range\r\n");
  CHECK(server.blocked().size() == 0);
}

TEST_CASE_FIXTURE(redis_fixture, "data that arrives between the read and blocking is not missed") {
  send("BLPOP q 0\r\n");
  set_key("q", list_of(1)); // the client is not blocked yet
  submitted();
  reply(null_reply);
  CHECK(submitted() == "write .again BLPOP q 0\n");
}

TEST_CASE_FIXTURE(three_blocked_clients, "one client retries per element, in FIFO order") {
  set_key("q", list_of(2));
  CHECK(pending_count() == 2);
  keys.clear(); // both pops are applied before the replies arrive
  CHECK(reply(element) == element);
  CHECK_FALSE(client.is_blocked());
  CHECK(reply(element) == element);
  CHECK_FALSE(second.is_blocked());
  CHECK(third.is_blocked());
  CHECK(pending_count() == 0);
}

TEST_CASE_FIXTURE(three_blocked_clients, "a client that loses the race keeps its queue position") {
  set_key("q", list_of(1));
  keys.clear(); // a client of another node popped the element
  CHECK(reply(null_reply) == "");
  set_key("q", list_of(1));
  CHECK(pending_count() == 1);
  CHECK(reply(element) == element);
  CHECK_FALSE(client.is_blocked());
}

TEST_CASE_FIXTURE(three_blocked_clients, "a failed retry passes the element to the next client") {
  set_key("q", list_of(1));
  CHECK(reply("-WRONGTYPE of the destination\r\n").starts_with("-WRONGTYPE"));
  CHECK(pending_count() == 1);
  second.close();
  CHECK(pending_count() == 2);
  reply_nth(1, element);
  CHECK_FALSE(third.is_blocked());
}

TEST_CASE_FIXTURE(three_blocked_clients, "a disconnected client consumes no element") {
  client.end_input();
  CHECK(client.is_finished());
  second.close();
  set_key("q", list_of(1));
  CHECK(pending_count() == 1);
  CHECK(reply(element) == element);
  CHECK_FALSE(third.is_blocked());
}

TEST_CASE_FIXTURE(redis_fixture, "a client that disconnects during its first read does not block") {
  CHECK(send("BLPOP q 0\r\nBLPOP q 0\r\n") == "");
  client.end_input();
  CHECK(reply(null_reply) == null_reply);
  CHECK(client.is_finished());
  CHECK(pending_count() == 0);
}

TEST_CASE_FIXTURE(redis_fixture, "a blocking command times out by the local clock") {
  send("BLPOP q 0.05\r\nPING\r\n");
  reply(null_reply);
  CHECK(client.wants_input()); // needed to detect a disconnect
  CHECK(server.next_event() == server.now() + 50ms);
  advance(49ms);
  CHECK(read(client) == "");
  advance(1ms);
  CHECK(woken == std::vector{&client});
  CHECK(read(client) == null_reply + "+PONG\r\n");
  set_key("q", list_of(1));
  CHECK(pending_count() == 0);
}

TEST_CASE_FIXTURE(redis_fixture, "a client that times out during a retry gets the retry's result") {
  for (const auto& [found, expected] : {std::pair(element, element), std::pair(null_reply, null_reply)}) {
    send("BLPOP q 1\r\n");
    reply(null_reply);
    set_key("q", list_of(1));
    keys.clear();
    advance(2s);
    CHECK(read(client) == "");
    CHECK(reply(found) == expected);
    CHECK(server.blocked().size() == 0);
  }
}

TEST_CASE_FIXTURE(redis_fixture, "a key of the wrong type does not wake a blocked client") {
  send("BLPOP q 0\r\n");
  reply(null_reply);
  set_key("q", {"set", 1});
  CHECK(pending_count() == 0);
}

TEST_CASE_FIXTURE(three_blocked_clients, "CLIENT UNBLOCK unblocks a client") {
  redis::connection other(server, "127.0.0.1:50004", "127.0.0.1:6379");
  CHECK(send(other, "CLIENT LIST ID 2\r\n").find(" flags=b ") != std::string::npos);
  CHECK(send(other, "INFO clients\r\n").find("blocked_clients:3") != std::string::npos);
  CHECK(send(other, "CLIENT UNBLOCK 1\r\nCLIENT UNBLOCK 2 error\r\nCLIENT UNBLOCK 1\r\n") ==
        ":1\r\n:1\r\n:0\r\n");
  CHECK(read(client) == null_reply);
  CHECK(read(second) == "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
  set_key("q", list_of(1));
  keys.clear();
  CHECK(send(other, "CLIENT UNBLOCK 3\r\n") == ":1\r\n"); // its retry is in flight
  CHECK(read(third) == "");
  CHECK(reply(null_reply) == null_reply);
}

TEST_CASE_FIXTURE(three_blocked_clients, "blocked clients do not retry while writes are paused") {
  redis::connection other(server, "127.0.0.1:50004", "127.0.0.1:6379");
  send(other, "CLIENT PAUSE 100 WRITE\r\n");
  set_key("q", list_of(1));
  CHECK(pending_count() == 0);
  advance(100ms);
  CHECK(pending_count() == 1);
}

TEST_CASE_FIXTURE(redis_fixture, "blocking commands do not block inside a transaction") {
  send("MULTI\r\nBLPOP q 0\r\nEXEC\r\n");
  CHECK(submitted() == "write .transaction 0 3 BLPOP q 0\n");
  CHECK(reply("*1\r\n*-1\r\n") == "*1\r\n*-1\r\n");
}
