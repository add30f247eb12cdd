#include "driver.hpp"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <semaphore>

namespace troupe::bench {

namespace {

template <class Work>
double seconds_of(Work work) {
  const auto start = std::chrono::steady_clock::now();
  work();
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start).count();
}

void require(bool condition, const char* problem) {
  if (!condition)
    throw std::runtime_error(problem);
}

void measure_writes(const store_program& program, std::size_t bytes, std::size_t count) {
  constexpr std::ptrdiff_t in_flight = 64;
  std::string directory = "typed-XXXXXX";
  require(::mkdtemp(directory.data()) != nullptr, "cannot create a directory");
  {
    std::counting_semaphore<in_flight> room(in_flight);
    std::atomic<bool> has_failed = false;
    const member_addresses members{{"a", "127.0.0.1:7121"}, {"b", "127.0.0.1:7122"}, {"c", "127.0.0.1:7123"}};
    std::map<std::string, std::pair<std::shared_ptr<node>, store_program::submit_put>> nodes;
    for (const auto& [name, address] : members)
      nodes[name] = program.start(
          {.application = "bench", .name = name, .initial_cluster = members, .data = directory + '/' + name});
    require(nodes.at("a").first->wait_until_ready(), "there is no leader");
    const auto& submit = nodes.at(nodes.at("a").first->status().leader).second;
    const std::string value(bytes, 'v');
    const auto seconds = seconds_of([&] {
      for (std::size_t i = 0; i < count; ++i) {
        room.acquire();
        submit("key" + std::to_string(i % 1'000), value, [&](bool is_ok) {
          if (!is_ok)
            has_failed = true;
          room.release();
        });
      }
      for (std::ptrdiff_t i = 0; i < in_flight; ++i)
        room.acquire();
    });
    require(!has_failed, "a write has failed");
    std::printf("writes\t%.0f\n", static_cast<double>(count) / seconds);
  }
  std::filesystem::remove_all(directory);
}

command nth_write(const store_program& program, std::string_view shape, std::uint64_t n) {
  if (shape == "keys")
    return program.put("key" + std::to_string(n), std::string(10 + n % 50, 'v'));
  if (shape == "cells")
    return program.paint(static_cast<std::uint32_t>(n / 1'000), static_cast<std::uint32_t>(n % 1'000),
                         n * 0x9E3779B97F4A7C15);
  return program.record(static_cast<std::uint32_t>(n % 500),
                        static_cast<std::int64_t>(n * n % 90'001) - 45'000);
}

void measure_snapshots(const store_program& program, std::string_view shape, std::size_t megabytes,
                       std::size_t rounds) {
  const auto machine = program.make_state();
  const request_id id;
  const auto count = (megabytes << 20) / (shape == "keys" ? 50 : 12);
  for (std::uint64_t i = 0; i < count; ++i)
    machine->apply(nth_write(program, shape, i),
                   {{i + 1}, {1}, {1'800'000'000'000 + static_cast<std::int64_t>(i)}, id, 1});
  double save = 1e9, load = 1e9;
  std::string snapshot;
  for (std::size_t round = 0; round < rounds; ++round) {
    std::unique_ptr<snapshot_writer> writer;
    save = std::min(save, seconds_of([&] { writer = machine->take_snapshot(); }));
    snapshot.clear();
    writer->write_chunk(snapshot, SIZE_MAX);
    const auto reader = machine->make_snapshot_reader_with(program.make_state);
    load = std::min(load,
                    seconds_of([&] { require(!reader->read(snapshot, true), "the snapshot is refused"); }));
  }
  std::printf("save\t%.6f\nload\t%.6f\nbytes\t%zu\n", save, load, snapshot.size());
}

} // namespace

int run(int argc, char** argv, const store_program& program) try {
  require(argc == 4, "expected three arguments; see driver.hpp");
  const std::string_view mode = argv[1];
  if (mode == "writes")
    measure_writes(program, std::stoul(argv[2]), std::stoul(argv[3]));
  else
    measure_snapshots(program, mode, std::stoul(argv[2]), std::stoul(argv[3]));
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s: %s\n", argv[0], error.what());
  return 1;
}

} // namespace troupe::bench
