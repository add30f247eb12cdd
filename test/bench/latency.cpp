// Client latency under the simulator. Compares two baselines (baseline.cpp: reply immediately, or after a
// majority has a copy), the same two built from actors (baseline_actors.cpp), Troupe on one event loop, and
// Troupe on a CAF thread. Runs are interleaved, so that background load affects all of them equally.

#include "app/sim/scratch_directory.hpp"
#include "test/bench/program.hpp"
#include "test/bench/statistics.hpp"

#include <array>
#include <cstdlib>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <rapidjson/document.h>
#include <rapidjson/istreamwrapper.h>
#include <string>
#include <sys/wait.h>
#include <vector>

namespace {

namespace fs = std::filesystem;

constexpr std::array metrics{"median_put_latency", "p99_put_latency", "median_get_latency",
                             "p99_get_latency"};
constexpr std::array titles{"put median", "put p99", "get median", "get p99"};

using troupe::bench::bench_failed;
using troupe::bench::median;

struct variant {
  std::string name;
  std::string executable;
  std::array<std::vector<double>, metrics.size()> seconds{};
};

/// Runs the scenario once and records its latencies.
void measure(variant& subject, const fs::path& simulator, const std::string& scenario, int round,
             const fs::path& directory) {
  const auto report = directory / "report.json";
  const int status =
      std::system(fmt::format("'{}' --real --replica '{}' --seed {} --json '{}' '{}' > /dev/null",
                              simulator.string(), subject.executable, round, report.string(), scenario)
                      .c_str());
  if (!WIFEXITED(status) || WEXITSTATUS(status) > 1)
    throw bench_failed("the simulator exited abnormally");
  std::ifstream file(report);
  rapidjson::IStreamWrapper stream(file);
  rapidjson::Document document;
  document.ParseStream(stream);
  if (document.HasParseError() || !document.HasMember("runs"))
    throw bench_failed(fmt::format("{} produced no report", subject.name));
  const auto& run = document["runs"][0];
  if (run["incorrect"].GetInt() > 0 || run["failures"].GetInt() > 0)
    throw bench_failed(fmt::format("{} had failed or incorrect replies", subject.name));
  for (std::size_t i = 0; i < metrics.size(); ++i)
    subject.seconds[i].push_back(run[metrics[i]].GetDouble());
}

/// The median of the per-round ratios.
double ratio(const std::vector<double>& samples, const std::vector<double>& baseline) {
  std::vector<double> ratios;
  for (std::size_t i = 0; i < samples.size(); ++i)
    ratios.push_back(samples[i] / baseline[i]);
  return median(ratios);
}

/// Uses the low request rate of the course's scenarios. The simulator sends due requests every 100 ms, so a
/// higher rate would produce bursts.
std::string write_scenario(const fs::path& directory, int replicas) {
  const auto path = (directory / fmt::format("latency-{}.json", replicas)).string();
  std::ofstream(path) << fmt::format(
      R"({{"lifetime": 19, "start_wait": 3, "end_wait": 1, "replicas": {}, "requests": 250, "mix": 0.5,
          "tests": {{"maximum_get_generation_fail_fraction": 1}}}})",
      replicas);
  return path;
}

void print(const std::vector<variant>& variants) {
  fmt::print("{:<28}", "");
  for (const auto* title : titles)
    fmt::print(" {:>12}", title);
  fmt::print("\n");
  for (const auto& subject : variants) {
    fmt::print("{:<28}", subject.name);
    for (const auto& samples : subject.seconds)
      fmt::print(" {:>9.1f} us", 1e6 * median(samples));
    fmt::print("\n");
  }
  for (std::size_t i = 2; i < variants.size(); ++i) {
    fmt::print("{:<28}", fmt::format("{} / {}", variants[i].name, "majority"));
    for (std::size_t metric = 0; metric < metrics.size(); ++metric)
      fmt::print(" {:>12.2f}", ratio(variants[i].seconds[metric], variants[1].seconds[metric]));
    fmt::print("\n{:<28}", fmt::format("{} / {}", variants[i].name, "instant"));
    for (std::size_t metric = 0; metric < metrics.size(); ++metric)
      fmt::print(" {:>12.2f}", ratio(variants[i].seconds[metric], variants[0].seconds[metric]));
    fmt::print("\n");
  }
}

void measure_all(int argc, char** argv) {
  int rounds = 5;
  std::vector<int> sizes{3, 5};
  CLI::App app("Measures client latency.", "bench_latency");
  app.add_option("--rounds", rounds, "Repetitions per measurement")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  app.add_option("--replicas", sizes, "Cluster sizes")->check(CLI::Range(1, 21))->capture_default_str();
  if (!troupe::app::parse_command_line(app, argc, argv))
    return;

  std::error_code ignored;
  const auto bin = fs::read_symlink("/proc/self/exe", ignored).parent_path();
  const troupe::sim::scratch_directory scratch;
  const auto& directory = scratch.path();
  for (const auto* kind : {"instant", "majority"}) {
    fs::create_symlink(bin / "baseline", directory / fmt::format("baseline-{}", kind));
    fs::create_symlink(bin / "baseline_actors", directory / fmt::format("actors-{}", kind));
  }
  const auto threaded = directory / "on-threads";
  std::ofstream(threaded) << fmt::format("#!/bin/sh\nexec {} --threads 1 \"$@\"\n",
                                         (bin / "troupe-replica").string());
  fs::permissions(threaded, fs::perms::owner_all);
  for (const int size : sizes) {
    const auto scenario = write_scenario(directory, size);
    std::vector<variant> variants{{"instant", (directory / "baseline-instant").string()},
                                  {"majority", (directory / "baseline-majority").string()},
                                  {"instant in actors", (directory / "actors-instant").string()},
                                  {"majority in actors", (directory / "actors-majority").string()},
                                  {"troupe", (bin / "troupe-replica").string()},
                                  {"troupe --threads 1", threaded.string()}};
    for (int round = 1; round <= rounds; ++round)
      for (auto& subject : variants)
        measure(subject, bin / "troupe-sim", scenario, round, directory);
    fmt::print("{} replicas, medians of {} rounds\n", size, rounds);
    print(variants);
  }
}

} // namespace

int main(int argc, char** argv) {
  return troupe::bench::run("bench_latency", [&] { measure_all(argc, argv); });
}
