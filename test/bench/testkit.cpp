// Times the calls of a user's test, for features.py. Prints one line for each: its name, a tab, and seconds.
//
//   bench_testkit puts|gets COUNT
//   bench_testkit chaos RUNS

#include "testkit/cluster/machine_chaos.hpp"
#include "testkit/cluster/test_cluster.hpp"

#include <fmt/format.h>

#include <chrono>
#include <cstdlib>

namespace {

using namespace troupe;

/// Ends the program unless `work` returns true.
void measure(std::string_view name, const std::function<bool()>& work) {
  const auto start = std::chrono::steady_clock::now();
  if (!work()) {
    fmt::print(stderr, "bench_testkit: {} has failed\n", name);
    std::exit(1);
  }
  fmt::print("{}\t{:.3f}\n", name, in_seconds(std::chrono::steady_clock::now() - start));
}

/// Each put adds a key. The gets read a state of 500 keys.
void measure_requests(const std::string& kind, std::size_t count) {
  constexpr std::size_t read_keys = 500;
  testkit::test_cluster cluster;
  const auto put = [&](std::size_t number) {
    return cluster.put(fmt::format("key{}", number), "a short value");
  };
  for (std::size_t i = 0; kind == "gets" && i < read_keys; ++i)
    put(i);
  measure(kind, [&] {
    for (std::size_t i = 0; i < count; ++i)
      if (kind == "puts" ? !put(i) : !cluster.get(fmt::format("key{}", i % read_keys)))
        return false;
    return true;
  });
  measure("verify after " + kind, [&] { return cluster.verify().empty(); });
}

void measure_chaos(std::size_t runs) {
  testkit::chaos_options options{
      .make_state = actors::make_key_value_store,
      .make_command =
          [](random_source& rng) {
            const auto key = std::to_string(rng.below(10));
            return rng.bernoulli(0.5) ? command{"GET", key} : command{"APPEND", key, "x"};
          },
      .runs = runs};
  measure("run_chaos", [&] { return !testkit::run_chaos(options); });
}

} // namespace

int main(int argc, char** argv) {
  const std::string kind = argc == 3 ? argv[1] : "";
  const auto count = argc == 3 ? std::strtoul(argv[2], nullptr, 10) : 0;
  if (count == 0 || (kind != "puts" && kind != "gets" && kind != "chaos")) {
    fmt::print(stderr, "usage: bench_testkit puts|gets|chaos COUNT\n");
    return 2;
  }
  kind == "chaos" ? measure_chaos(count) : measure_requests(kind, count);
}
