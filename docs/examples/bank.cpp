// Tests the bank in one process, on virtual time. Five nodes hold its accounts. The leader crashes while
// transfers are in flight, and no money is lost. Then the bank runs under random faults.

#include "bank.hpp"

#include <troupe/testkit.hpp>

#include <algorithm>
#include <cstdio>
#include <cstdlib>

using namespace std::chrono_literals;

troupe::command random_command(troupe::random_source& rng) {
  const auto account = [&] { return rng.pick<std::string>({"ann", "bob", "cleo"}); };
  if (rng.bernoulli(0.3))
    return {"BALANCE", account()};
  if (rng.bernoulli(0.2))
    return {"DEPOSIT", account(), "100"};
  return {"TRANSFER", account(), account(), std::to_string(rng.below(200))};
}

bool survives_chaos() {
  const auto failure = troupe::testkit::run_chaos(
      {.make_state = [] { return std::make_unique<bank>(); },
       .make_command = random_command,
       .runs = 20,
       .invariant = [](troupe::state_machine& state) { return static_cast<bank&>(state).audit(); }});
  std::puts(failure ? failure->report.c_str() : "20 runs with random faults passed");
  return !failure;
}

int main() try {
  troupe::testkit::test_cluster cluster(
      {.replicas = 5, .seed = 4, .make_state = [] { return std::make_unique<bank>(); }});
  cluster.elect();
  const char* names[] = {"ann", "bob", "cleo"};
  for (const auto* name : names)
    cluster.execute({"DEPOSIT", name, "100"});

  for (std::uint16_t client = 0xC100; client < 0xC11E; ++client) // 30 concurrent clients
    cluster.submit({"TRANSFER", names[client % 3], names[client % 2], "40"}, {client});
  cluster.run_for(100us);
  const auto old_leader = cluster.crash_leader();
  const auto& requests = cluster.requests();
  const auto waiting = std::count_if(requests.begin(), requests.end(),
                                     [](const auto& request) { return !request.replied_at; });
  std::printf("%s crashed with %td transfers pending\n", to_string(old_leader).c_str(), waiting);
  cluster.run_for(10s);
  cluster.start(old_leader);

  unsigned long long sum = 0;
  for (const auto* name : names) {
    const auto balance = cluster.execute({"BALANCE", name}).value_or("0");
    std::printf("%s has %s\n", name, balance.c_str());
    sum += std::strtoull(balance.c_str(), nullptr, 10);
  }
  std::printf("total balance: %llu of 300\n", sum);
  return sum == 300 && cluster.verify().empty() && survives_chaos() ? 0 : 1;
} catch (const troupe::testkit::usage_error& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 2;
}
