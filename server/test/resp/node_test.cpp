// Behaviour that depends on both the protocol layer and the keyspace.

#include "server/test/resp/node_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test::node_test {

using namespace std::chrono_literals;

namespace {

const std::string create_group = "XGROUP CREATE q g $ MKSTREAM";
const std::string read_group = "XREADGROUP GROUP g c BLOCK 0 STREAMS q >";
const std::string stream_deleted =
    "NOGROUP No such key 'q' or consumer group 'g' in XREADGROUP with GROUP option";
const std::string stream_entry = R"([["q" [["1-1" ["f" "item"]]]]])";
const std::string oom = "OOM command not allowed when used memory > 'maxmemory'.";

/// Every blocking command that writes, with a command that serves it.
const std::pair<std::string, std::string> blocking_writes[] = {{"BLPOP k 0", "RPUSH k item"},
                                                               {"BRPOP k 0", "RPUSH k item"},
                                                               {"BLMOVE k to LEFT LEFT 0", "RPUSH k item"},
                                                               {"BRPOPLPUSH k to 0", "RPUSH k item"},
                                                               {"BLMPOP 0 1 k LEFT", "RPUSH k item"},
                                                               {"BZPOPMIN k 0", "ZADD k 1 item"},
                                                               {"BZPOPMAX k 0", "ZADD k 1 item"},
                                                               {"BZMPOP 0 1 k MIN", "ZADD k 1 item"},
                                                               {read_group, "XADD q 1-1 f item"}};

} // namespace

TEST_SUITE_BEGIN("redis: with a keyspace");

// ---- unblocking

TEST_CASE("an unblocked consumer can unblock or kill another consumer that is being woken") {
  for (const std::string action : {"CLIENT UNBLOCK 2", "CLIENT KILL ID 2"}) {
    node_fixture node;
    node.apply_remote(create_group);
    node.apply_remote("XGROUP CREATE p g $ MKSTREAM");
    // The action shares the read barrier of the first command, and so runs between the two wake-ups.
    node.send(node.first, fmt::format("CLIENT UNPAUSE;{};{}", read_group, action));
    node.send(node.second, "XREADGROUP GROUP g c BLOCK 0 STREAMS p >");
    node.hold();
    CHECK(node.apply_remote("DEL q") == "1");
    CHECK(node.apply_remote("DEL p") == "1");
    node.step();
    CHECK(node.read(node.first) == stream_deleted + "; 1");
    node.step();
    CHECK(node.is_closed(node.second) == action.starts_with("CLIENT KILL"));
    CHECK(node.read(node.second) ==
          (node.is_closed(node.second)
               ? ""
               : "NOGROUP No such key 'p' or consumer group 'g' in XREADGROUP with GROUP option"));
  }
}

TEST_CASE_FIXTURE(node_fixture, "unblocking one consumer can evict the next") {
  apply_remote(create_group);
  send(first, read_group + ";ECHO " + std::string(200, 'e'));
  send(second, "CLIENT SETNAME " + std::string(2'000, 'n') + ";" + read_group);
  server().settings().max_client_memory = 1'000;
  apply_remote("DEL q");
  CHECK(read(first).starts_with(stream_deleted));
  CHECK(is_closed(second));
}

TEST_CASE_FIXTURE(node_fixture, "a pipeline does not resume in the middle of a write") {
  apply_remote(create_group);
  send(first, read_group + ";SUBSCRIBE news");
  CHECK(send(second, "MULTI;DEL q;PUBLISH news x;EXEC").ends_with("[1 0]"));
  CHECK(!connection(first).subscriptions.is_empty());
}

TEST_CASE_FIXTURE(node_fixture, "a pipeline does not resume inside another client's command") {
  send(first, "BLPOP k 0;CLIENT SETNAME resumed");
  send(second, "CLIENT PAUSE 1000;GET k;CLIENT SETNAME resumed");
  CHECK(send(third, "CLIENT UNPAUSE;CLIENT UNBLOCK 1;CLIENT LIST").find("resumed") == std::string::npos);
  CHECK(connection(first).session.name == "resumed");
  CHECK(connection(second).session.name == "resumed");
}

TEST_CASE_FIXTURE(node_fixture, "a blocked consumer does not see the intermediate state of a transaction") {
  apply_remote(create_group);
  send(first, read_group);
  send(second, "MULTI;RENAME q other;RENAME other q;EXEC;XADD q 1-1 f item");
  CHECK(read(first) == stream_entry);
}

TEST_CASE_FIXTURE(node_fixture, "a pipelined blocking pop does not overtake a client that has waited") {
  send(first, "BLPOP k 0");
  CHECK(send(second, "RPUSH k item;BLPOP k 0") == "1");
  CHECK(read(first) == R"(["k" "item"])");
}

TEST_CASE("blocking writes are served after a pause") {
  for (const auto& [blocking, write] : blocking_writes) {
    node_fixture node;
    node.apply_remote(create_group);
    node.send(node.first, blocking);
    node.send(node.second, "CLIENT PAUSE 1000 WRITE");
    node.apply_remote(write);
    CHECK(node.read(node.first) == "");
    node.advance(1000ms);
    CHECK(node.read(node.first).find("item") != std::string::npos);
  }
}

TEST_CASE_FIXTURE(node_fixture, "a blocked XREAD is served while only writes are paused") {
  send(first, "XREAD BLOCK 0 STREAMS q $");
  send(second, "CLIENT PAUSE 1000 WRITE");
  apply_remote("XADD q 1-1 f item");
  CHECK(read(first) == stream_entry);
}

TEST_CASE("clients stay blocked across a snapshot install, and are woken by data in a snapshot") {
  for (const auto& [blocking, write] : blocking_writes) {
    node_fixture node;
    node.apply_remote(create_group);
    node.send(node.first, blocking);
    node.install_snapshot();
    CHECK(node.read(node.first) == "");
    node.fall_behind();
    node.apply_remote(write);
    node.install_snapshot();
    CHECK(node.read(node.first).find("item") != std::string::npos);
  }
}

// ---- arguments of blocking commands

TEST_CASE_FIXTURE(node_fixture, "a group or consumer named BLOCK is not an option") {
  apply_remote("XGROUP CREATE q block $ MKSTREAM");
  CHECK(send(first, "XREADGROUP GROUP block c STREAMS q >") == "nil");
  CHECK(
      send(second, R"(EVAL "return redis.call(unpack(ARGV)) " 0 XREADGROUP GROUP block block STREAMS q >)") ==
      "nil");
}

TEST_CASE("stream reads use the right BLOCK timeout with ambiguous or extreme arguments") {
  for (const std::string command :
       {"XREADGROUP GROUP g streams BLOCK 100 STREAMS q >",
        "XREADGROUP BLOCK 100 GROUP g streams STREAMS q >", "XREAD BLOCK 1 BLOCK 100 STREAMS q $",
        "XREAD BLOCK 9223372036854775807 STREAMS q $",
        "XREAD BLOCK 0 STREAMS q p $ 18446744073709551615-18446744073709551615"}) {
    CAPTURE(command);
    node_fixture node;
    node.apply_remote(create_group);
    CHECK(node.send(node.first, command) == "");
    node.advance(99ms);
    node.apply_remote("XADD q 1-1 f item");
    CHECK(node.read(node.first) == stream_entry);
  }
}

TEST_CASE_FIXTURE(node_fixture, "INFO reports the size of the Lua heap") {
  CHECK(send(first, "INFO memory").find("used_memory_lua:0") != std::string::npos);
  send(first, R"(EVAL_RO "return 1" 0)");
  CHECK(send(first, "INFO memory").find("used_memory_lua:0") == std::string::npos);
}

// ---- WATCH

TEST_CASE("WATCH detects a key that was created and then removed") {
  for (const std::string commands :
       {"SET w 1;DEL w", "SET w 1 PX 5", "SET w 1;RENAME w x", "SET x 1;RENAME x w;GETDEL w",
        "SET w 1;MOVE w 1", "SET w 1;FLUSHALL", "RPUSH w 1;LPOP w", "SET w 1;SWAPDB 0 1",
        "SET w 1;DEL w;WATCH w", "SELECT 1;SET w 1;SWAPDB 0 1;SWAPDB 0 1"}) {
    CAPTURE(commands);
    node_fixture node;
    node.send(node.first, "WATCH w");
    node.install_snapshot();
    node.send(node.second, commands);
    node.advance(10ms);
    CHECK(node.send(node.first, "MULTI;SET w 2;EXEC") == "OK; QUEUED; nil");
    CHECK(keyspace_snapshot(node.local()) == keyspace_snapshot(node.remote()));
  }
}

TEST_CASE_FIXTURE(node_fixture, "WATCH detects a key that was swapped out and back") {
  send(first, "SET w 1;WATCH w");
  fall_behind();
  CHECK(apply_remote("SWAPDB 0 1") == "OK");
  CHECK(apply_remote("SWAPDB 0 1") == "OK");
  install_snapshot();
  CHECK(send(first, "MULTI;EXEC") == "OK; nil");
  CHECK(send(first, "WATCH w;SWAPDB 0 0;MULTI;EXEC") == "OK; OK; OK; []");
}

TEST_CASE_FIXTURE(node_fixture, "WATCH on an absent key ignores unrelated writes") {
  send(first, "SET w 1;DEL w;WATCH w");
  send(second, "WATCH w;DEL w;SET x 1;DEL x;SET y 1;SWAPDB 0 1;SELECT 2;SET w 1;FLUSHALL");
  install_snapshot();
  CHECK(send(first, "MULTI;SET w 2;EXEC") == "OK; QUEUED; [OK]");
}

TEST_CASE("the table of watched absent keys evicts the least recently watched one") {
  store::watch_table table;
  std::uint64_t version = 0;
  for (std::uint64_t hash = 1; hash <= store::watch_table::capacity; ++hash)
    table.watch({0, hash}, ++version);
  CHECK(table.watch({0, 1}, ++version) == 1);
  table.watch({1, 1}, ++version);
  CHECK(table.markers().size() == store::watch_table::capacity);
  CHECK(table.version_of({0, 1}) == 1);
  CHECK(table.version_of({0, 2}) == 0);
}

TEST_CASE("WATCH accepts an absent key beside a node of the next version") {
  node_fixture node({.remote_version = store::latest_cluster_version + 1});
  REQUIRE(node.local().state().keyspace().state().version == store::latest_cluster_version);
  CHECK(node.send(node.first, "WATCH w;SET w 1;MULTI;EXEC") == "OK; OK; OK; nil");
}

// ---- maxmemory

TEST_CASE_FIXTURE(node_fixture, "an empty store exceeds a maxmemory of one byte") {
  CHECK(send(first, "CONFIG SET maxmemory 1;SET k v") == "OK; " + oom);
}

TEST_CASE_FIXTURE(node_fixture, "maxmemory applies to the clients of all nodes") {
  send(first, "SELECT 2;SET k v;SET lock v;CONFIG SET maxmemory 1");
  CHECK(send(first, R"(EVAL "return redis.call('del','lock') " 0)") == "1");
  const std::string set = R"(EVAL "return redis.pcall('set','new',1) " 0)";
  CHECK(send(first, set) == oom);
  CHECK(send(first, "MULTI;" + set + ";EXEC") == "OK; QUEUED; [" + oom + "]");
  CHECK(keyspace_snapshot(local()) == keyspace_snapshot(remote()));
  apply_remote(set);
  CHECK(send(second, "EXISTS new") == "0");
}

TEST_CASE_FIXTURE(node_fixture, "a script that is denied for lack of memory aborts its whole transaction") {
  send(first, R"(SELECT 2;SET k v;MULTI;DEL k;EVAL "#!lua\nreturn 1" 0)");
  send(second, "CONFIG SET maxmemory 1");
  CHECK(send(first, "EXEC;EXISTS k") == "EXECABORT Transaction discarded because of: " + oom + "; 1");
}

// ---- Pub/Sub

TEST_CASE_FIXTURE(node_fixture, "a publisher gets its reply before its own message") {
  receive(first, "HELLO 3\r\nSUBSCRIBE a\r\n");
  read_bytes(first);
  receive(first, "PUBLISH a x\r\n");
  CHECK(read_bytes(first) == ":1\r\n>3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nx\r\n");
}

TEST_CASE_FIXTURE(node_fixture, "PUBLISH replies with this node's receivers, also inside a transaction") {
  send(first, "SUBSCRIBE a;PSUBSCRIBE *");
  CHECK(send(second, "PUBLISH a x") == "2");
  CHECK(send(second, "MULTI;PUBLISH b x;INCRBY n 0;PING;SPUBLISH a x;PUBLISH a x;EXEC")
            .ends_with("[1 0 PONG 0 2]"));
  read(first);
  apply_remote("PUBLISH b remote");
  CHECK(read(first) == R"(["pmessage" "*" "b" "remote"])");
}

TEST_CASE_FIXTURE(node_fixture, "each PUBLISH of a transaction gets its count, and no other reply changes") {
  send(first, "SUBSCRIBE a b;SSUBSCRIBE s");
  send(second, "SUBSCRIBE a");
  CHECK(send(third,
             R"lua(MULTI;EXISTS k;PUBLISH a x;PING;MGET k k;PUBLISH none x;INCRBY k x;SPUBLISH s x;)lua"
             R"lua(EVAL "return redis.call('publish', 'a', 'x')" 0;PUBLISH b x;EXISTS k;EXEC)lua")
            .ends_with("[0 2 PONG [nil nil] 0 ERR value is not an integer or out of range 1 0 1 0]"));
  CHECK(send(third, "PUBLISH a x;MULTI;PUBLISH b x;EXEC;EXISTS k") == "2; OK; QUEUED; [1]; 0");
}

TEST_CASE_FIXTURE(node_fixture, "dropped messages disconnect only the subscribers that miss them") {
  send(first, "CONFIG SET max-request-memory 1gb;SUBSCRIBE quiet");
  send(second, "PSUBSCRIBE la?e");
  send(third, R"(EVAL "for i = 1, 700000 do redis.call('publish', 'loud', 'x') end )"
              R"(redis.call('publish', 'late', 'x') " 0)");
  CHECK_FALSE(is_closed(first));
  CHECK(is_closed(second));
}

TEST_CASE_FIXTURE(node_fixture, "notifications of a disabled class do not count towards the limit") {
  send(first, "CONFIG SET notify-keyspace-events Ex max-request-memory 1gb;SUBSCRIBE quiet");
  CHECK(send(second, R"(EVAL "for i = 1, 700000 do redis.call('incr', 'k') end" 0)") == "nil");
  CHECK_FALSE(is_closed(first));
}

TEST_CASE_FIXTURE(node_fixture, "a client that MONITOR disconnects does not go on to block") {
  send(first, "MONITOR");
  const std::string key(resp::pubsub_output_limit / 4, '\x01'); // quoted as four bytes each
  receive(first, "*4\r\n$5\r\nBLPOP\r\n$1\r\nq\r\n$" + std::to_string(key.size()) + "\r\n" + key +
                     "\r\n$1\r\n0\r\n");
  CHECK(is_closed(first));
  CHECK(send(second, "RPUSH q a") == "1");
  CHECK(send(second, "LLEN q") == "1");
}

// ---- CLIENT REPLY

TEST_CASE_FIXTURE(node_fixture, "CLIENT REPLY SKIP applies to the next command, also after EXEC or a pause") {
  send(first, "MULTI;GET k;CLIENT REPLY SKIP;EXEC");
  CHECK(send(first, "INCR n;INCR n") == "2");
  send(first, "CLIENT PAUSE 10;CLIENT REPLY SKIP;INCR n;INCR n");
  advance(10ms);
  CHECK(read(first) == "4");
}

// ---- EXEC

TEST_CASE_FIXTURE(node_fixture, "every rejected EXEC replies EXECABORT, and ends the transaction") {
  const std::string aborted = "EXECABORT Transaction discarded because of: ";
  CHECK(send(first, "MULTI;EXEC now;PING") ==
        "OK; " + aborted + "wrong number of arguments for 'exec' command; PONG");
  send(first, "ACL SETUSER u on nopass +@all -exec;CONFIG SET requirepass secret");
  const auto id = connect();
  CHECK(send(id, "EXEC") == aborted + "NOAUTH Authentication required.");
  CHECK(send(id, "AUTH u x;EXEC").starts_with("OK; " + aborted + "NOPERM"));
}

// ---- diagnosis

TEST_CASE_FIXTURE(node_fixture, "the reports on latency and memory are text") {
  for (const auto* const command : {"LATENCY DOCTOR", "MEMORY DOCTOR", "MEMORY MALLOC-STATS"})
    CHECK_MESSAGE(send(first, command).starts_with('"'), command);
  CHECK(send(first, "LATENCY DOCTOR").find("from arrival to reply: 3 samples") != std::string::npos);
  CHECK(send(first, "LATENCY GRAPH fork") == "ERR No samples available for event 'fork'");
}

} // namespace troupe::test::node_test
