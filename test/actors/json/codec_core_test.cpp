// The codec rejects messages that violate Raft, but must accept everything that a correct core sends under
// faults.

#include "actors/json/codec.hpp"
#include "test/support/core_cluster.hpp"
#include "test/support/same_message.hpp"

#include <fmt/format.h>

namespace troupe::test::codec_core_test {

namespace {

constexpr std::size_t cluster_size = 5;

/// Round-trips each message through the sender's and receiver's codecs, and counts message types.
class round_trip_checker {
 public:
  round_trip_checker() {
    for (std::size_t self = 0; self < cluster_size; ++self) {
      std::vector<std::string> peers;
      for (std::size_t peer = 0; peer < cluster_size; ++peer) {
        if (peer != self) {
          peers.push_back(to_string(id_of(peer)));
        }
      }
      codecs_.emplace_back(json::directory(to_string(id_of(self)), peers), json::limits{});
    }
  }

  void check(const core_cluster::in_flight& packet) {
    codecs_[packet.from.value].encode(packet.message, packet.to, packet.from, line_);
    const auto received = codecs_[packet.to.value].decode(line_);
    INFO(line_);
    REQUIRE(std::holds_alternative<json::from_peer>(received));
    REQUIRE(same_message(std::get<json::from_peer>(received).message, packet.message));
    ++seen_.at(packet.message.index());
  }

  bool saw_every_kind() const {
    return std::all_of(seen_.begin(), seen_.end(), [](std::size_t times) { return times > 0; });
  }

 private:
  std::vector<json::codec> codecs_;
  std::array<std::size_t, std::variant_size_v<peer_message>> seen_{};
  std::string line_;
};

/// Runs proposals under message loss, crashes, leadership transfers and compaction.
void run_with_faults(std::uint64_t seed, round_trip_checker& checker) {
  core_cluster group(cluster_size, {.lease = 0ms, .on_demand_lease = 60ms, .promise_time = 75ms}, seed);
  const auto chance = [&](unsigned percent) { return group.rng() % 100 < percent; };
  group.should_drop = [&](const auto& packet) {
    checker.check(packet);
    return chance(20);
  };
  for (int i = 0; i < 200; ++i) {
    group.run_for(duration(group.rng() % 200'000'000));
    const auto node_index = group.rng() % cluster_size;
    if (!group[node_index].up) {
      group.restart(node_index);
    } else if (chance(5)) {
      group.crash(node_index);
    }
    const auto leader = group.leader();
    if (!leader) {
      continue;
    }
    group.step(*leader, raft::propose{{make_put(fmt::format("v{}\n", i))}});
    group.step(*leader, raft::apply_progress{{}, {}, voters(cluster_size).voters});
    group.step(*leader, raft::renew_lease{static_cast<std::uint64_t>(i)});
    if (chance(5)) {
      group.step(*leader, raft::transfer_leadership{id_of(node_index)});
    }
    if (chance(5) && group.core(*leader).commit_index() > group.core(*leader).log().base_index()) {
      group.step(*leader, raft::compact{group.core(*leader).commit_index(),
                                        raft::make_snapshot_data(std::string(30'000, '\n'))});
    }
  }
}

} // namespace

TEST_CASE("every message from the Raft core round-trips through the JSON codec") {
  round_trip_checker checker;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    run_with_faults(seed, checker);
  }
  CHECK(checker.saw_every_kind());
}

} // namespace troupe::test::codec_core_test
