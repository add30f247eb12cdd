// CLIENT TRACKING on one node. server/test/sim/tracking_test.cpp has the cases that need a cluster.

#include "server/test/resp/node_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test::resp_tracking_test {

using namespace std::chrono_literals;

namespace {

/// `first` uses RESP3.
struct tracking_fixture : test::node_fixture {
  tracking_fixture() { send(first, "HELLO 3"); }
  static std::string invalidation(std::string_view key) {
    return fmt::format(R"(["invalidate" ["{}"]])", key);
  }
  const std::string all_invalid = R"(["invalidate" nil])";
};

} // namespace

TEST_SUITE_BEGIN("redis: tracking");

TEST_CASE_FIXTURE(tracking_fixture, "every way to read a key tracks it until its first change") {
  send(first, "CLIENT TRACKING ON");
  for (const auto* const reader :
       {"GET k", "MGET a k", "MULTI;GET k;EXEC", "MULTI;SET k 0;GET k;EXEC",
        R"lua(EVAL "redis.call('get', 'k')" 0)lua", R"lua(EVAL_RO "redis.call('get', 'k')" 0)lua",
        R"lua(MULTI;EVAL "redis.call('set', 'k', 0) redis.call('get', 'k')" 0;EXEC)lua"}) {
    CAPTURE(reader);
    send(first, reader);
    apply_remote("SET k 1");
    apply_remote("SET k 2");
    CHECK(read(first) == invalidation("k"));
  }
  send(first, R"(SET k 3;EVAL "return 1" 1 k)");
  apply_remote("SET k 4");
  CHECK(read(first) == "");
}

TEST_CASE_FIXTURE(tracking_fixture,
                  "an invalidation follows the reply of the read, and of the client's write") {
  CHECK(send(first, "CLIENT TRACKING ON;MULTI;GET k;INCR k;EXEC") ==
        "OK; OK; QUEUED; QUEUED; [nil 1]; " + invalidation("k"));
  hold();
  send(first, "GET k;BLPOP q 0");
  step();
  apply_remote("INCR k");
  CHECK(read(first) == R"("1"; )" + invalidation("k")); // although BLPOP is still pending
}

TEST_CASE_FIXTURE(tracking_fixture, "NOLOOP hides a client's writes, but not the expiry of its keys") {
  CHECK(send(first, "CLIENT TRACKING ON NOLOOP;GET k;SET k 1 PX 5;GET k") == R"(OK; nil; OK; "1")");
  advance(10ms);
  CHECK(read(first) == invalidation("k"));
  send(first, "HSET h a 1 b 2;HPEXPIRE h 5 FIELDS 1 a;HGETALL h");
  advance(10ms);
  CHECK(read(first) == invalidation("h"));
}

TEST_CASE_FIXTURE(tracking_fixture, "a key is invalidated when it expires, even if it is reclaimed later") {
  send(second, R"lua(EVAL "for i = 1, 6000 do redis.call('set', i, 1, 'px', 5) end" 0;SET k 1 PX 6)lua");
  send(first, "CLIENT TRACKING ON;GET k");
  advance(10ms);
  CHECK(read(first) == invalidation("k"));
}

TEST_CASE_FIXTURE(tracking_fixture, "a change that cannot be listed invalidates all keys") {
  send(first, "CLIENT TRACKING ON NOLOOP");
  for (const auto* const writer :
       {"FLUSHALL", "FLUSHDB", "SWAPDB 1 2",
        R"lua(EVAL "for i = 1, 5 do redis.call('set', string.rep(i, 1e6), 1) end" 0)lua"}) {
    CAPTURE(writer);
    send(first, "GET k");
    send(second, writer);
    CHECK(read(first) == all_invalid);
    CHECK(server().tracking().table().key_count() == 0);
  }
  CHECK(send(first, R"lua(EVAL "redis.call('get', string.rep('k', 2e6))" 0)lua") == "nil; " + all_invalid);
  send(first, "CLIENT TRACKING OFF");
  CHECK(send(first, "MULTI;CLIENT TRACKING ON;GET k;EXEC").ends_with(all_invalid));
}

TEST_CASE_FIXTURE(tracking_fixture, "CLIENT CACHING applies to the next command or transaction") {
  send(first, "CLIENT TRACKING ON OPTIN;GET a;CLIENT CACHING YES;GET b;GET c;"
              "CLIENT CACHING YES;MULTI;PTTL d;GET e;EXEC;GET f");
  apply_remote("MSET a 1 b 1 c 1 e 1 f 1");
  CHECK(read(first) == invalidation("b") + "; " + invalidation("e"));
  send(first,
       "CLIENT TRACKING OFF;CLIENT TRACKING ON OPTOUT;CLIENT CACHING NO;GET a;CLIENT CACHING NO;GET;GET b");
  apply_remote("DEL a b");
  CHECK(read(first) == invalidation("b"));
}

TEST_CASE_FIXTURE(tracking_fixture, "BCAST sends the keys of each prefix together, and rejects overlaps") {
  CHECK(send(first, "CLIENT TRACKING ON BCAST PREFIX a: PREFIX b") == "OK");
  apply_remote("MSET a:2 1 b 1 a 1 a:1 1 c 1");
  CHECK(read(first) == R"(["invalidate" ["a:1" "a:2"]]; )" + invalidation("b"));
  CHECK(send(first, "CLIENT TRACKING ON BCAST PREFIX a")
            .starts_with("ERR Prefix 'a' overlaps with an existing"));
  CHECK(send(first, "CLIENT TRACKING ON BCAST PREFIX x PREFIX xy").starts_with("ERR Prefix 'x' overlaps"));
  CHECK(send(first, "CLIENT TRACKINGINFO") ==
        R"({"flags" {"bcast" "on"} "prefixes" ["a:" "b"] "redirect" 0})");
}

TEST_CASE_FIXTURE(tracking_fixture, "REDIRECT reaches a RESP2 subscriber, and reports when that has gone") {
  send(second, "SUBSCRIBE __redis__:invalidate");
  CHECK(send(first, "CLIENT TRACKING ON REDIRECT 99").starts_with("ERR The client ID"));
  CHECK(send(first, "CLIENT TRACKING ON REDIRECT 2;CLIENT GETREDIR;MGET a b") == "OK; 2; [nil nil]");
  apply_remote("SET a 1");
  CHECK(read(second) == R"(["message" "__redis__:invalidate" ["a"]])");
  send(second, "QUIT");
  apply_remote("SET b 1");
  CHECK(read(first) == R"(["tracking-redir-broken" 2])");
}

TEST_CASE_FIXTURE(tracking_fixture, "the tracking table is bounded, and costs nothing without clients") {
  send(second, "CONFIG SET tracking-table-max-keys 2");
  CHECK(send(first, "CLIENT TRACKING ON;MGET a b c") == "OK; [nil nil nil]; " + invalidation("a"));
  for (int n = 0; n < 100; ++n)
    send(connect(), "CLIENT TRACKING ON;GET b;QUIT");
  CHECK(server().tracking().table().item_count() < 5);
  std::optional<resp::router_settings> sent;
  on_requests = [&](const resp::request_batch& batch) { sent = batch.settings; };
  send(first, "RESET");
  CHECK(server().tracking().table().bytes() == 0);
  CHECK_FALSE(sent.value().wants_modified_keys);
}

TEST_CASE_FIXTURE(tracking_fixture, "BCAST names only the keys that the user may read") {
  send(third, "ACL SETUSER app on nopass +@all ~app:* %W~log:* (%R~shared:* +get)");
  CHECK(send(first, "AUTH app x;CLIENT TRACKING ON BCAST") == "OK; OK");
  apply_remote("SET secret:1 1 PX 5");
  advance(10ms);
  CHECK(read(first) == "");
  apply_remote("MSET secret:1 1 app:1 1 log:1 1 shared:1 1");
  CHECK(read(first) == R"(["invalidate" ["app:1" "shared:1"]])");
}

TEST_CASE_FIXTURE(tracking_fixture, "a client that loses keys drops its cache, and hears no more of them") {
  for (const std::string mode : {"", " BCAST"}) {
    CAPTURE(mode);
    send(third, "ACL SETUSER app on nopass +@all ~a ~b;ACL SETUSER other on nopass +@all ~c");
    send(first, "CLIENT TRACKING OFF;AUTH app x;CLIENT TRACKING ON" + mode + ";MGET a b");
    send(third, "MULTI;ACL SETUSER app resetkeys ~b;SET a 1;EXEC");
    CHECK(read(first) == all_invalid);
    CHECK(send(first, "AUTH other x").find(all_invalid) != std::string::npos);
    apply_remote("SET b 1");
    CHECK(read(first) == "");
  }
}

TEST_CASE_FIXTURE(tracking_fixture, "a client whose user is deleted does not get the keys of default") {
  send(third, "ACL SETUSER app on nopass +@all ~app:*");
  send(first, "AUTH app x;CLIENT TRACKING ON BCAST");
  hold();
  send(first, "GET app:1");
  apply_remote("ACL DELUSER app");
  apply_remote("SET secret 1");
  step();
  CHECK(read(first).find("secret") == std::string::npos);
}

TEST_CASE_FIXTURE(tracking_fixture, "REDIRECT names a key only if both users may read it") {
  send(third, "ACL SETUSER a on nopass +@all ~a ~both;ACL SETUSER b on nopass +@all &* ~b ~both");
  send(second, "AUTH b x;SUBSCRIBE __redis__:invalidate");
  send(first, "AUTH a x;CLIENT TRACKING ON BCAST REDIRECT 2");
  apply_remote("MSET b 1 both 1");
  CHECK(read(second) == R"(["message" "__redis__:invalidate" ["both"]])");
  apply_remote("SET a 1");
  CHECK(read(second) == R"(["message" "__redis__:invalidate" nil])");
}

TEST_CASE_FIXTURE(tracking_fixture, "a key whose permission takes too long to check invalidates all keys") {
  send(third, "ACL SETUSER slow on nopass +@all ~*" + std::string(1'000, 'a') + 'b');
  send(first, "AUTH slow x;CLIENT TRACKING ON BCAST");
  apply_remote("SET " + std::string(5'000, 'a') + " 1");
  CHECK(read(first) == all_invalid);
}

TEST_SUITE_BEGIN("redis: MONITOR, CLIENT PAUSE and MULTI");

TEST_CASE_FIXTURE(test::node_fixture, "MONITOR shows transactions and scripts in the order of execution") {
  send(first, "MONITOR");
  send(
      second,
      R"lua(SET k 1;PING;CLIENT LIST;MULTI;GET k;SELECT 1;EVAL "redis.call('get','a') redis.call('incr','b')" 0;)lua"
      R"lua(EXEC;EVAL_RO "redis.call('ping')" 0;BLPOP q 0)lua");
  const auto lines = read_bytes(first);
  std::string shown; // the database, whether Lua has called the command, and its name
  for (auto at = lines.find(" ["); at != lines.npos; at = lines.find(" [", at + 1)) {
    const auto name = lines.find('"', at) + 1;
    shown += fmt::format("{}{}:{} ", lines[at + 2], lines[at + 4] == 'l' ? "lua" : "",
                         lines.substr(name, lines.find('"', name) - name));
  }
  CHECK(shown ==
        "0:SET 0:PING 0:MULTI 0:GET 1:SELECT 1:EVAL 1lua:get 1lua:incr 1:EXEC 1:EVAL_RO 1lua:ping 1:BLPOP ");
}

TEST_CASE_FIXTURE(test::node_fixture, "CLIENT PAUSE WRITE lets read-only transactions and scripts run") {
  send(first, "CLIENT PAUSE 100 WRITE");
  CHECK(send(second, R"(MULTI;GET k;EXEC;EVAL "#!lua flags=no-writes\nreturn 1" 0;EVAL "return 2" 0)") ==
        "OK; QUEUED; [nil]; 1");
  CHECK(server().peers().totals().blocked == 1);
  advance(100ms);
  CHECK(read(second) == "2");
}

TEST_CASE_FIXTURE(test::node_fixture, "above maxmemory, MULTI does not queue a command that needs memory") {
  send(first, "CONFIG SET maxmemory 1");
  CHECK(send(first, "MULTI;GET k;SET k 1;EXEC") ==
        "OK; QUEUED; OOM command not allowed when used memory > 'maxmemory'.; "
        "EXECABORT Transaction discarded because of previous errors.");
  CHECK(send(first, "CONFIG SET maxmemory 0;MULTI;SET k 1;EXEC") == "OK; OK; QUEUED; [OK]");
}

} // namespace troupe::test::resp_tracking_test
