// Times the calls of the library, for features.py. Prints one line for each: its name, a tab, and seconds.
//
//   bench_library puts|gets COUNT
//   bench_library chaos RUNS
//   bench_library node MEGABYTES    in a new directory below the current one

#include "actors/node/node.hpp"
#include "testkit/cluster/machine_chaos.hpp"
#include "testkit/cluster/test_cluster.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>

namespace {

using namespace troupe;

/// Ends the program unless `work` returns true.
void measure(std::string_view name, const std::function<bool()>& work) {
  const auto start = std::chrono::steady_clock::now();
  if (!work()) {
    fmt::print(stderr, "bench_library: {} has failed\n", name);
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
  options.jobs = 0;
  measure("run_chaos on all cores", [&] { return !testkit::run_chaos(options); });
}

/// A real node, alone in its cluster, whose state has values of 1 KB.
void measure_node(std::size_t megabytes) {
  const std::filesystem::path directory = fmt::format("node-{}", megabytes), file = directory / "backup";
  std::filesystem::create_directory(directory);
  node_options options{.application = "bench",
                       .make_state = actors::make_key_value_store,
                       .name = "a",
                       .initial_cluster = {{"a", "127.0.0.1:7190"}},
                       .data = directory / "first",
                       .on_log = [](std::string_view) {}};
  std::optional<node> running(std::in_place, options);
  const auto is_ok = [](std::future<reply>& result) { return result.get().outcome == outcome::ok; };
  random_source rng(1, 0);
  measure("node: writes", [&] {
    for (std::size_t first = 0; first < 1'000 * megabytes; first += 1'000) {
      std::vector<std::future<reply>> results;
      std::string value(1'000, ' ');
      for (auto key = first; key < first + 1'000; ++key) {
        std::ranges::generate(value, [&] { return static_cast<char>(rng.below(256)); });
        results.push_back(running->submit({"SET", std::to_string(key), value}));
      }
      if (!std::ranges::all_of(results, is_ok))
        return false;
    }
    return true;
  });
  measure("node: backup", [&] { return running->backup(file).get().outcome == outcome::ok; });
  const auto start = [&] { return running.emplace(options).wait_until_ready(); };
  measure("node: restart", start);
  running.reset();
  options.data = directory / "restored";
  measure("node: restore and start", [&] {
    restore(options, load_backup(file, options.application, options.make_state));
    return start();
  });
}

} // namespace

int main(int argc, char** argv) {
  const std::string kind = argc == 3 ? argv[1] : "";
  const auto count = argc == 3 ? std::strtoul(argv[2], nullptr, 10) : 0;
  if (count == 0 || (kind != "puts" && kind != "gets" && kind != "chaos" && kind != "node")) {
    fmt::print(stderr, "usage: bench_library puts|gets|chaos|node COUNT\n");
    return 2;
  }
  kind == "chaos"  ? measure_chaos(count)
  : kind == "node" ? measure_node(count)
                   : measure_requests(kind, count);
}
