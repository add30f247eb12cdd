// Client-visible behaviour of complete replicas, in virtual time.

#include "test/testkit/cluster/virtual_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::replica_test {

namespace {

struct three_replicas : virtual_fixture {
  explicit three_replicas(const actors::router_options& router = {})
      : virtual_fixture(3, 1, false, {.router = router}) {}
  ~three_replicas() {
    for (const auto& violation : cluster.violations())
      FAIL_CHECK(violation);
  }

  replica_id require_leader() {
    cluster.run_for(5s);
    const auto leader = elect(0s);
    REQUIRE(leader != no_replica);
    return leader;
  }
  /// Lets messages arrive, and describes all replies to the request.
  std::string replies_to(const std::string& mid) {
    cluster.run_for(1ms);
    std::string text;
    for (auto [at, end] = replies.equal_range(mid); at != end; ++at)
      if (const auto& reply = at->second; reply.kind == json::message_kind::ok)
        text += "ok" + (reply.value.value_or("").empty() ? "" : " " + *reply.value);
      else
        text += reply.kind == json::message_kind::redirect ? redirect_to(reply.leader) : "fail";
    return text;
  }
  static std::string redirect_to(replica_id leader) { return "redirect to " + to_string(leader); }
  static replica_id other_than(replica_id id) { return id == replica_id{0} ? replica_id{1} : replica_id{0}; }
};

} // namespace

TEST_CASE_FIXTURE(three_replicas, "replica: three replicas agree on a leader") {
  CHECK(elect(3s) != no_replica);
}

TEST_CASE_FIXTURE(three_replicas, "replica: a request sent before the election gets its reply afterwards") {
  const auto mid = put({0}, "k", "v");
  CHECK(replies_to(mid).empty());
  const auto leader = require_leader();
  CHECK(replies_to(mid) == (leader == replica_id{0} ? "ok" : redirect_to(leader)));
}

TEST_CASE_FIXTURE(three_replicas, "replica: get returns the value of the last put") {
  const auto leader = require_leader();
  CHECK(replies_to(put(leader, "k", "v")) == "ok");
  CHECK(replies_to(get(leader, "k")) == "ok v");
  CHECK(replies_to(get(leader, "another")) == "ok");
}

TEST_CASE_FIXTURE(three_replicas, "replica: a follower redirects clients to the leader") {
  const auto leader = require_leader();
  const auto mid = put(other_than(leader), "k", "v");
  cluster.run_for(500ms); // wait for the next heartbeat
  CHECK(replies_to(mid) == redirect_to(leader));
}

TEST_CASE_FIXTURE(three_replicas,
                  "replica: a put contacts only a quorum, and a lease read sends no messages") {
  const auto leader = require_leader();
  sent.clear();
  CHECK(replies_to(put(leader, "k", "v")) == "ok");
  CHECK(sent.size() == 3); // an append, its response, and the reply
  sent.clear();
  CHECK(replies_to(get(leader, "k")) == "ok v");
  CHECK(sent.size() == 1);
}

TEST_CASE_FIXTURE(three_replicas, "replica: committed writes survive a leader crash") {
  const auto first = require_leader();
  CHECK(replies_to(put(first, "k", "v")) == "ok");
  cluster.crash(first);
  const auto second = require_leader();
  CHECK(second != first);
  CHECK(replies_to(get(second, "k")) == "ok v");
}

TEST_CASE_FIXTURE(three_replicas, "replica: a new leader replies once for each inherited entry") {
  const auto first = require_leader();
  const auto mid = put(first, "k", "inherited");
  // The append reaches a follower, but the response is lost.
  cluster.run_for(delay);
  isolate({first});
  CHECK(replies_to(mid).empty());
  cluster.crash(first);
  const auto second = require_leader();
  CHECK(replies_to(mid) == "ok");
  CHECK(replies_to(get(second, "k")) == "ok inherited");
  cluster.run_for(5s);
  CHECK(replies.size() == 2);
}

TEST_CASE_FIXTURE(three_replicas,
                  "replica: a partitioned leader serves no stale reads and acknowledges no writes") {
  const auto first = require_leader();
  CHECK(replies_to(put(first, "k", "old")) == "ok");
  cluster.run_for(200ms); // let the followers learn the commit index
  isolate({first});
  const auto second = require_leader();
  CHECK(replies_to(put(second, "k", "new")) == "ok");
  const auto mids = {get(first, "k"), put(first, "k", "lost")};
  for (const auto& mid : mids)
    CHECK(replies_to(mid).empty());
  heal();
  cluster.run_for(2s);
  for (const auto& mid : mids)
    CHECK(replies_to(mid) == redirect_to(second));
  CHECK(replies_to(get(second, "k")) == "ok new");
}

TEST_CASE("replica: a lagging follower catches up from a snapshot") {
  three_replicas replicas({.snapshot_after_bytes = 2'000});
  const auto leader = replicas.require_leader();
  const auto lagging = replicas.other_than(leader);
  replicas.isolate({lagging});
  for (int i = 0; i < 200; ++i)
    CHECK(replicas.put_ok(leader, fmt::format("k{}", i), "v"));
  replicas.heal();
  replicas.cluster.run_for(5s);
  CHECK(replicas.local_value(lagging, "k7") == "v");
  replicas.cluster.crash(leader);
  CHECK(replicas.value(replicas.require_leader(), "k7") == "v");
}

} // namespace troupe::test::replica_test
