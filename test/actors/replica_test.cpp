// Client-visible behaviour of complete replicas, in virtual time.

#include "protocol/base64.hpp"
#include "test/support/actor_fixture.hpp"
#include "test/support/replica_group.hpp"
#include "test/support/states.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using namespace troupe::test;

namespace {

std::string type_of(const std::string& message) { return field_of(message, "type"); }

/// Requires exactly one reply, and returns its summary.
std::string single_reply(replica_group& group) {
  const auto replies = group.take_replies();
  REQUIRE(replies.size() == 1);
  const auto& reply = replies.front();
  const auto value = field_of(reply, "value");
  if (type_of(reply) == "redirect")
    return fmt::format("redirect {} to {}", field_of(reply, "MID"), field_of(reply, "leader"));
  return fmt::format("{} {}{}{}", type_of(reply), field_of(reply, "MID"), value.empty() ? "" : "=", value);
}

std::string redirected(std::string_view mid, std::string_view leader) {
  return fmt::format("redirect {} to {}", mid, leader);
}

/// Three replicas with an elected leader.
struct elected_group : replica_group {
  elected_group() : replica_group(3) {
    advance(3s);
    REQUIRE(leader() != "");
  }
};

} // namespace

TEST_CASE("replica: sends hello first, and nothing else for a second") {
  replica_group group(3);
  CHECK(group.hellos.size() == 3);
  group.advance(990ms);
  CHECK(group.peer_message_count == 0);
}

TEST_CASE("replica: three replicas agree on a leader") {
  const elected_group group;
  CHECK(group.stop_reasons.empty());
}

TEST_CASE("replica: a request sent before the election gets its reply afterwards") {
  replica_group group(3);
  group.send_request(put_message("0000", "1", "k", "v"));
  CHECK(group.take_replies().empty());
  group.advance(3s);
  const auto leader = group.leader();
  REQUIRE(leader != "");
  CHECK(single_reply(group) == (leader == "0000" ? "ok 1" : redirected("1", leader)));
}

TEST_CASE("replica: get returns the value of the last put") {
  elected_group group;
  group.send_request(put_message(group.leader(), "1", "k", "v"));
  CHECK(single_reply(group) == "ok 1");
  group.send_request(get_message(group.leader(), "2", "k"));
  CHECK(single_reply(group) == "ok 2=v");
  group.send_request(get_message(group.leader(), "3", "another"));
  CHECK(single_reply(group) == "ok 3");
}

TEST_CASE("replica: a follower redirects clients to the leader") {
  elected_group group;
  const auto follower = group.other_than(group.leader());
  group.send_request(put_message(follower, "1", "k", "v"));
  group.advance(500ms); // wait for the next heartbeat
  CHECK(single_reply(group) == redirected("1", group.leader()));
}

TEST_CASE("replica: a put contacts only a quorum, and a lease read sends no messages") {
  elected_group group;
  group.advance(1s);
  group.peer_message_count = 0;
  group.send_request(put_message(group.leader(), "1", "k", "v"));
  CHECK(group.peer_message_count == 2); // an append and its response
  group.peer_message_count = 0;
  group.send_request(get_message(group.leader(), "2", "k"));
  CHECK(group.peer_message_count == 0);
  CHECK(group.take_replies().size() == 2);
}

TEST_CASE("replica: committed writes survive a leader crash") {
  elected_group group;
  const auto first = group.leader();
  group.send_request(put_message(first, "1", "k", "v"));
  CHECK(single_reply(group) == "ok 1");
  group.kill(first);
  group.advance(5s);
  const auto second = group.leader();
  REQUIRE(second != "");
  CHECK(second != first);
  group.take_replies();
  group.send_request(get_message(second, "2", "k"));
  CHECK(single_reply(group) == "ok 2=v");
}

TEST_CASE("replica: a new leader replies once for each inherited entry") {
  elected_group group;
  const auto first = group.leader();
  group.advance(1s);
  // The append reaches a follower, but the response is lost.
  group.send_request_dropping_responses(put_message(first, "1", "k", "inherited"));
  CHECK(group.take_replies().empty());
  group.kill(first);
  group.advance(5s);
  REQUIRE(group.leader() != "");
  CHECK(single_reply(group) == "ok 1");
  group.send_request(get_message(group.leader(), "2", "k"));
  CHECK(single_reply(group) == "ok 2=inherited");
  group.advance(5s);
  CHECK(group.take_replies().empty());
}

TEST_CASE("replica: a partitioned leader serves no stale reads and acknowledges no writes") {
  elected_group group;
  const auto first = group.leader();
  group.send_request(put_message(first, "1", "k", "old"));
  CHECK(single_reply(group) == "ok 1");
  group.advance(200ms); // let the followers learn the commit index
  group.isolate(first);
  group.advance(5s);
  const auto second = group.leader();
  REQUIRE(second != "");
  group.send_request(put_message(second, "2", "k", "new"));
  CHECK(single_reply(group) == "ok 2");
  group.send_request(get_message(first, "3", "k"));
  group.send_request(put_message(first, "4", "k", "lost"));
  CHECK(group.take_replies().empty());
  group.heal();
  group.advance(2s);
  for (const auto& reply : group.take_replies())
    CHECK(type_of(reply) == "redirect");
  group.send_request(get_message(second, "5", "k"));
  CHECK(single_reply(group) == "ok 5=new");
}

TEST_CASE("replica: a lagging follower catches up from a snapshot") {
  replica_group group(3, {.snapshot_after_bytes = 2'000});
  group.advance(3s);
  const auto leader = group.leader();
  const auto lagging = group.other_than(leader);
  group.isolate(lagging);
  for (int i = 0; i < 200; ++i)
    group.send_request(put_message(leader, std::to_string(i), fmt::format("k{}", i), "v"));
  CHECK(group.take_replies().size() == 200);
  group.heal();
  group.advance(5s);
  group.kill(leader);
  group.advance(5s);
  group.take_replies();
  group.send_request(get_message(group.leader(), "x", "k7"));
  CHECK(single_reply(group) == "ok x=v");
  CHECK(group.stop_reasons.empty());
}

TEST_CASE("replica: shuts down safely with non-empty mailboxes") {
  for (int jobs = 0; jobs < 12; ++jobs) {
    actors::memory_storage disk;
    recording_transport transport;
    json_setup endpoint("0000", {}, transport);
    actors::loop_system system(actors::time_source::virtual_time);
    auto replica = std::make_unique<actors::replica>(
        system.system(),
        endpoint.setup(disk, {[](actors::log_level, const std::string&) {}, [](const std::string&) {}}));
    system.scheduler().run_jobs();
    for (int i = 0; i < 3; ++i) {
      replica->receive(put_message("0000", std::to_string(i), "k", "v"));
      replica->receive(get_message("0000", fmt::format("g{}", i), "k"));
    }
    for (int i = 0; i < jobs; ++i)
      system.scheduler().run_one();
    replica.reset();
  }
}

TEST_CASE("replica: a single replica elects itself") {
  replica_group group(1);
  group.advance(3s);
  group.send_request(put_message("0000", "1", "k", "v"));
  group.send_request(get_message("0000", "2", "k"));
  CHECK(group.take_replies().size() == 2);
}

TEST_CASE("replica: rejects a malformed snapshot and accepts the next one") {
  const auto chunk = [](int sequence, std::string_view data) {
    return fmt::format(R"({{"src":"0001","dst":"0000","leader":"0001","type":"snapshot_chunk","term":3,)"
                       R"("sequence":{},"last_index":5,"last_term":2,"voters":["0000","0001"],"learners":[],)"
                       R"("offset":0,"data":"{}","done":true}})",
                       sequence, to_base64(data));
  };
  replica_group group(2);
  group.send_request(chunk(1, "no state"));
  CHECK(group.stop_reasons.empty());
  CHECK(group.peer_message_count == 1); // nothing is acknowledged
  group.send_request(chunk(2, snapshot_after({{{"00F1", "1"}, {"SET", "k", "\xFF"}}})));
  CHECK(group.stop_reasons.empty());
  CHECK(group.peer_message_count == 3);
}
