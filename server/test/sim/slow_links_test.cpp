// Links with a bandwidth, and connections that go silent (server/docs/design/links.md). All times are
// virtual.

#include "server/sim/wire.hpp"
#include "server/test/sim/server_fixture.hpp"
#include "server/test/sim/shards_fixture.hpp"

#include <doctest/doctest.h>

#include <algorithm>

namespace troupe::test::slow_links_test {
namespace {

using namespace std::chrono_literals;

const std::string ok = "+OK\r\n";
constexpr std::size_t rate = 50'000; ///< of a slow link, in bytes per second
constexpr duration min_election_timeout = 900ms, max_election_timeout = 1'300ms;

/// Returns a value that does not compress.
std::string random_bytes(std::size_t count) {
  random_source rng(count, 0);
  std::string bytes(count, '\0');
  std::ranges::generate(bytes, [&] { return static_cast<char>(rng.below(256)); });
  return bytes;
}

/// Three nodes, where the key `k` is `old`.
struct slow_fixture : server_fixture {
  slow_fixture() : server_fixture({.server = {.snapshot_after_bytes = 64 << 20}}) {
    run_for(5s);
    head = elect();
    first = followers().at(0);
    second = followers().at(1);
    REQUIRE(put("k", "old"));
    run_for(100ms);
    term = core(head).term();
    peers().on_frame = [this](replica_id from, replica_id to, const std::string& bytes) {
      queued_bytes[{from, to}] += bytes.size();
    };
  }
  ~slow_fixture() override { peers().on_frame = nullptr; }

  void limit_all(std::uint64_t bandwidth = rate) { network().set_quality({.bandwidth = bandwidth}); }
  void limit(replica_id from, replica_id to, std::uint64_t bandwidth = rate) {
    network().set_quality(from, to, testkit::link_quality{.bandwidth = bandwidth});
  }
  void limit_leader(std::uint64_t bandwidth = rate) {
    limit(head, first, bandwidth);
    limit(head, second, bandwidth);
  }
  /// Sends a write that needs this many seconds to cross a link at `rate`.
  client_id write_large(replica_id node, std::size_t seconds) {
    const auto client = connect(node);
    send(client, testkit::wire::encode({"SET", "large", std::string(seconds * rate, 'x')}));
    return client;
  }

  bool leads(replica_id node) const { return core(node).as_leader() != nullptr; }
  bool has_kept_leader() const { return leads(head) && core(head).term() == term; }
  bool elects_successor_within(duration time) {
    return run_until([this] { return leads(first) || leads(second); }, now() + time);
  }
  std::uint64_t dials(replica_id from, replica_id to) { return peers().by_endpoints.at({from, to}).dials; }
  /// Silences a connection, and returns how long it takes until there is a new one.
  duration time_to_replace(replica_id from, replica_id to) {
    const auto began = now();
    const auto before = dials(from, to);
    silence_peer_connection(from, to);
    REQUIRE(run_until([&] { return dials(from, to) > before; }, now() + 60s));
    return now() - began;
  }
  std::size_t bytes_on_busiest_link() const {
    return std::ranges::max_element(queued_bytes, {}, [](const auto& link) { return link.second; })->second;
  }
  void check_all_take_writes() {
    for (const auto node : running_nodes())
      CHECK(call(node, "SET k new") == ok);
  }

  /// Keeps sixty writes in flight through `first` and `second`, which need twelve seconds at `rate`. Returns
  /// how many have succeeded.
  std::size_t run_under_load(duration time) {
    const auto request = "SET medium " + std::string(rate / 5, 'x');
    for (; writers.size() < 60; run_for(2ms))
      writers.push_back(submit(writers.size() % 2 == 0 ? first : second, request));
    std::size_t succeeded = 0;
    for (const auto end = now() + time; now() < end; run_for(1s))
      for (const auto client : writers)
        if (const auto reply = read(client); !reply.empty()) {
          succeeded += reply == ok ? 1 : 0;
          send(client, request + "\r\n");
        }
    return succeeded;
  }

  std::vector<client_id> writers;
  replica_id head, first, second;
  term_number term;
  std::map<std::pair<replica_id, replica_id>, std::size_t> queued_bytes; ///< by sender and receiver
};

} // namespace

// ---- a leader that commits too slowly

TEST_CASE_FIXTURE(slow_fixture,
                  "slow links: a leader with a slow uplink is replaced, and the load is served") {
  limit_leader();
  run_under_load(12s);
  CHECK_FALSE(leads(head));
  CHECK(run_under_load(5s) == 5 * writers.size());
  CHECK(warnings.find("stepped down: writes take too long") != std::string::npos);
}

TEST_CASE_FIXTURE(slow_fixture, "slow links: an operator's transfer does not wait behind the backlog") {
  limit_leader();
  run_under_load(0s);
  auto origin = head;
  SUBCASE("through the leader") {}
  SUBCASE("through a follower") { origin = first; }
  const auto client = submit(origin, "TROUPE TRANSFER-LEADER " + name_of(second));
  CHECK(run_until([this] { return leads(second); }, now() + 4s)); // before the leader would step down
  run_for(1s);
  CHECK(read(client) == ok);
}

TEST_CASE_FIXTURE(slow_fixture, "slow links: a slow leader stays if the others are no majority") {
  crash(second);
  limit_leader(rate / 2);
  CHECK(run_under_load(60s) > 100);
  CHECK(has_kept_leader());
}

TEST_CASE_FIXTURE(slow_fixture, "slow links: if all links are overloaded, leadership settles") {
  limit_all();
  run_under_load(3min);
  head = elect();
  term = core(head).term();
  CHECK(run_under_load(15min) > 3'000);
  CHECK(has_kept_leader());
}

TEST_CASE_FIXTURE(slow_fixture,
                  "slow links: a preferred leader with a slow uplink is tried ever more rarely") {
  REQUIRE(call(head, "CONFIG SET preferred-leaders " + name_of(head)) == ok);
  limit_leader();
  for (const auto penalty : {2min, 4min, 8min}) {
    run_under_load(12s);
    REQUIRE_FALSE(leads(head));
    crash(head);
    start(head);
    CHECK_FALSE(run_until([this] { return leads(head); }, now() + penalty - 15s));
    CHECK(call(first, "INFO raft").find("it has been too slow as the leader") != std::string::npos);
    REQUIRE(run_until([this] { return leads(head); }, now() + 1min));
  }
}

// ---- fitness

TEST_CASE_FIXTURE(slow_fixture, "fitness: a draining follower does not succeed the leader") {
  REQUIRE(call(first, "CONFIG SET draining yes") == ok);
  run_for(2s);
  SUBCASE("a crash") { crash(head); }
  SUBCASE("a pause") { pause(head); }
  SUBCASE("its removal") { submit(second, "TROUPE REMOVE " + name_of(head)); }
  REQUIRE(elects_successor_within(2s));
  CHECK(leads(second));
}

TEST_CASE_FIXTURE(slow_fixture, "fitness: an unfit node with the only complete log wins, and hands over") {
  REQUIRE(call(first, "CONFIG SET draining yes") == ok);
  run_for(2s);
  network().cut_one_way(head, second);
  REQUIRE(call(head, "SET k new") == ok);
  crash(head);
  REQUIRE(elects_successor_within(2s));
  CHECK(leads(first));
  CHECK(run_until([this] { return leads(second); }, now() + 100ms));
  CHECK(get("k") == "new");
}

TEST_CASE_FIXTURE(slow_fixture, "fitness: an unfit node leads if all are unfit, or if an operator says so") {
  REQUIRE(call(first, "CONFIG SET draining yes") == ok);
  SUBCASE("all") {
    REQUIRE(call(second, "CONFIG SET draining yes") == ok);
    run_for(2s);
    crash(head);
    REQUIRE(elects_successor_within(200ms));
  }
  SUBCASE("an operator") {
    run_for(2s);
    REQUIRE(call(head, "TROUPE TRANSFER-LEADER " + name_of(first)) == ok);
  }
  run_for(1min);
  CHECK(leads(first));
  CHECK(core(first).term() == term + 1);
}

// ---- elections

TEST_CASE_FIXTURE(slow_fixture, "slow links: a large write causes no election, and crosses each link once") {
  auto origin = first;
  SUBCASE("through the leader") { origin = head; }
  SUBCASE("through a follower") {}
  SUBCASE("through the only follower, whose responses wait behind it") { crash(second); }
  limit_all();
  const auto began = now();
  CHECK(await_reply(write_large(origin, 7)) == ok); // longer than the timeouts of requests and connections
  CHECK(now() - began >= (origin == head ? 7s : 14s));
  run_for(3s);
  check_all_take_writes();
  CHECK(has_kept_leader());
  CHECK(bytes_on_busiest_link() < 8 * rate);
}

TEST_CASE_FIXTURE(slow_fixture, "slow links: a backlog of smaller writes causes no election") {
  for (const auto origin : {head, first})
    for (const std::size_t bytes : {5'000, 50'000}) {
      CAPTURE(origin == head);
      CAPTURE(bytes);
      limit_all();
      queued_bytes.clear();
      std::vector<client_id> clients;
      for (; clients.size() * bytes < 7 * rate; run_for(2ms))
        clients.push_back(submit(origin, "SET medium " + std::string(bytes, 'x')));
      for (const auto client : clients)
        REQUIRE(await_reply(client) == ok);
      run_for(3s);
      CHECK(has_kept_leader());
      CHECK(bytes_on_busiest_link() < 10 * rate);
    }
}

TEST_CASE_FIXTURE(slow_fixture,
                  "slow links: a leader that stops within a frame is replaced as fast as ever") {
  limit_leader();
  write_large(head, 6);
  SUBCASE("the first large frame") {}
  SUBCASE("after another one, with its long round trip") {
    run_for(6'500ms);
    write_large(head, 6);
  }
  run_for(3s);
  REQUIRE(has_kept_leader());
  pause(head);
  CHECK(elects_successor_within(max_election_timeout + 20ms));
  resume(head);
}

TEST_CASE_FIXTURE(slow_fixture, "slow links: a trickle does not keep a leader") {
  limit_leader();
  write_large(head, 40);
  run_for(2s);
  REQUIRE(has_kept_leader());
  SUBCASE("too few bytes are no progress") {
    limit_leader(1'000);
    CHECK(elects_successor_within(max_election_timeout + 100ms));
  }
  SUBCASE("progress counts for half a minute") {
    CHECK_FALSE(elects_successor_within(25s));
    CHECK(elects_successor_within(5s));
  }
  CHECK(call(first, "SET k new") == ok);
}

TEST_CASE_FIXTURE(slow_fixture, "slow links: only the current leader's bytes postpone an election") {
  limit(first, head);
  write_large(first, 10);
  transfer_leadership(head, second);
  REQUIRE(run_until([&] { return core(head).known_leader() == second; }, now() + 1s));
  run_for(1s);
  pause(second);
  CHECK(run_until([&] { return core(head).role() != raft::role_kind::follower; },
                  now() + max_election_timeout));
  resume(second);
}

TEST_CASE_FIXTURE(slow_fixture, "slow links: bytes that a socket accepts do not postpone the quorum check") {
  limit_leader();
  write_large(head, 10);
  run_for(3s);
  REQUIRE(has_kept_leader());
  for (const auto node : {first, second}) {
    silence_peer_connection(head, node);
    network().cut_one_way(node, head); // so that it does not learn of a successor
  }
  CHECK(run_until([&] { return !leads(head); }, now() + max_election_timeout + 100ms));
}

// ---- reads

TEST_CASE_FIXTURE(slow_fixture, "slow links: progress confirms no read, and extends no lease") {
  SUBCASE("quorum") {}
  SUBCASE("lease") {
    REQUIRE(call(head, "CONFIG SET read-consistency lease") == ok);
    for (int i = 0; i < 10; ++i, run_for(10ms))
      call(head, "GET k");
    REQUIRE(read(submit(head, "GET k")) == testkit::wire::bulk("old"));
  }
  limit_leader();
  write_large(head, 4);
  for (int i = 0; i < 20; ++i, run_for(50ms)) // a lease is renewed only while reads arrive
    submit(head, "GET k");
  const auto reader = submit(head, "GET k");
  CHECK(await_reply(reader, 2'900ms).empty());
  CHECK(await_reply(reader) == testkit::wire::bulk("old"));
  CHECK(has_kept_leader());
}

TEST_CASE_FIXTURE(slow_fixture, "slow links: progress does not renew the bound on stale reads") {
  REQUIRE(call(head, "CONFIG SET stale-reads yes") == ok);
  run_for(1s);
  auto node = first;
  SUBCASE("on a follower") { limit(head, first); }
  SUBCASE("on the leader") {
    node = head;
    limit_leader();
  }
  const auto reader = submit(node, "READONLY");
  REQUIRE(await_reply(reader) == ok);
  send(reader, "GET k\r\n");
  REQUIRE(read(reader) == testkit::wire::bulk("old"));
  write_large(head, 4);
  run_for(min_election_timeout + 100ms);
  send(reader, "GET k\r\n");
  CHECK(await_reply(reader, 2s) != testkit::wire::bulk("old"));
  CHECK(core(node).known_leader() == head);
}

// ---- writes that cannot finish

TEST_CASE_FIXTURE(slow_fixture,
                  "slow links: a write that is too slow gets one error, and the cluster recovers") {
  auto origin = head;
  std::size_t seconds = 80;
  limit_all();
  SUBCASE("through the leader") {}
  SUBCASE("through a follower") { origin = first; }
  SUBCASE("without progress") {
    limit_all(rate / 10);
    seconds = 8;
  }
  const auto elections = internals().election_count();
  const auto began = now();
  const auto client = write_large(origin, seconds);
  CHECK(await_reply(client, 36s).starts_with("-TIMEOUT"));
  run_until(began + 45s); // the frame would still be under way
  CHECK(read(client).empty());
  CHECK(internals().election_count() <= elections + 2);
  check_all_take_writes();
}

// ---- connections

TEST_CASE_FIXTURE(slow_fixture, "slow links: silent connections are replaced within seconds") {
  for (const auto from : ids())
    for (const auto to : ids())
      silence_peer_connection(from, to);
  run_for(3s);
  REQUIRE_FALSE(leader());
  run_for(3s);
  CHECK_FALSE(peers().has_been_silent(now()));
  check_all_take_writes();
}

TEST_CASE_FIXTURE(slow_fixture, "slow links: a write that is lost within its frame blocks no later one") {
  limit_all();
  const auto client = write_large(first, 2);
  run_for(1s);
  SUBCASE("after a reset, it is sent again") {
    reset_peer_connection(first, head);
    CHECK(await_reply(client) == ok);
  }
  SUBCASE("silence outlasts the request timeout") {
    silence_peer_connection(first, head);
    CHECK(await_reply(client, 6s).starts_with("-TIMEOUT"));
  }
  check_all_take_writes();
  CHECK(has_kept_leader());
}

TEST_CASE_FIXTURE(slow_fixture, "slow links: replacements back off until a connection works") {
  for (const duration timeout : {4s, 8s, 16s, 32s, 32s}) {
    const auto time = time_to_replace(head, first);
    CHECK(time >= timeout);
    CHECK(time <= timeout + 2'500ms);
  }
  run_for(10s);
  CHECK(time_to_replace(head, first) <= 6s);
  CHECK(has_kept_leader());
}

TEST_CASE_FIXTURE(slow_fixture, "slow links: a connection that works is kept") {
  const auto before = dials(first, head);
  SUBCASE("it carries only a trickle") {
    limit(first, head, 1'000);
    write_large(first, 1);
  }
  SUBCASE("its own node was paused") { pause(first); }
  run_for(15s);
  resume(first);
  run_for(3s);
  CHECK(dials(first, head) == before);
}

TEST_CASE_FIXTURE(slow_fixture, "slow links: a committed entry reaches a follower, however long it takes") {
  limit(head, first, rate / 10);
  REQUIRE(await_reply(write_large(head, 6)) == ok);
  const auto index = state(head).applied();
  CHECK(run_until([&] { return state(first).applied() >= index; }, now() + 65s));
  CHECK(has_kept_leader());
}

TEST_CASE_FIXTURE(server_fixture, "slow links: a snapshot reaches the only follower without an election") {
  run_for(3s);
  const auto head = elect(), lagging = followers().at(0), other = followers().at(1);
  crash(lagging);
  run_for(5s);
  for (int i = 0; i < 4; ++i, run_for(2s))
    REQUIRE(put("large", random_bytes(8 * rate)));
  const auto missed = state(head).applied();
  REQUIRE(call(head, "SAVE") == ok);
  network().set_quality({.bandwidth = rate});
  start(lagging);
  run_for(2s);
  crash(other);
  const auto elections = internals().election_count();
  CHECK(run_until([&] { return state(lagging).applied() >= missed; }, now() + 8s));
  CHECK(call(head, "SET k new") == ok);
  CHECK(may_have_skipped(lagging, missed));
  CHECK(internals().election_count() == elections);
}

// ---- between shards

TEST_CASE("slow links: a slot moves in chunks of the real size, each of which is sent once") {
  constexpr std::size_t bytes = 1'500'000, bandwidth = 200'000;
  shards_fixture shards({.replicas = 1, .slot_chunk_bytes = testkit::server_settings{}.slot_chunk_bytes});
  const auto writer =
      shards.submit(shards.leader(0), testkit::wire::encode({"SET", "{b}large", random_bytes(bytes)}));
  REQUIRE(shards.await_reply(writer) == ok);
  shards.network().links().set_quality({.jitter = {}, .bandwidth = bandwidth});
  const auto began = shards.now();
  CHECK(shards.move(0, 1) == ok);
  CHECK(shards.now() - began > 7s);
  CHECK(shards.now() - began < 9s);
  CHECK(shards.network().replaced_connections() == 0);
}

TEST_CASE_FIXTURE(shards_fixture, "slow links: silent connections between shards are replaced") {
  fill();
  network().silence(source);
  run_for(2s);
  REQUIRE(network().is_discarding());
  run_for(6s);
  CHECK_FALSE(network().is_discarding());
  CHECK(move(source, target) == ok);
  check_filled();
}

} // namespace troupe::test::slow_links_test
