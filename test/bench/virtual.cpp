// Simulation speed with all checkers enabled: cost per Raft step, by run length and cluster size. The rows
// are interleaved, so that background load affects them equally.

#include "app/sim/virtual_run.hpp"
#include "test/bench/figures.hpp"
#include "test/bench/program.hpp"
#include "testkit/cluster/cluster.hpp"

#include <fmt/format.h>
#include <vector>

using namespace troupe;
using bench::cpu_seconds;
using bench::median;

namespace {

struct row {
  std::string name;
  troupe::scenario scenario{};
  int puts = 0;                  ///< if positive, run this many sequential puts instead of a scenario
  std::vector<double> seconds{}; ///< CPU time of each run
  double virtual_seconds = 0;    ///< per run
  std::uint64_t steps = 0;       ///< per run
};

/// The same load for `times` as long.
scenario longer(scenario s, int times) {
  s.lifetime *= times;
  s.requests *= static_cast<std::size_t>(times);
  s.max_packets *= static_cast<std::uint64_t>(times);
  return s;
}

scenario larger(scenario s, std::size_t replicas) {
  s.replicas = replicas;
  s.max_packets *= 10;
  return s;
}

/// Uses few keys and no snapshots, so that only the log grows.
void put(row& r, std::uint64_t seed) {
  const auto begun = cpu_seconds();
  cluster c({.replicas = 5, .seed = seed, .router = {.snapshot_after_bytes = 0}});
  c.elect();
  for (int i = 0; i < r.puts; ++i)
    c.put(fmt::format("k{}", i % 8), "a value of thirty-two characters");
  r.seconds.push_back(cpu_seconds() - begun);
  r.steps = c.steps();
  r.virtual_seconds = std::chrono::duration<double>(c.now().since_start).count() - 1;
}

void play(row& r, std::uint64_t seed) {
  if (r.puts > 0)
    return put(r, seed);
  sim::spectator silence;
  const auto begun = cpu_seconds();
  const auto result = sim::play_virtual(
      {std::make_shared<const scenario>(r.scenario), sim::run_mode::virtual_time, seed}, silence);
  r.seconds.push_back(cpu_seconds() - begun);
  r.steps = result.steps;
  r.virtual_seconds = std::chrono::duration<double>(result.figures.took).count();
  if (!result.verdict.passed())
    fmt::print("{} (seed {}) failed: {}\n", r.name, seed, result.verdict.failed_checks.front());
}

double ns_per_step(const row& r) { return 1e9 * median(r.seconds) / static_cast<double>(r.steps); }

void print(const row& r, double reference) {
  const auto seconds = median(r.seconds);
  fmt::print("{:<24} {:>9} {:>10.2f} {:>12.0f} {:>9.0f} {:>8.2f} {:>11.0f}\n", r.name, r.steps, 1e3 * seconds,
             static_cast<double>(r.steps) / seconds, ns_per_step(r), ns_per_step(r) / reference,
             r.virtual_seconds / seconds);
}

void measure_all(int argc, char** argv) {
  int rounds = 21;
  CLI::App app("Measures simulation speed on virtual time.", "bench_virtual");
  app.add_option("--rounds", rounds, "Repetitions per row")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  if (!troupe::app::read_arguments(app, argc, argv))
    return;

  const auto crash = load_scenario("crash-4");
  auto quiet = load_scenario("simple-2");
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
    for (auto& r : rows)
      play(r, 1); // one seed: the same steps every time
  fmt::print("{:<24} {:>9} {:>10} {:>12} {:>9} {:>8} {:>11}\n", "", "steps", "CPU ms", "steps/s", "ns/step",
             "ratio", "x real time");
  for (const auto& r : rows)
    print(r, ns_per_step(rows.front()));
}

} // namespace

int main(int argc, char** argv) {
  return troupe::bench::run("bench_virtual", [&] { measure_all(argc, argv); });
}
