// The bootstrap protocol alone, under message loss, duplication and reordering, crashes and lost disks. Raft
// is replaced by one shared state per cluster. Chaos runs of the server cover the combination with Raft.

#include "protocol/random_source.hpp"
#include "server/cluster/bootstrap.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

namespace troupe::cluster::bootstrap_test {
namespace {

std::vector<listed_member> list_of(std::size_t count) {
  std::vector<listed_member> list;
  for (std::size_t n = 0; n < count; ++n)
    list.push_back({std::to_string(n), std::to_string(n)});
  return list;
}

/// Node `n` has the name and the address `n`.
class world {
 public:
  struct node {
    bootstrap_state disk;
    std::optional<bootstrapper> process;
  };

  world(std::uint64_t seed, std::size_t count, std::size_t listed)
      : rng(seed, 0), nodes(count), listed_(listed) {
    for (std::size_t n = 0; n < count; ++n)
      wipe(n);
  }

  void restart(std::size_t n) {
    nodes[n].process.emplace(bootstrap_options{std::to_string(n), list_of(listed_), 1}, nodes[n].disk,
                             rng.below(UINT64_MAX));
  }
  void wipe(std::size_t n) {
    nodes[n].disk = {1 + rng.below(UINT64_MAX)};
    restart(n);
  }
  void poll(std::size_t n) {
    advance(n);
    const auto& process = *nodes[n].process;
    for (std::size_t position = 0; !nodes[n].disk.outcome && position < process.contacts().size(); ++position)
      in_flight_.push_back([this, n, position, to = std::stoul(process.contacts()[position].member.address),
                            request = process.request_for(position)] {
        in_flight_.push_back([this, n, position, response = respond(to, n, request)] {
          if (position < nodes[n].process->contacts().size())
            nodes[n].process->on_response(position, response);
          advance(n);
        });
      });
  }
  /// Delivers any message, which may also be lost or stay in flight.
  void deliver_at_random() {
    if (in_flight_.empty())
      return;
    std::swap(in_flight_[rng.below(in_flight_.size())], in_flight_.back());
    const auto message = in_flight_.back();
    if (rng.bernoulli(0.8))
      in_flight_.pop_back();
    if (rng.bernoulli(0.9))
      message();
  }
  void settle() {
    for (int round = 0; round < 20; ++round) {
      for (std::size_t n = 0; n < nodes.size(); ++n)
        poll(n);
      while (!in_flight_.empty())
        for (const auto& message : std::exchange(in_flight_, {}))
          message();
    }
  }

  std::size_t count_in(const std::string& cluster) const {
    return static_cast<std::size_t>(std::ranges::count_if(nodes, [&](const node& any) {
      return any.disk.outcome && any.disk.outcome->cluster_name == cluster;
    }));
  }
  bool is_one_cluster() const {
    return nodes[0].disk.outcome && count_in(nodes[0].disk.outcome->cluster_name) == nodes.size();
  }
  /// Whether every node's id is still that of a member.
  bool are_all_members() const {
    return std::ranges::all_of(nodes, [this](const node& any) {
      return clusters_.at(any.disk.outcome->cluster_name).find(any.disk.outcome->self) != nullptr;
    });
  }

  random_source rng;
  std::vector<node> nodes;
  bool needs_majority = true; ///< whether a cluster admits nodes only while most members have their data

 private:
  bootstrap_response respond(std::size_t to, std::size_t from, const bootstrap_request& request) {
    const auto& outcome = nodes[to].disk.outcome;
    if (!outcome)
      return nodes[to].process->respond(request);
    auto& state = clusters_.at(outcome->cluster_name);
    const bool has_leader = !needs_majority || 2 * count_in(outcome->cluster_name) > state.members().size();
    auto [response, proposal] = answer_bootstrap({{std::to_string(from), std::to_string(from)}, request},
                                                 state, {outcome->cluster_name, has_leader, false});
    if (proposal)
      in_flight_.push_back([&state, op = *proposal] { state.apply({{}, 0, op}); });
    return response;
  }

  void advance(std::size_t n) {
    auto& self = nodes[n];
    if (!self.process->advance(true))
      return;
    if (rng.bernoulli(0.1)) // crashes before the new state is durable
      return restart(n);
    self.disk = self.process->state();
    if (!self.disk.outcome)
      return;
    const auto& [name, id, founders] = *self.disk.outcome;
    const auto [created, is_new] = clusters_.try_emplace(name, std::vector{first_member_id});
    if (is_new)
      REQUIRE(created->second.apply({{}, 0, found_cluster{founders}})->reply == "+OK\r\n");
    REQUIRE_MESSAGE(used_ids_.try_emplace({name, id}, n).second, "two directories have the same id");
    for (std::size_t other = 0; other < listed_ && n < listed_; ++other)
      if (const auto& outcome = nodes[other].disk.outcome)
        REQUIRE_MESSAGE(outcome->cluster_name == name, "listed nodes belong to two clusters");
  }

  std::size_t listed_;
  std::vector<std::function<void()>> in_flight_;
  std::map<std::string, cluster_state> clusters_;
  std::map<std::pair<std::string, replica_id>, std::size_t> used_ids_;
};

/// @param wipes  the most disks that are lost
void run_faults(world& cluster, std::size_t wipes) {
  const double wipe_rate = cluster.rng.bernoulli(0.5) ? 0.004 : 0.03;
  for (int step = 0; step < 600; ++step) {
    const auto n = cluster.rng.below(cluster.nodes.size());
    if (wipes > 0 && cluster.rng.bernoulli(wipe_rate)) {
      --wipes;
      cluster.wipe(n);
    } else if (cluster.rng.bernoulli(0.01)) {
      cluster.restart(n);
    } else if (cluster.rng.bernoulli(0.2)) {
      cluster.poll(n);
    } else {
      cluster.deliver_at_random();
    }
  }
}

} // namespace

TEST_CASE("bootstrap: whatever is lost, there is one cluster at a time and no id is used twice") {
  for (std::uint64_t seed = 1; seed <= 1'000; ++seed) {
    CAPTURE(seed);
    world cluster(seed, 2 + seed % 3, std::min<std::size_t>(2 + seed % 3, 3));
    cluster.needs_majority = seed % 2 == 0;
    run_faults(cluster, SIZE_MAX);
    cluster.settle();
  }
}

TEST_CASE("bootstrap: with at most one lost disk, all nodes become members once the faults end") {
  for (std::uint64_t seed = 1; seed <= 500; ++seed) {
    CAPTURE(seed);
    world cluster(seed, 3, 3);
    run_faults(cluster, 1);
    cluster.settle();
    REQUIRE(cluster.is_one_cluster());
    REQUIRE(cluster.are_all_members());
  }
}

TEST_CASE("bootstrap: founders get their ids from the list, and an unlisted node joins") {
  for (const std::size_t listed : {1U, 3U}) {
    world cluster(1, listed + 1, listed);
    cluster.settle();
    REQUIRE(cluster.is_one_cluster());
    for (std::size_t n = 0; n <= listed; ++n) {
      CHECK(cluster.nodes[n].disk.outcome->self.value == n + 1);
      CHECK(cluster.nodes[n].disk.outcome->founders.size() == (n < listed ? listed : 0));
    }
  }
}

TEST_CASE("bootstrap: two wiped nodes wait while the third has data, and found a cluster once it has none") {
  world cluster(1, 3, 3);
  cluster.settle();
  cluster.wipe(0);
  cluster.wipe(1);
  cluster.settle();
  CHECK(cluster.nodes[0].disk.accepted.empty());
  CHECK(cluster.nodes[0].process->describe_wait().find("there is no leader") != std::string::npos);
  cluster.wipe(2);
  cluster.settle();
  CHECK(cluster.is_one_cluster());
}

TEST_CASE("bootstrap: the only listed node rejoins if an unlisted member has connected to it") {
  world cluster(1, 3, 1);
  cluster.needs_majority = false;
  cluster.settle();
  cluster.wipe(0);
  cluster.nodes[0].process->on_member_seen({"2", "2"});
  REQUIRE_FALSE(cluster.nodes[0].process->advance(true));
  while (!cluster.nodes[0].disk.outcome) { // a restart forgets the member, which then connects again
    cluster.nodes[0].process->on_member_seen({"2", "2"});
    cluster.poll(0);
    cluster.deliver_at_random();
  }
  CHECK(cluster.is_one_cluster());
  CHECK(cluster.nodes[0].disk.outcome->self.value == 4);
}

TEST_CASE("bootstrap: a delayed request from a lost directory does not replace its successor") {
  cluster_state state({first_member_id});
  const auto proposal_for = [&](directory_id directory) {
    return answer_bootstrap({{"b", "b"}, {directory, 0, 1, "c", first_member_id}}, state, {"c", true})
        .proposal;
  };
  state.apply({{}, 0, proposal_for(8).value()});
  CHECK(state.find_joiner(8) != nullptr);
  CHECK_FALSE(proposal_for(7).has_value());
}

TEST_CASE("bootstrap: nodes with different lists found nothing, and name both lists") {
  bootstrapper first({"0", list_of(2), 1}, {7}, 0);
  const bootstrapper second({"1", list_of(3), 1}, {8}, 0);
  first.on_response(0, second.respond(first.request_for(0)));
  CHECK_FALSE(first.advance(true));
  CHECK(first.has_conflict());
  CHECK(first.describe_wait() ==
        "waiting for 1 at 1 (--initial-cluster differs: it has 0=0,1=1,2=2, but this node has 0=0,1=1)");
}

} // namespace troupe::cluster::bootstrap_test
