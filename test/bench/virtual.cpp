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

/// Extends the scenario by `factor`, at the same request rate.
course::scenario scale_duration(course::scenario base, int factor) {
  base.lifetime *= factor;
  base.requests *= static_cast<std::size_t>(factor);
  base.max_packets *= static_cast<std::uint64_t>(factor);
  return base;
}

course::scenario with_replicas(course::scenario base, std::size_t replicas) {
  base.replicas = replicas;
  base.max_packets *= 10;
  return base;
}

/// Uses few keys and no snapshots, so that only the log grows.
void run_sequential_puts(row& benchmark, std::uint64_t seed) {
  const auto start = cpu_seconds();
  testkit::test_cluster cluster({.replicas = 5, .seed = seed, .router = {.snapshot_after_bytes = 0}});
  cluster.elect();
  for (int i = 0; i < benchmark.puts; ++i)
    cluster.put(fmt::format("k{}", i % 8), "a value of thirty-two characters");
  benchmark.seconds.push_back(cpu_seconds() - start);
  benchmark.steps = cluster.steps();
  benchmark.virtual_seconds = std::chrono::duration<double>(cluster.now().since_start).count() - 1;
}

void run_row(row& benchmark, std::uint64_t seed) {
  if (benchmark.puts > 0)
    return run_sequential_puts(benchmark, seed);
  sim::run_observer null_observer;
  const auto start = cpu_seconds();
  const auto result = sim::run_virtual(
      {std::make_shared<const course::scenario>(benchmark.scenario), sim::run_mode::virtual_time, seed},
      null_observer);
  benchmark.seconds.push_back(cpu_seconds() - start);
  benchmark.steps = result.steps;
  benchmark.virtual_seconds = std::chrono::duration<double>(result.stats.elapsed).count();
  if (!result.verdict.passed())
    fmt::print("{} (seed {}) failed: {}\n", benchmark.name, seed, result.verdict.failed_checks.front());
}

double ns_per_step(const row& benchmark) {
  return 1e9 * median(benchmark.seconds) / static_cast<double>(benchmark.steps);
}

void print(const row& benchmark, double reference) {
  const auto seconds = median(benchmark.seconds);
  fmt::print("{:<24} {:>9} {:>10.2f} {:>12.0f} {:>9.0f} {:>8.2f} {:>11.0f}\n", benchmark.name,
             benchmark.steps, 1e3 * seconds, static_cast<double>(benchmark.steps) / seconds,
             ns_per_step(benchmark), ns_per_step(benchmark) / reference, benchmark.virtual_seconds / seconds);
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
  auto fault_free = course::load_scenario("simple-2");
  std::vector<row> rows{{"crash-4", crash},
                        {"simple-2", fault_free},
                        {"simple-2, 4 times", scale_duration(fault_free, 4)},
                        {"simple-2, 16 times", scale_duration(fault_free, 16)},
                        {"simple-2, 64 times", scale_duration(fault_free, 64)},
                        {"crash-4, 21 replicas", with_replicas(crash, 21)},
                        {.name = "1,000 puts to 8 keys", .puts = 1'000},
                        {.name = "16,000 puts to 8 keys", .puts = 16'000},
                        {.name = "64,000 puts to 8 keys", .puts = 64'000}};
  for (int round = 0; round < rounds; ++round)
    for (auto& benchmark : rows)
      run_row(benchmark, 1); // one seed: the same steps every time
  fmt::print("{:<24} {:>9} {:>10} {:>12} {:>9} {:>8} {:>11}\n", "", "steps", "CPU ms", "steps/s", "ns/step",
             "ratio", "x real time");
  for (const auto& benchmark : rows)
    print(benchmark, ns_per_step(rows.front()));
}

} // namespace

int main(int argc, char** argv) {
  return troupe::bench::run("bench_virtual", [&] { measure_all(argc, argv); });
}
