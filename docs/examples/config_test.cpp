// Tests the configuration store together with its actors: in one cluster, and then under random faults.
//
//   config_test [RUNS [SEED]]

#include "config_clients.hpp"

#include <iostream>

using namespace cfg;

bool a_watch_outlasts_the_leader() {
  model seen; // the clients refer to it, so it must outlive the cluster
  troupe::testkit::typed_cluster<store> cluster({.on_start = spawn_actors});
  const auto follower = cluster.ids()[cluster.elect() == cluster.ids()[0] ? 1 : 0];
  cluster.actor_system().spawn(
      [&](client_ptr client, const caf::actor& gateway) { return watch_and_check(client, gateway, seen); },
      cluster.gateway<caf::actor>(follower));
  const auto before = cluster.execute(put{"colour", "blue"});
  cluster.crash_leader();
  const auto after = cluster.execute(put{"colour", "green"});
  cluster.run_for(1s);
  const auto revision = seen.views.at(0).revision.value_or(0);
  std::cout << "the watcher has revision " << revision << '\n';
  return before && after && revision == after->revision && cluster.verify().empty();
}

bool chaos_runs_pass(std::size_t runs, std::uint64_t seed) {
  const auto failure = troupe::testkit::run_chaos<store>(
      {.on_start = spawn_actors, .action = act, .final_check = check_watchers, .seed = seed, .runs = runs});
  std::cout << (failure ? failure->report : std::format("{} runs with random faults passed", runs)) << '\n';
  return !failure;
}

int main(int argc, char** argv) try {
  const auto runs = argc > 1 ? std::stoul(argv[1]) : 20, seed = argc > 2 ? std::stoul(argv[2]) : 1;
  return a_watch_outlasts_the_leader() && chaos_runs_pass(runs, seed) ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 2;
}
