// Simulation speed with all checkers enabled: cost per Raft step, by run length and cluster size. The rows
// are interleaved, so that background load affects them equally.

#include "app/sim/virtual_run.hpp"
#include "test/bench/program.hpp"
#include "test/bench/statistics.hpp"
#include "testkit/cluster/test_cluster.hpp"

#include <fmt/format.h>
#include <vector>

using namespace troupe;
using bench::cpu_seconds;
using bench::median;

namespace {

struct row {
  std::string name;
  troupe::course::scenario scenario{};
  int puts = 0;                  ///< if positive, run this many sequential puts instead of a scenario
  std::vector<double> seconds{}; ///< CPU time of each run
  double virtual_seconds = 0;    ///< per run
  std::uint64_t steps = 0;       ///< per run
};

/// The same load for `times` as long.
course::scenario longer(course::scenario base, int times) {
  base.lifetime *= times;
  base.requests *= static_cast<std::size_t>(times);
  base.max_packets *= static_cast<std::uint64_t>(times);
  return base;
}

course::scenario larger(course::scenario base, std::size_t replicas) {
  base.replicas = replicas;
  base.max_packets *= 10;
  return base;
}

/// Uses few keys and no snapshots, so that only the log grows.
void put(row& entry, std::uint64_t seed) {
  const auto start = cpu_seconds();
  testkit::test_cluster cluster({.replicas = 5, .seed = seed, .router = {.snapshot_after_bytes = 0}});
  cluster.elect();
  for (int i = 0; i < entry.puts; ++i)
    cluster.put(fmt::format("k{}", i % 8), "a value of thirty-two characters");
  entry.seconds.push_back(cpu_seconds() - start);
  entry.steps = cluster.steps();
  entry.virtual_seconds = std::chrono::duration<double>(cluster.now().since_start).count() - 1;
}

void run_row(row& entry, std::uint64_t seed) {
  if (entry.puts > 0)
    return put(entry, seed);
  sim::run_observer null_observer;
  const auto start = cpu_seconds();
  const auto result = sim::run_virtual(
      {std::make_shared<const course::scenario>(entry.scenario), sim::run_mode::virtual_time, seed},
      null_observer);
  entry.seconds.push_back(cpu_seconds() - start);
  entry.steps = result.steps;
  entry.virtual_seconds = std::chrono::duration<double>(result.stats.elapsed).count();
  if (!result.verdict.passed())
    fmt::print("{} (seed {}) failed: {}\n", entry.name, seed, result.verdict.failed_checks.front());
}

double ns_per_step(const row& entry) {
  return 1e9 * median(entry.seconds) / static_cast<double>(entry.steps);
}

void print(const row& entry, double reference) {
  const auto seconds = median(entry.seconds);
  fmt::print("{:<24} {:>9} {:>10.2f} {:>12.0f} {:>9.0f} {:>8.2f} {:>11.0f}\n", entry.name, entry.steps,
             1e3 * seconds, static_cast<double>(entry.steps) / seconds, ns_per_step(entry),
             ns_per_step(entry) / reference, entry.virtual_seconds / seconds);
}

void measure_all(int argc, char** argv) {
  int rounds = 21;
  CLI::App app("Measures simulation speed on virtual time.", "bench_virtual");
  app.add_option("--rounds", rounds, "Repetitions per row")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  if (!troupe::app::parse_command_line(app, argc, argv))
    return;

  const auto crash = course::load_scenario("crash-4");
  auto quiet = course::load_scenario("simple-2");
  std::vector<row> rows{{"crash-4", crash},
                        {"simple-2", quiet},
                        {"simple-2, 4 times", longer(quiet, 4)},
                        {"simple-2, 16 times", longer(quiet, 16)},
                        {"simple-2, 64 times", longer(quiet, 64)},
                        {"crash-4, 21 replicas", larger(crash, 21)},
                        {.name = "1,000 puts to 8 keys", .puts = 1'000},
                        {.name = "16,000 puts to 8 keys", .puts = 16'000},
                        {.name = "64,000 puts to 8 keys", .puts = 64'000}};
  for (int round = 0; round < rounds; ++round)
    for (auto& entry : rows)
      run_row(entry, 1); // one seed: the same steps every time
  fmt::print("{:<24} {:>9} {:>10} {:>12} {:>9} {:>8} {:>11}\n", "", "steps", "CPU ms", "steps/s", "ns/step",
             "ratio", "x real time");
  for (const auto& entry : rows)
    print(entry, ns_per_step(rows.front()));
}

} // namespace

int main(int argc, char** argv) {
  return troupe::bench::run("bench_virtual", [&] { measure_all(argc, argv); });
}
