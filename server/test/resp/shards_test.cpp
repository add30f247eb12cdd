// What the clients of one shard see. server/test/sim/shards_clients_test.cpp has the cases that need several.

#include "server/resp/monitoring/metrics.hpp"
#include "server/resp/monitoring/problems.hpp"
#include "server/router/clients/publication_relay.hpp"
#include "server/test/resp/node_fixture.hpp"

#include <fmt/format.h>

namespace troupe::test::sharded {

using namespace std::chrono_literals;

bool has(const std::string& text, std::string_view part) { return text.find(part) != std::string::npos; }

cluster::node_condition node_of(const std::string& shard, const std::string& name, std::uint16_t port,
                                bool is_leader) {
  return {.node = {resp::cluster_node_id(shard, std::to_string(port)), name, name + ":17", name, port},
          .is_leader = is_leader,
          .is_online = true};
}

/// The leader of the shard `aa`, on port 1.
struct new_shard : node_fixture {
  new_shard() : node_fixture({.topology = resp::topology::sharded}) {
    auto status = std::make_shared<resp::node_status>();
    status->cluster.name = "aa";
    status->cluster.endpoints = {{.id = "1", .port = 1, .is_leader = true, .is_online = true}};
    status->request_timeout = request_timeout;
    server().node().set_status(std::move(status));
    report_shards();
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
    other_shards = {{"bb", {node_of("bb", "x", 2, true), node_of("bb", "y", 3, false)}, nullptr, true}};
    target.table.assign({{8'192, 16'383}, "bb", 1});
    REQUIRE(change_shard(cluster::enable_slots{"aa"}) == "OK");
    REQUIRE(change_shard(cluster::claim_slots{{{0, 8'191}}}) == "OK");
    REQUIRE(change_shard(cluster::add_shard{target}) == "OK");
  }

  // These move the slot of `b`.
  void freeze() { REQUIRE(change_shard(cluster::start_move{slot_of_b, "bb", true}) == "OK"); }
  void cancel() { REQUIRE(change_shard(cluster::cancel_move{move_id(local), "test"}) == "OK"); }
  void release() { REQUIRE(change_shard(cluster::release_slot{move_id(local)}) == "OK"); }
  void finish() { REQUIRE(change_shard(acquisition()) == "OK"); }
  /// Moves it on the replica alone.
  void move_unnoticed() {
    REQUIRE(replica.run(cluster::change_shard{cluster::start_move{slot_of_b, "bb", true}}) == "OK");
    REQUIRE(replica.run(cluster::change_shard{cluster::release_slot{move_id(replica)}}) == "OK");
    REQUIRE(replica.run(cluster::change_shard{acquisition()}) == "OK");
  }

  static cluster::move_id move_id(keyspace_fixture& node) {
    return node.state.state().shard->outgoing.value().id;
  }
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
         {"SET b 1", "GET b", "WATCH b", "BLPOP b 0", "SSUBSCRIBE b", "MULTI;SET b 1;EXEC"})
      CHECK_MESSAGE(has(send(first, line), "CLUSTERDOWN Hash slot not served"), std::string(line));
    CHECK(has(send(first, "CLUSTER INFO"), "cluster_state:fail"));
  };
  check_refusals();
  CHECK(has(send(first, "INFO shards"), "shard_state:starting"));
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
  other_shards[0].is_reachable = false;
  report_shards();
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
  CHECK(!has(problems(), "slot 3300"));
  advance(2s);
  CHECK(read(first) == resp::unfinished_move_error);
  CHECK(read(second) == resp::unfinished_move_error);
  CHECK(has(problems(), "slot 3300 is unavailable until shard bb"));
  finish();
  CHECK(read(first) + read(second) == "");
  CHECK(!has(problems(), "slot 3300"));
}

TEST_CASE_FIXTURE(two_shards, "nothing is withheld for a client that has gone") {
  freeze();
  send(first, "GET b;GET b;GET c");
  REQUIRE(has_withheld_replies());
  send(second, fmt::format("CLIENT KILL ID {}", first));
  CHECK(!has_withheld_replies());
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
    move_unnoticed();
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
  REQUIRE(replica.run(cluster::change_shard{cluster::release_slot{move_id(replica)}}) == "OK");
  REQUIRE(replica.run(cluster::change_shard{acquisition()}) == "OK");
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

// ---- CLUSTER, INFO and the metrics

TEST_CASE_FIXTURE(two_shards, "CLUSTER lists every shard, also one without slots") {
  other_shards.push_back({"cc", {node_of("cc", "z", 4, true)}, nullptr, true});
  freeze();
  CHECK(has(send(first, "CLUSTER NODES"), fmt::format("connected 0-8191 [3300->-{}]", target_id)));
  release();
  finish();
  receive(first, "CLUSTER NODES\r\n");
  CHECK(has(read_bytes(first),
            fmt::format("{} 127.0.0.1:1@0 myself,master - 0 0 0 connected 0-3299 3301-8191\n"
                        "{} x:2@17 master - 0 0 0 connected 3300 8192-16383\n"
                        "{} y:3@17 slave {} 0 0 0 connected\n"
                        "{} z:4@17 master - 0 0 0 connected\n",
                        resp::cluster_node_id("aa", "1"), target_id, resp::cluster_node_id("bb", "3"),
                        target_id, resp::cluster_node_id("cc", "4"))));
  CHECK(has(send(first, "CLUSTER SLOTS"), R"([]]] [3300 3300 ["x" 2 )"));
  CHECK(has(send(first, "CLUSTER SHARDS"), R"(["slots" [3300 3300 8192 16383] "nodes")"));
  CHECK(has(send(first, "CLUSTER REPLICAS " + target_id), "y:3@17 slave"));
  const auto info = send(first, "CLUSTER INFO");
  for (const auto* const part : {"state:ok", "slots_ok:16384", "known_nodes:4", "cluster_size:2"})
    CHECK_MESSAGE(has(info, part), std::string(part));
}

TEST_CASE_FIXTURE(two_shards, "the commands that change shards reach the router") {
  namespace commands = resp::shard_commands;
  CHECK(send(first, fmt::format("CLUSTER ADDSLOTS 9 3 4;CLUSTER MEET ::1 7000;CLUSTER MEET h 7000 8;"
                                "CLUSTER SETSLOT 1 IMPORTING {0};CLUSTER SETSLOT 1 STABLE;"
                                "CLUSTER SETSLOT 1 MIGRATING {0};CLUSTER SETSLOT 1 NODE {1};"
                                "CLUSTER FORGET bb FORCE",
                                target_id, resp::cluster_node_id("bb", "3"))) ==
        "OK; OK; OK; OK; OK; OK; OK; OK");
  REQUIRE(shard_requests.size() == 6);
  CHECK(cluster::to_string(std::get<commands::add_slots>(shard_requests[0].command).ranges) == "3-4 9");
  CHECK(std::get<commands::meet>(shard_requests[1].command).peer_address == "[::1]:17000");
  CHECK(std::get<commands::meet>(shard_requests[2].command).peer_address == "h:8");
  CHECK(std::get<commands::move_slot>(shard_requests[3].command).target == "bb");
  CHECK(std::get<commands::await_owner>(shard_requests[4].command).owner == "bb");
  CHECK(std::get<commands::forget>(shard_requests[5].command).is_forced);
}

TEST_CASE_FIXTURE(two_shards, "a wrong or forbidden command for the shards gets an error and does nothing") {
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
  auto status = std::make_shared<cluster::shard_status>();
  status->keys = 7;
  status->write_refusal = "full";
  other_shards[0].status = status;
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

// ---- PUBLISH across shards

/// Applies a relayed message, and returns whether subscribers get it.
bool delivers(router::publication_relay& relay, const std::string& origin, std::uint64_t sequence) {
  std::vector<store::event> events{store::publication{"c", "m"}};
  relay.on_applied(cluster::relay_publication{origin, sequence, "c", "m"}, events);
  return !events.empty();
}

TEST_CASE("PUBLISH goes to one node of each other shard, but SPUBLISH and notifications do not") {
  resp::shard_view view;
  view.shards = {{"aa", {node_of("aa", "w", 1, true)}, nullptr, true},
                 {"bb", {node_of("bb", "x", 2, false), node_of("bb", "y", 3, true)}, nullptr, true},
                 {"cc", {node_of("cc", "z", 4, true)}, nullptr, true}};
  router::publication_relay relay("session");
  relay.on_client_write({store::publication{"c", "one"}, store::publication{"c", "sharded", true},
                         store::notification{0, "key", '$', "set"}, store::publication{"c", "two"}});
  relay.send(view);
  relay.send(view);
  std::string sent;
  relay.output.drain([&](const cluster::to_shard& envelope) {
    for (const auto& next : std::get<cluster::forwarded_publications>(envelope.message).list)
      sent += fmt::format("{} {} {}; ", envelope.to.node, next.sequence, next.message);
  });
  CHECK(sent == "y 1 one; y 2 two; z 1 one; z 2 two; ");
}

TEST_CASE("a relayed message that is repeated or late reaches no subscriber") {
  router::publication_relay relay("session");
  CHECK(delivers(relay, "p", 2));
  CHECK(!delivers(relay, "p", 2));
  CHECK(!delivers(relay, "p", 1));
  for (std::size_t n = 0; n < router::publication_relay::max_origins; ++n) {
    REQUIRE(delivers(relay, std::to_string(n), 1));
    REQUIRE(delivers(relay, "p", n + 3));
  }
  CHECK(!delivers(relay, "p", 3));
  CHECK(relay.on_message({{{"p", 3, "c", "m"}}}).empty());
  CHECK(delivers(relay, "0", 1)); // the origin that has been silent for longest is forgotten
}

TEST_CASE("relayed messages are dropped while too many wait for the log") {
  router::publication_relay relay("session");
  const std::string text(router::publication_relay::max_pending_bytes / 4, 'm');
  const auto receive = [&](std::uint64_t sequence) {
    return relay.on_message({{{"p", sequence, "c", text}}});
  };
  const auto oldest = receive(1);
  REQUIRE(oldest.size() == 1);
  CHECK(receive(2).size() + receive(3).size() == 2);
  CHECK(receive(4).empty());
  relay.on_ended(std::get<replication::requesters::relay>(oldest[0].from));
  CHECK(receive(5).size() == 1);
}

TEST_SUITE_END();

} // namespace troupe::test::sharded
