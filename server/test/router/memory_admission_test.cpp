// The writes that the leader accepts fit into the memory of the nodes, also without `maxmemory`.

#include "protocol/random_source.hpp"
#include "server/test/router/router_fixture.hpp"
#include "server/test/store/keyspace_fixture.hpp"
#include "test/support/seeds.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

namespace troupe::test::memory_admission_test {

namespace {

constexpr std::int64_t room_bytes = 2'000'000;
/// The most that one entry of the bursts below adds.
constexpr std::int64_t entry_bytes = cluster::max_batch_writes * 18'000;

struct capacity_budget final : store::memory_budget {
  store::memory_level level_after(std::uint64_t) override { return store::memory_level::ok; }
  std::uint64_t data_capacity() const override { return room_bytes; }
};

/// Limits the counted heap, of which each of the two nodes has half.
struct shared_heap_budget final : store::memory_budget {
  store::memory_level level_after(std::uint64_t bytes) override {
    return bytes < spare_bytes() ? store::memory_level::ok : store::memory_level::exhausted;
  }
  std::uint64_t spare_bytes() const override {
    return static_cast<std::uint64_t>(std::max<std::int64_t>(limit - store::counted_heap::bytes(), 0) / 2);
  }
  std::int64_t limit = INT64_MAX / 2;
};

struct bursting_clients : router_fixture {
  bursting_clients(store::memory_budget& local_budget, store::memory_budget& remote_budget, bool is_leader)
      : router_fixture({.local_budget = &local_budget, .remote_budget = &remote_budget}) {
    start();
    set_leader(is_leader);
    advance(std::chrono::seconds(1)); // the nodes report their capacities
  }

  /// Submits all commands to the local node before it applies any. No time passes, so no timer helps.
  void burst(const std::vector<std::string>& commands) {
    resp::request_batch batch;
    for (const auto& line : commands)
      batch.requests.emplace_back(
          cluster::store_request{{++submitted, 1}, 0, cluster::run_command{to_command(line)}});
    deliver(std::move(batch));
    REQUIRE(accepted + refused == submitted);
  }

  void on_local_effects(router::effects& effects) override {
    if (effects.responses)
      for (const auto& response : effects.responses->responses)
        if (const auto* const reply = std::get_if<resp::store_reply>(&response))
          ++(format_reply(reply->bytes).starts_with("OOM The node ") ? refused : accepted);
  }

  const store::keyspace& keys() const { return remote().state().keyspace(); }

  std::uint64_t submitted = 0, accepted = 0, refused = 0;
};

/// Short commands that each create a key, and together several times `room_bytes`.
std::vector<std::string> random_burst(std::uint64_t seed) {
  random_source random(seed, 0);
  const bool has_trials = random.below(2) == 0;
  std::vector<std::string> commands;
  for (int key = 0; key < 800; ++key) {
    const auto bytes = 8'000 + random.below(8'000);
    if (has_trials && random.below(50) == 0)
      commands.push_back(fmt::format("EVAL \"redis.call('setrange', {}, {}, 'x')\" 0", key, 2 * bytes));
    else if (random.below(2) == 0)
      commands.push_back(fmt::format("SETBIT {} {} 1", key, 8 * bytes));
    else
      commands.push_back(fmt::format("SETRANGE {} {} x", key, bytes));
  }
  return commands;
}

/// Checks that the burst fills the room and no more, and that exactly the accepted writes take effect.
void check_burst(bursting_clients& clients, std::uint64_t seed) {
  INFO("with TROUPE_SEEDS=", seed);
  clients.burst(random_burst(seed));
  CHECK(clients.keys().state().databases[0].size() == clients.accepted);
  // Measure the data of both nodes by freeing it. The heap also has the snapshots of this fixture.
  const auto full_heap = store::counted_heap::bytes();
  REQUIRE(clients.apply_remote("FLUSHALL") == "OK");
  const auto bytes_per_node = (full_heap - store::counted_heap::bytes()) / 2;
  CHECK(bytes_per_node > room_bytes / 2);
  CHECK(bytes_per_node <= room_bytes + entry_bytes);
}

std::uint64_t burst_seeds() { return test::seed_count(8); }

} // namespace

TEST_CASE("accepted writes: a random burst fits the smaller node, whichever leads") {
  capacity_budget small;
  auto& large = store::memory_budget::unlimited();
  for (std::uint64_t seed = 1; seed <= burst_seeds(); ++seed) {
    const bool is_local_small = seed % 4 < 2;
    bursting_clients clients(is_local_small ? small : large, is_local_small ? large : small, seed % 2 == 0);
    check_burst(clients, seed);
    CHECK(clients.apply_remote("SET k v") == "OK");
  }
}

TEST_CASE("accepted writes: a random burst fits the memory that is really left") {
  for (std::uint64_t seed = 1; seed <= burst_seeds(); ++seed) {
    shared_heap_budget budget;
    bursting_clients clients(budget, budget, seed % 2 == 0);
    budget.limit = store::counted_heap::bytes() + 2 * room_bytes;
    clients.advance(std::chrono::seconds(1));
    check_burst(clients, seed);
  }
}

TEST_CASE("accepted writes: those that only might not fit wait, and succeed") {
  capacity_budget small;
  bursting_clients clients(small, small, true);
  clients.burst(std::vector<std::string>(500, "SETBIT k 1 1"));
  CHECK(clients.refused == 0);
}

TEST_CASE("accepted writes: they fit a follower that has applied none of them") {
  capacity_budget small;
  bursting_clients clients(small, store::memory_budget::unlimited(), false);
  clients.fall_behind();
  int keys = 0;
  while (clients.apply_remote(fmt::format("SETRANGE {} 15999 x", keys)) == "16000")
    REQUIRE(++keys <= room_bytes / 16'000);
  CHECK(clients.apply_remote("SET k v").starts_with("OOM The node n" + to_string(replica_id{1})));
  CHECK(clients.apply_remote("DEL 0") == "1");
  CHECK(clients.apply_remote("SET k v") == "OK");
}

TEST_CASE("accepted writes: a copy counts in full, because a restart ends its sharing") {
  capacity_budget small;
  bursting_clients clients(small, small, true);
  clients.burst({"SETRANGE a 900000 x", "COPY a b", "COPY a c", "SET d v"});
  CHECK(clients.refused == 1);
  CHECK(clients.apply_remote("EXISTS c") == "0");
}

} // namespace troupe::test::memory_admission_test
