#include "test/actors/network/redis/stage.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using test::redis_stage;
using namespace std::chrono_literals;

namespace {

const std::string nothing = "*-1\r\n";
const std::string element = "*2\r\n$1\r\nq\r\n$1\r\na\r\n";

kv::holding list_of(std::size_t elements) { return {"list", elements}; }

/// Three clients that wait for the same queue, in their order.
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

TEST_CASE_FIXTURE(redis_stage, "a client that finds nothing writes only when there is something") {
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

TEST_CASE_FIXTURE(redis_stage, "who reads streams waits for what comes behind the ids that it has seen") {
  const auto changed = [](std::uint64_t version) { return kv::holding{"stream", 1, version}; };
  hold("x", changed(5));
  send("XREAD BLOCK 0 STREAMS x $\r\n");
  CHECK(asked() == "read .look XREAD BLOCK 0 STREAMS x $\n");
  CHECK(answer("-NOTHING 5-1\r\n") == "");
  CHECK(client.is_blocked());
  CHECK(asked() == "");
  hold("x", changed(6)); // perhaps an entry, perhaps not
  CHECK(asked() == "read .look XREAD BLOCK 0 STREAMS x 5-1\n");
  CHECK(answer("-NOTHING 5-1\r\n") == "");
  CHECK(asked() == "");
  hold("x", changed(7));
  CHECK(asked() == "read .look XREAD BLOCK 0 STREAMS x 5-1\n");
  CHECK(answer(element) == element);
  CHECK_FALSE(client.is_blocked());
}

TEST_CASE_FIXTURE(redis_stage, "a consumer writes only when there is something for its group") {
  hold("x", {"stream", 0, 0});
  send("XREADGROUP GROUP g c BLOCK 100 STREAMS x >\r\n");
  CHECK(asked() == "read .look XREADGROUP GROUP g c BLOCK 100 STREAMS x >\n");
  answer("-NOTHING >\r\n");
  hold("x", {"stream", 1, 1});
  CHECK(asked() == "read .look XREADGROUP GROUP g c BLOCK 100 STREAMS x >\n");
  answer("-READY There is something.\r\n");
  CHECK(asked() == "write .again XREADGROUP GROUP g c BLOCK 100 STREAMS x >\n");
  CHECK(answer(element) == element);
}

TEST_CASE_FIXTURE(redis_stage, "a consumer does not wait for a stream that is gone, but other readers do") {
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

TEST_CASE_FIXTURE(redis_stage,
                  "a consumer is told the same if its stream goes before the server has looked") {
  hold("x", {"stream", 1, 1});
  send("XREADGROUP GROUP g c BLOCK 0 STREAMS x >\r\n");
  hold("x", {"string", 1, 2});
  CHECK(answer("-WRONGTYPE Operation\r\n") == redis::blocked_clients::stream_is_gone);
  send("XREADGROUP GROUP g c BLOCK 0 STREAMS x >\r\n");
  hold("x", {"stream", 1, 3});
  CHECK(answer("-NOGROUP No such group\r\n") == "-NOGROUP No such group\r\n");
  CHECK_FALSE(client.is_blocked());
}

TEST_CASE_FIXTURE(redis_stage, "what is there is taken at once") {
  hold("q", list_of(1));
  send("BLPOP q 0\r\n");
  CHECK(asked() == "write BLPOP q 0\n");
  CHECK(answer(element) == element);
}

TEST_CASE_FIXTURE(redis_stage, "what this server had not applied yet is taken as well, and errors are told") {
  send("BLPOP q 0\r\nBLPOP q x\r\n");
  asked();
  CHECK(answer("-READY There is something.\r\n") == "");
  CHECK(asked() == "write BLPOP q 0\n");
  CHECK(answer(element) == element);
  CHECK(answer("-ERR timeout is not a float or out of range\r\n") ==
        "-ERR timeout is not a float or out of range\r\n");
  CHECK(server.blocked().size() == 0);
}

TEST_CASE_FIXTURE(redis_stage, "what came after the client had looked is not missed") {
  send("BLPOP q 0\r\n");
  hold("q", list_of(1)); // nobody waits yet
  asked();
  answer(nothing);
  CHECK(asked() == "write .again BLPOP q 0\n");
}

TEST_CASE_FIXTURE(three_workers, "as many try as there are elements, in the order in which they came") {
  hold("q", list_of(2));
  CHECK(waiting() == 2);
  held.clear(); // both have taken theirs, and are told one after the other
  CHECK(answer(element) == element);
  CHECK_FALSE(client.is_blocked());
  CHECK(answer(element) == element);
  CHECK_FALSE(second.is_blocked());
  CHECK(third.is_blocked());
  CHECK(waiting() == 0);
}

TEST_CASE_FIXTURE(three_workers, "who comes too late keeps its place") {
  hold("q", list_of(1));
  held.clear(); // another server's client was faster
  CHECK(answer(nothing) == "");
  hold("q", list_of(1));
  CHECK(waiting() == 1);
  CHECK(answer(element) == element);
  CHECK_FALSE(client.is_blocked());
}

TEST_CASE_FIXTURE(three_workers, "whoever can't take its element leaves it to the next") {
  hold("q", list_of(1));
  CHECK(answer("-WRONGTYPE of the destination\r\n").starts_with("-WRONGTYPE"));
  CHECK(waiting() == 1);
  second.cut_off();
  CHECK(waiting() == 2);
  answer_nth(1, element);
  CHECK_FALSE(third.is_blocked());
}

TEST_CASE_FIXTURE(three_workers, "a client that is gone takes nothing") {
  client.end_input();
  CHECK(client.is_over());
  second.cut_off();
  hold("q", list_of(1));
  CHECK(waiting() == 1);
  CHECK(answer(element) == element);
  CHECK_FALSE(third.is_blocked());
}

TEST_CASE_FIXTURE(redis_stage, "a client that is gone while it looks doesn't wait") {
  CHECK(send("BLPOP q 0\r\nBLPOP q 0\r\n") == "");
  client.end_input();
  CHECK(answer(nothing) == nothing);
  CHECK(client.is_over());
  CHECK(waiting() == 0);
}

TEST_CASE_FIXTURE(redis_stage, "a client waits as long as it has said, by this server's clock") {
  send("BLPOP q 0.05\r\nPING\r\n");
  answer(nothing);
  CHECK(client.wants_input()); // else nobody would see it go
  CHECK(server.next_event() == server.now() + 50ms);
  pass(49ms);
  CHECK(read(client) == "");
  pass(1ms);
  CHECK(woken == std::vector{&client});
  CHECK(read(client) == nothing + "+PONG\r\n");
  hold("q", list_of(1));
  CHECK(waiting() == 0);
}

TEST_CASE_FIXTURE(redis_stage, "a client whose time is over while it tries gets what it finds") {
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

TEST_CASE_FIXTURE(redis_stage, "who waits for a list has no use for a set") {
  send("BLPOP q 0\r\n");
  answer(nothing);
  hold("q", {"set", 1});
  CHECK(waiting() == 0);
}

TEST_CASE_FIXTURE(three_workers, "CLIENT UNBLOCK ends a wait") {
  redis::connection other(server, "127.0.0.1:50004", "127.0.0.1:6379");
  CHECK(send(other, "CLIENT LIST ID 2\r\n").find(" flags=b ") != std::string::npos);
  CHECK(send(other, "INFO clients\r\n").find("blocked_clients:3") != std::string::npos);
  CHECK(send(other, "CLIENT UNBLOCK 1\r\nCLIENT UNBLOCK 2 error\r\nCLIENT UNBLOCK 1\r\n") ==
        ":1\r\n:1\r\n:0\r\n");
  CHECK(read(client) == nothing);
  CHECK(read(second) == "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n");
  hold("q", list_of(1));
  held.clear();
  CHECK(send(other, "CLIENT UNBLOCK 3\r\n") == ":1\r\n"); // it tries already
  CHECK(read(third) == "");
  CHECK(answer(nothing) == nothing);
}

TEST_CASE_FIXTURE(three_workers, "while writes pause, nobody takes anything") {
  redis::connection other(server, "127.0.0.1:50004", "127.0.0.1:6379");
  send(other, "CLIENT PAUSE 100 WRITE\r\n");
  hold("q", list_of(1));
  CHECK(waiting() == 0);
  pass(100ms);
  CHECK(waiting() == 1);
}

TEST_CASE_FIXTURE(redis_stage, "in a transaction nobody waits") {
  send("MULTI\r\nBLPOP q 0\r\nEXEC\r\n");
  CHECK(asked() == "write .transaction 0 3 BLPOP q 0\n");
  CHECK(answer("*1\r\n*-1\r\n") == "*1\r\n*-1\r\n");
}
