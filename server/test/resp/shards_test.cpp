// What the clients of one shard see. server/test/sim/shards_clients_test.cpp has the cases that need several.

#include "server/resp/monitoring/metrics.hpp"
#include "server/resp/monitoring/problems.hpp"
#include "server/test/resp/node_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test::sharded {

using namespace std::chrono_literals;

bool has(const std::string& text, std::string_view part) { return text.find(part) != std::string::npos; }

cluster::reported_node node_of(const std::string& shard, const std::string& name, std::uint16_t port,
                               bool is_leader) {
  return {.node = {resp::cluster_node_id(shard, std::to_string(port)), name, name + ":17", name, port},
          .is_leader = is_leader,
          .is_online = true};
}

/// The leader of the shard `aa`, on port 1. It does not enable the slots by itself, because it never learns
/// that the other node is sharded too.
struct new_shard : node_fixture {
  new_shard() : node_fixture({.topology = resp::topology::sharded, .loses_reports = true}) {
    set_leader(true);
  }

  std::string problems() {
    std::string text;
    for (const auto& found : resp::find_problems(server()))
      text += found.text + "\n";
    return text;
  }
};

/// `aa` has the lower half of the slots, with the keys `b` and `c`. `bb` has the rest, with `a`.
struct two_shards : new_shard {
  static constexpr cluster::hash_slot slot_of_b = 3'300;
  const std::string to_target = "MOVED 3300 x:2";
  const std::string to_source = "MOVED 3300 127.0.0.1:1";
  const std::string target_id = resp::cluster_node_id("bb", "2");

  two_shards() {
    target.table.assign({{8'192, 16'383}, "bb", 1});
    REQUIRE(change_shard(cluster::enable_slots{"aa"}) == "OK");
    REQUIRE(change_shard(cluster::claim_slots{{{0, 8'191}}}) == "OK");
    REQUIRE(change_shard(cluster::add_shard{target}) == "OK");
    report(target_status());
  }

  cluster::shard_status target_status() const {
    return {{1},
            {1},
            {.name = "bb", .table = target.table},
            {node_of("bb", "x", 2, true), node_of("bb", "y", 3, false)}};
  }
  /// The status arrives from the first node that it lists.
  void report(cluster::shard_status status) {
    status.version.value = cluster::latest_cluster_version;
    const auto& sender = status.nodes.front().node;
    deliver(cluster::from_shard{{status.state.name, sender.name, sender.peer_address}, status});
  }

  // These move the slot of `b`.
  void freeze() { REQUIRE(change_shard(cluster::start_move{slot_of_b, "bb", true}) == "OK"); }
  void cancel() { REQUIRE(change_shard(cluster::cancel_move{move_id(), "test"}) == "OK"); }
  void release() { REQUIRE(change_shard(cluster::release_slot{move_id()}) == "OK"); }
  void finish() { REQUIRE(change_shard(acquisition()) == "OK"); }
  /// The other node takes over, and this one gets no entries until a snapshot.
  void lose_contact() {
    set_leader(false);
    fall_behind();
  }

  cluster::move_id move_id() const { return remote().state().keyspace().state().shard->outgoing.value().id; }
  cluster::learn_slots acquisition() {
    target.table.assign({{slot_of_b, slot_of_b}, "bb", 2});
    return {target};
  }

  cluster::shard_knowledge target{.sender = {.name = "bb"}};
};

TEST_SUITE_BEGIN("redis: shards");

// ---- redirects

TEST_CASE_FIXTURE(new_shard, "a shard serves no key before its slots are enabled and all have an owner") {
  const auto check_refusals = [&] {
    for (const auto* const line :
         {"SET b 1", "GET b", "WATCH b;UNWATCH", "BLPOP b 0", "SSUBSCRIBE b", "MULTI;SET b 1;EXEC"})
      CHECK_MESSAGE(has(send(first, line), "CLUSTERDOWN Hash slot not served"), std::string(line));
    CHECK(has(send(first, "CLUSTER INFO"), "cluster_state:fail"));
  };
  check_refusals();
  CHECK(has(send(first, "INFO shards"), "shard_state:starting"));
  CHECK(!has(send(first, "INFO shards"), "shard_slots"));
  for (const auto* const line : {"CLUSTER SLOTS", "CLUSTER SHARDS", "CLUSTER NODES"})
    CHECK(has(send(first, line), "CLUSTERDOWN This node does not know the owners"));
  REQUIRE(change_shard(cluster::enable_slots{"aa"}) == "OK");
  REQUIRE(change_shard(cluster::claim_slots{{{0, 8'191}}}) == "OK");
  check_refusals();
  CHECK(has(problems(), "8192 hash slots have no owner"));
  REQUIRE(change_shard(cluster::claim_slots{{{8'192, 16'383}}}) == "OK");
  CHECK(send(first, "SET b 1") == "OK");
  CHECK(!has(problems(), "slots"));
}

TEST_CASE_FIXTURE(two_shards, "every way to use a foreign slot is redirected, and counts as rejected") {
  for (const auto* const line : {"GET a", "SET a 1", "WATCH a", "BLPOP a 0", "XREAD BLOCK 0 STREAMS a $",
                                 R"(EVAL "return 1" 1 a)", "SSUBSCRIBE a"})
    CHECK_MESSAGE(send(first, line) == "MOVED 15495 x:2", std::string(line));
  CHECK(send(first, "MULTI;SET a 1;CLIENT SETNAME n;EXEC;CLIENT GETNAME") ==
        "OK; QUEUED; QUEUED; MOVED 15495 x:2; nil");
  const auto info = send(first, "INFO commandstats errorstats");
  CHECK(has(info, "errorstat_MOVED:count=8"));
  CHECK(has(info, "cmdstat_get:calls=0,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0"));
}

TEST_CASE_FIXTURE(two_shards, "clients are sent to a follower of a shard whose leader has fallen silent") {
  advance(2s);
  CHECK(send(first, "GET a") == "MOVED 15495 y:3");
  CHECK(has(send(first, "CLUSTER SLOTS"), R"([8192 16383 ["y" 3 )"));
  CHECK(has(send(first, "CLUSTER NODES"), "y:3@17 master,fail"));
  CHECK(has(send(first, "CLUSTER INFO"), "cluster_slots_fail:8192"));
  CHECK(has(problems(), "shard bb is unreachable"));
}

TEST_CASE_FIXTURE(two_shards, "a shard has one database") {
  CHECK(send(first, "SELECT 0;SELECT 1") == "OK; ERR SELECT is not allowed in cluster mode");
  CHECK(has(send(first, "MULTI;SELECT 1;SET b 1;EXEC"), "EXECABORT"));
  CHECK(send(first, "CONFIG GET cluster-databases;CONFIG GET databases") ==
        R"(["cluster-databases" "1"]; ["databases" "1"])");
}

// ---- during a move

TEST_CASE_FIXTURE(two_shards, "the reply for a frozen slot waits until the target has acquired it") {
  freeze();
  CHECK(send(first, "INCR b;INCR c") == "");
  CHECK(send(second, "GET c") == R"("1")");
  release();
  CHECK(read(first) == "");
  finish();
  CHECK(read(first) == to_target + "; 1");
}

TEST_CASE_FIXTURE(two_shards, "a client comes back to the source if the move is cancelled") {
  freeze();
  send(first, "INCR b");
  send(second, "BLPOP b 0");
  cancel();
  CHECK(read(first) == to_source);
  CHECK(read(second) == to_source);
  CHECK(send(first, "INCR b") == "1");
}

TEST_CASE_FIXTURE(two_shards, "a redirected WATCH fails the transaction if this shard has the slot") {
  const std::string committed = "OK; QUEUED; [OK]", aborted = "OK; QUEUED; nil";
  freeze();
  send(first, "WATCH b {b}2;GET b");
  cancel();
  REQUIRE(read(first) == to_source + "; nil");
  SUBCASE("the client ignores the redirect") { CHECK(send(first, "MULTI;SET b 1;EXEC") == aborted); }
  SUBCASE("it writes to another slot") { CHECK(send(first, "MULTI;SET c 1;EXEC") == aborted); }
  SUBCASE("it watches only one key again") {
    CHECK(send(first, "WATCH b;MULTI;SET b 1;EXEC") == "OK; " + aborted);
  }
  SUBCASE("it follows the redirect") { CHECK(send(first, "WATCH b {b}2") == "OK"); }
  SUBCASE("UNWATCH") { send(first, "UNWATCH"); }
  SUBCASE("DISCARD") { send(first, "MULTI;DISCARD"); }
  SUBCASE("RESET") { send(first, "RESET"); }
  CHECK(send(first, "MULTI;SET b 2;EXEC") == committed);
}

TEST_CASE_FIXTURE(two_shards, "a WATCH that is redirected to another shard fails no transaction here") {
  REQUIRE(send(first, "WATCH a").starts_with("MOVED"));
  CHECK(send(first, "MULTI;SET b 1;EXEC") == "OK; QUEUED; [OK]");
  REQUIRE(send(first, "WATCH a").starts_with("MOVED"));
  CHECK(send(first, "MULTI;SET a 1;EXEC") == "OK; QUEUED; MOVED 15495 x:2");
}

TEST_CASE_FIXTURE(two_shards, "a WATCH of keys in several slots fails the transaction") {
  REQUIRE(send(first, "WATCH b c").starts_with("CROSSSLOT"));
  CHECK(send(first, "MULTI;SET b 1;EXEC") == "OK; QUEUED; nil");
}

TEST_CASE_FIXTURE(two_shards, "FLUSHALL is never redirected to the target of a move") {
  freeze();
  send(first, "FLUSHALL");
  release();
  finish();
  CHECK(read(first) == to_source);
}

TEST_CASE_FIXTURE(two_shards, "commands fail after the request timeout if a move does not end") {
  freeze();
  release();
  send(first, "GET b");
  send(second, "SSUBSCRIBE b");
  advance(request_timeout - 1s);
  CHECK(read(first) + read(second) == "");
  CHECK(has(problems(), "slot 3300")); // the target has fallen silent
  report(target_status());
  CHECK(!has(problems(), "slot 3300"));
  advance(2s);
  report(target_status());
  CHECK(read(first) == resp::unfinished_move_error);
  CHECK(read(second) == resp::unfinished_move_error);
  CHECK(has(problems(), "slot 3300 is unavailable until shard bb"));
  CHECK(resp::overall_health(resp::find_problems(server())) == resp::health::unavailable);
  finish();
  CHECK(read(first) + read(second) == "");
  CHECK(!has(problems(), "slot 3300"));
}

TEST_CASE_FIXTURE(two_shards, "nothing is withheld for a client that has gone") {
  freeze();
  send(first, "GET b;GET b;GET c");
  REQUIRE(!local().clients().withheld().is_empty());
  send(second, fmt::format("CLIENT KILL ID {}", first));
  CHECK(local().clients().withheld().is_empty());
}

TEST_CASE_FIXTURE(two_shards, "blocked commands follow their slot, also on empty keys") {
  send(first, "BLPOP b 0");
  send(second, "XREAD BLOCK 0 STREAMS {b}s $");
  send(third, "BLPOP c 0");
  SUBCASE("by the log") {
    freeze();
    cancel();
    freeze();
    release();
    CHECK(read(first) == "");
    finish();
  }
  SUBCASE("by a snapshot") {
    lose_contact();
    freeze();
    release();
    finish();
    install_snapshot();
  }
  CHECK(read(first) == to_target);
  CHECK(read(second) == to_target);
  apply_remote("RPUSH c 1");
  CHECK(read(third) == R"(["c" "1"])");
}

TEST_CASE_FIXTURE(two_shards, "a snapshot in which the move has ended releases the withheld replies") {
  freeze();
  send(first, "GET b");
  lose_contact();
  release();
  finish();
  CHECK(read(first) == "");
  install_snapshot();
  CHECK(read(first) == to_target);
}

TEST_CASE_FIXTURE(two_shards, "a shard channel is routed like a key, and ends when its slot is released") {
  CHECK(send(first, "SSUBSCRIBE b c").starts_with("CROSSSLOT"));
  send(first, "SSUBSCRIBE c");
  freeze();
  CHECK(send(first, "SSUBSCRIBE b") == R"(["ssubscribe" "b" 2])");
  release();
  CHECK(read(first) == R"(["sunsubscribe" "b" 1])");
  CHECK(send(second, "SSUBSCRIBE b") == "");
  finish();
  CHECK(read(second) == to_target);
  CHECK(read(first) == "");
}

TEST_CASE_FIXTURE(two_shards, "all tracked keys are invalidated when a slot leaves, and only then") {
  send(first, "HELLO 3;CLIENT TRACKING ON;GET b");
  freeze();
  cancel();
  freeze();
  CHECK(read(first) == "");
  release();
  CHECK(read(first) == R"(["invalidate" nil])");
  finish();
  CHECK(read(first) == "");
}

TEST_CASE_FIXTURE(two_shards,
                  "an invalidation follows the reply of its read, which a withheld reply delays") {
  send(first, "HELLO 3;CLIENT TRACKING ON");
  freeze();
  send(first, "GET b;GET c;BLPOP {c}q 0");
  apply_remote("INCR c");
  CHECK(read(first) == "");
  cancel();
  CHECK(read(first) == to_source + R"(; nil; ["invalidate" ["c"]])"); // although BLPOP is still pending
}

// ---- CLUSTER, INFO and the metrics

/// Records the commands for the shards on their way to the router.
struct observed_shards : two_shards {
  observed_shards() {
    on_requests = [this](const resp::request_batch& batch) {
      for (const auto& request : batch.requests)
        if (const auto* const command = std::get_if<resp::shard_request>(&request))
          shard_requests.push_back(*command);
    };
  }
  std::vector<resp::shard_request> shard_requests;
};

TEST_CASE_FIXTURE(two_shards, "CLUSTER lists every shard, also one without slots") {
  REQUIRE(change_shard(cluster::add_shard{{.sender = {.name = "cc"}}}) == "OK");
  report({{1}, {1}, {.name = "cc"}, {node_of("cc", "z", 4, true)}});
  freeze();
  CHECK(has(send(first, "CLUSTER NODES"), fmt::format("connected 0-8191 [3300->-{}]", target_id)));
  release();
  finish();
  receive(first, "CLUSTER NODES\r\n");
  CHECK(has(read_bytes(first),
            fmt::format("{} 127.0.0.1:1@0 myself,master - 0 0 {} connected 0-3299 3301-8191\n"
                        "{} x:2@17 master - 0 0 1 connected 3300 8192-16383\n"
                        "{} y:3@17 slave {} 0 0 1 connected\n"
                        "{} z:4@17 master - 0 0 1 connected\n",
                        resp::cluster_node_id("aa", "1"), local().state().applied_term().value, target_id,
                        resp::cluster_node_id("bb", "3"), target_id, resp::cluster_node_id("cc", "4"))));
  CHECK(has(send(first, "CLUSTER SLOTS"), R"([]]] [3300 3300 ["x" 2 )"));
  CHECK(has(send(first, "CLUSTER SHARDS"), R"(["slots" [3300 3300 8192 16383] "nodes")"));
  CHECK(has(send(first, "CLUSTER REPLICAS " + target_id), "y:3@17 slave"));
  const auto info = send(first, "CLUSTER INFO");
  for (const auto* const part : {"state:ok", "slots_ok:16384", "known_nodes:4", "cluster_size:2"})
    CHECK_MESSAGE(has(info, part), std::string(part));
}

TEST_CASE_FIXTURE(two_shards, "FORGET FORCE waits until no node of the shard accepts a connection") {
  const auto fail_to_connect = [&](const std::string& address, bool may_be_running) {
    deliver(cluster::shard_unreachable{{"bb", "", address}, "failed", may_be_running});
    advance(1s);
    return read(first);
  };
  advance(2s);
  send(first, "CLUSTER FORGET bb FORCE");
  CHECK(fail_to_connect("y:17", false) == ""); // too early to count
  advance(8s);
  CHECK(fail_to_connect("x:17", false) == "");
  CHECK(fail_to_connect("y:17", true) == "");
  CHECK(fail_to_connect("y:17", false) == "OK");
}

TEST_CASE_FIXTURE(observed_shards, "the commands that change shards reach the router") {
  namespace commands = resp::shard_commands;
  // Each pair is a command and the start of its reply. No other shard answers.
  const std::pair<std::string, std::string> examples[] = {
      {"ADDSLOTS 9 3 4", "ERR A shard can claim slots only before it meets another"},
      {"MEET ::1 7000", "TIMEOUT The node at [::1]:17000 "},
      {"MEET h 7000 8", "TIMEOUT The node at h:8 "},
      {"SETSLOT 1 IMPORTING " + target_id, "OK"},
      {"SETSLOT 1 STABLE", "OK"},
      {"SETSLOT 1 MIGRATING " + target_id, "ERR Shard bb is unreachable"},
      {"SETSLOT 1 NODE " + resp::cluster_node_id("bb", "3"), "ERR Shard bb does not own slot 1."},
      {"FORGET bb FORCE", "ERR Shard bb may be running"}};
  for (const auto& [command, expected] : examples) {
    auto reply = send(first, "CLUSTER " + command);
    advance(12s);
    reply += read(first);
    CHECK_MESSAGE(reply.starts_with(expected), reply);
  }
  REQUIRE(shard_requests.size() == 6);
  CHECK(cluster::to_string(std::get<commands::add_slots>(shard_requests[0].command).ranges) == "3-4 9");
  CHECK(std::get<commands::meet>(shard_requests[1].command).peer_address == "[::1]:17000");
  CHECK(std::get<commands::meet>(shard_requests[2].command).peer_address == "h:8");
  CHECK(std::get<commands::move_slot>(shard_requests[3].command).target == "bb");
  CHECK(std::get<commands::await_owner>(shard_requests[4].command).owner == "bb");
  CHECK(std::get<commands::forget>(shard_requests[5].command).is_forced);
}

TEST_CASE_FIXTURE(observed_shards,
                  "a wrong or forbidden command for the shards gets an error and does nothing") {
  for (const std::string line :
       {"ADDSLOTS 16384", "ADDSLOTS -1", "ADDSLOTS 1 1", "ADDSLOTSRANGE 2 1", "ADDSLOTSRANGE 1 2 3",
        "ADDSLOTSRANGE 0 9 9 20", "MEET h 0", "MEET h 60000", "MEET h:1 2", "MEET h 1 x", "MEET h 1 2 3",
        "FORGET nobody", "FORGET bb NOW", "SETSLOT 1 MIGRATING nobody", "SETSLOT x NODE bb", "SETSLOT 1 NODE",
        "DELSLOTS 1", "FAILOVER", "RESET"})
    CHECK_MESSAGE(send(first, "CLUSTER " + line).starts_with("ERR "), line);
  CHECK(has(send(first, "MULTI;CLUSTER FORGET bb;EXEC"), "EXECABORT"));
  CHECK(send(first, R"lua(EVAL "redis.call('cluster', 'forget', 'bb')" 0)lua").starts_with("ERR "));
  send(first, "ACL SETUSER app on nopass +@all -@admin;AUTH app any");
  CHECK(send(first, "CLUSTER FORGET bb").starts_with("NOPERM"));
  CHECK(shard_requests.empty());
}

TEST_CASE_FIXTURE(two_shards, "INFO and the metrics describe all shards and the open move") {
  auto status = target_status();
  status.keys = 7;
  status.write_refusal = "full";
  report(status);
  freeze();
  const auto info = send(first, "INFO");
  for (const auto* const part :
       {"cluster_enabled:1", "shard_name:aa", "shard_state:ok", "shard_slots:8192", "shard_count:2",
        "shard_move_out:slot=3300,target=bb,phase=frozen", "move_out=3300 frozen bb",
        "shard1:name=bb,slots=8192,ranges=8192-16383,keys=7,", "reachable=1,leader=x,", "write_refusal=full",
        "shard1_node1:name=y,", "address=y:3,peer_address=y:17,http_address=,role=follower,state=online"})
    CHECK_MESSAGE(has(info, part), std::string(part));
  const auto metrics = resp::metrics(server());
  for (const auto* const part :
       {R"(troupe_shard_slots{shard="aa"} 8192)", R"(troupe_shard_keys{shard="bb"} 7)",
        R"(troupe_shard_refuses_writes{shard="bb"} 1)", R"(troupe_shard_outgoing_move{phase="frozen"} 1)",
        "troupe_shard_serving 1"})
    CHECK_MESSAGE(has(metrics, part), std::string(part));
}

TEST_CASE_FIXTURE(node_fixture, "a cluster without shards reports none") {
  CHECK(!has(send(first, "INFO all"), "# Shards"));
  CHECK(!has(resp::metrics(server()), "troupe_shard_"));
  CHECK(send(first, "CLUSTER MEET h 1") == resp::cluster_disabled_error);
}

TEST_SUITE_END();

} // namespace troupe::test::sharded
