// Tracing overhead in three modes: off, in-memory ring buffer, and file. Reports CPU time on virtual time.
// For a real replica it also reports elapsed time, because a separate thread writes the file. The modes are
// interleaved.

#include "actors/trace/recorder.hpp"
#include "app/sim/virtual_run.hpp"
#include "test/bench/figures.hpp"
#include "test/bench/program.hpp"
#include "test/bench/real_replicas.hpp"
#include "testkit/cluster/cluster.hpp"

#include <chrono>
#include <filesystem>
#include <fmt/format.h>
#include <memory>
#include <thread>
#include <unistd.h>
#include <vector>

using namespace troupe;
using bench::at_percent;
using bench::bench_failed;
using bench::cpu_seconds;

namespace {

constexpr std::size_t ring_bytes = std::size_t{4} << 20U;
constexpr int ways = 3; // off, memory, file
constexpr const char* names[ways] = {"off", "memory", "file"};

std::string scratch_file() {
  return (std::filesystem::temp_directory_path() / fmt::format("bench_trace_{}", ::getpid())).string();
}

template <class Work>
double measure_virtual(int way, Work&& work) {
  const auto begun = cpu_seconds();
  {
    trace::ring ring(way == 1 ? ring_bytes : 1);
    std::optional<trace::file> file;
    if (way == 2)
      file.emplace(scratch_file(), trace::header{});
    trace::recorder recorder(file ? static_cast<trace::sink&>(*file) : ring);
    work(way == 0 ? nullptr : &recorder);
  }
  return cpu_seconds() - begun;
}

void play_scenario(trace::recorder* r) {
  sim::spectator silence;
  static const auto scenario = std::make_shared<const troupe::scenario>(load_scenario("crash-4"));
  for (std::uint64_t seed = 1; seed <= 5; ++seed)
    sim::play_virtual({scenario, sim::run_mode::virtual_time, seed}, silence, r);
}

void put_much(trace::recorder* r) {
  cluster c({.replicas = 5, .seed = 1, .recorder = r});
  c.elect();
  for (int i = 0; i < 1'000; ++i)
    c.put(fmt::format("k{}", i % 8), "a value of thirty-two characters");
}

// ---- single-replica clusters in child processes

constexpr int requests = 2'000; ///< per sample; short, so that background load affects all modes alike
constexpr int at_once = 64;

struct cost {
  double cpu = 0;     ///< CPU seconds of the replica's process
  double elapsed = 0; ///< seconds from the first request to the last reply
};

class lone_replica {
 public:
  lone_replica(int way, const std::string& executable, const sim::watchdog& guard)
      : replicas_({.executable = executable, .replicas = 1, .options = options_of(way)}, guard) {
    while (!replicas_.are_there())
      turn();
    put(5 * requests); // warm up: elect the leader and fill the ring buffer
    if (::clock_getcpuclockid(replicas_.process_of(replica_id{0}), &clock_) != 0)
      throw bench_failed("the replica has exited");
  }

  cost measure() {
    const auto cpu = cpu_seconds(clock_);
    const auto begun = std::chrono::steady_clock::now();
    put(requests);
    const auto elapsed = bench::seconds_since(begun);
    // Let the trace writer thread drain.
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    return {cpu_seconds(clock_) - cpu, elapsed};
  }

 private:
  static std::vector<std::string> options_of(int way) {
    if (way == 0)
      return {"--trace-memory", "0"};
    return way == 1 ? std::vector<std::string>() : std::vector<std::string>{"--trace", scratch_file()};
  }

  void put(int more) {
    const auto most = answered_ + more;
    for (; answered_ < most; turn())
      for (; sent_ < most && sent_ < answered_ + at_once; ++sent_)
        replicas_.ask({replica_id{0xC000}, replica_id{0}, nobody, fmt::format("M{}", sent_)},
                      command{"SET", fmt::format("k{}", sent_ % 8), "a value of thirty-two characters"});
  }

  void turn() {
    const auto begun = std::chrono::steady_clock::now();
    replicas_.turn(5'000, [this](const wire::envelope& answer) {
      answered_ += answer.kind == wire::message_kind::ok ? 1 : 0;
    });
    if (bench::seconds_since(begun) > 5)
      throw bench_failed("timed out waiting for the replica");
  }

  bench::real_replicas replicas_;
  clockid_t clock_{};
  int sent_ = 0;
  int answered_ = 0;
};

struct row {
  std::string name;
  std::vector<double> seconds[ways]{};

  void print() const {
    for (int way = 0; way < ways; ++way) {
      std::vector<double> ratios;
      for (std::size_t i = 0; i < seconds[way].size(); ++i)
        ratios.push_back(seconds[way][i] / seconds[0][i]);
      const auto speed = [&](double percent) { return 100 / at_percent(ratios, percent) - 100; };
      fmt::print("{:<28} {:<8} {:>10.2f} {:>10.2f} {:>10.1f} {:>8.1f} to {:.1f}\n", name, names[way],
                 1e3 * at_percent(seconds[way], 0), 1e3 * at_percent(seconds[way], 50), speed(50), speed(75),
                 speed(25));
    }
  }
};

void measure_all(int argc, char** argv) {
  int rounds = 11;
  int real_rounds = 200;
  bool only_real = false;
  auto executable = bench::replica_beside_this();
  CLI::App app("Measures tracing overhead.", "bench_trace");
  app.add_option("--rounds", rounds, "Repetitions on virtual time")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  app.add_option("--real-rounds", real_rounds, "Repetitions with real replicas")
      ->check(CLI::Range(1, 100'000))
      ->capture_default_str();
  app.add_option("--replica", executable, "The replica's executable")->capture_default_str();
  app.add_flag("--real", only_real, "Skip the measurements on virtual time");
  if (!troupe::app::read_arguments(app, argc, argv))
    return;

  row scenario{"virtual: crash-4, 5 seeds"};
  row puts{"virtual: 1,000 puts"};
  row real{fmt::format("a replica, CPU: {} puts", requests)};
  row throughput{"a replica, elapsed: the same"};
  for (int round = 0; !only_real && round < rounds; ++round)
    for (int way = 0; way < ways; ++way) {
      scenario.seconds[way].push_back(measure_virtual(way, play_scenario));
      puts.seconds[way].push_back(measure_virtual(way, put_much));
    }
  const sim::watchdog guard;
  std::vector<std::unique_ptr<lone_replica>> replicas;
  for (int way = 0; way < ways; ++way)
    replicas.push_back(std::make_unique<lone_replica>(way, executable, guard));
  for (int round = 0; round < real_rounds; ++round)
    for (int way = 0; way < ways; ++way) {
      const auto c = replicas[static_cast<std::size_t>(way)]->measure();
      real.seconds[way].push_back(c.cpu);
      throughput.seconds[way].push_back(c.elapsed);
    }
  replicas.clear();
  std::filesystem::remove(scratch_file());
  fmt::print("{:<28} {:<8} {:>10} {:>10} {:>10} {:>8}\n", "", "trace", "best ms", "median ms", "speed %",
             "quartiles");
  if (!only_real) {
    scenario.print();
    puts.print();
  }
  real.print();
  throughput.print();
}

} // namespace

int main(int argc, char** argv) {
  return troupe::bench::run("bench_trace", [&] { measure_all(argc, argv); });
}
