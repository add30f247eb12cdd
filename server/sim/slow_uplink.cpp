#include "server/sim/steady_state_checks.hpp"

#include "server/sim/wire.hpp"

#include <fmt/format.h>

namespace troupe::testkit::chaos {

std::vector<std::string> check_slow_uplink(server_cluster& cluster, random_source& rng) {
  using namespace std::chrono_literals;
  constexpr std::uint64_t bandwidth = 25'000; // bytes per second; enough to count as progress
  constexpr std::size_t client_count = 24;
  constexpr duration bound = 15s, round_time = 1s;
  const auto leader = cluster.elect();
  const auto slow = leader != no_replica && rng.bernoulli(0.8) ? leader : rng.pick(cluster.ids());
  const auto others = all_but(cluster.ids(), slow);
  for (const auto node : others)
    cluster.network().set_quality(slow, node, link_quality{.bandwidth = bandwidth});

  // One round of these occupies the uplink for twelve seconds.
  const auto request = wire::large_deletion(bandwidth / 2, 500);
  auto& sockets = cluster.sockets();
  std::vector<client_id> clients;
  while (clients.size() < client_count)
    sockets.send(clients.emplace_back(sockets.connect(rng.pick(others))), request);
  std::size_t served = 0;
  int good_rounds = 0; // the first one may have answered old requests
  for (const auto deadline = cluster.now() + bound; good_rounds < 2 && cluster.now() < deadline;) {
    cluster.run_for(round_time);
    served = 0;
    for (const auto client : clients)
      if (const auto reply = sockets.receive(client); !reply.empty()) {
        served += reply.starts_with(':') ? 1 : 0;
        sockets.send(client, request);
      }
    good_rounds = served == client_count ? good_rounds + 1 : 0;
  }
  for (const auto node : others)
    cluster.network().set_quality(slow, node, std::nullopt);
  if (good_rounds == 2)
    return {};
  return {fmt::format("a healthy majority serves a steady load: {} of {} clients were served in the last "
                      "second, {:.0f} s after the uplink of {} became slow",
                      served, client_count, in_seconds(bound), to_string(slow))};
}

} // namespace troupe::testkit::chaos
