// Tracing overhead in three modes: off, in-memory ring buffer, and file. Reports the CPU time of simulated
// runs. For a real replica it also reports elapsed time, because a separate thread writes the file. The modes
// are interleaved.

#include "actors/trace/recorder.hpp"
#include "app/command_line.hpp"
#include "app/sim/runs/actor_run.hpp"
#include "test/bench/program.hpp"
#include "test/bench/statistics.hpp"
#include "test/support/replica_processes.hpp"
#include "testkit/cluster/replica/course_cluster.hpp"

#include <chrono>
#include <filesystem>
#include <fmt/format.h>
#include <fstream>
#include <memory>
#include <thread>
#include <unistd.h>
#include <vector>

using namespace troupe;
using bench::bench_failed;
using bench::cpu_seconds;
using bench::percentile;

namespace {

constexpr std::size_t ring_bytes = std::size_t{4} << 20U;
constexpr int mode_count = 3; // off, memory, file
constexpr const char* mode_names[mode_count] = {"off", "memory", "file"};

std::string scratch_file() {
  return (std::filesystem::temp_directory_path() / fmt::format("bench_trace_{}", ::getpid())).string();
}

template <class Work>
double measure_virtual(int mode, Work&& work) {
  const auto start = cpu_seconds();
  {
    trace::ring_sink ring(mode == 1 ? ring_bytes : 1);
    std::optional<trace::file_sink> file;
    if (mode == 2)
      file.emplace(scratch_file(), trace::header{});
    trace::recorder recorder(file ? static_cast<trace::sink&>(*file) : ring);
    work(mode == 0 ? nullptr : &recorder);
  }
  return cpu_seconds() - start;
}

void run_crash_scenario(trace::recorder* recorder) {
  sim::run_observer null_observer;
  static const auto scenario =
      std::make_shared<const troupe::course::scenario>(course::load_scenario("crash-4"));
  sim::run_actors({scenario, sim::run_mode::actors, 1}, null_observer, recorder); // a recorder takes one run
}

void run_puts(trace::recorder* recorder) {
  testkit::course_cluster cluster({{.replicas = 5, .seed = 1}, recorder});
  cluster.elect();
  for (int i = 0; i < 1'000; ++i)
    cluster.put(fmt::format("k{}", i % 8), "a value of thirty-two characters");
}

/// The number of actor messages that the work sends.
template <class Work>
std::size_t count_messages(Work&& work) {
  measure_virtual(2, work);
  std::ifstream file(scratch_file());
  std::size_t count = 0;
  for (std::string line; std::getline(file, line);)
    count += line.starts_with(R"({"event":"message")") ? 1 : 0;
  return count;
}

// ---- single-replica clusters in child processes

constexpr int requests = 2'000; ///< per sample; short, so that background load affects all modes alike
constexpr int concurrency = 64;

struct cost {
  double cpu = 0;     ///< CPU seconds of the replica's process
  double elapsed = 0; ///< seconds from the first request to the last reply
};

class single_replica {
 public:
  single_replica(int mode, const std::string& executable, const sim::watchdog& watchdog)
      : replicas_({.executable = executable, .replicas = 1, .options = options_of(mode)}, watchdog) {
    while (replicas_.connected().empty())
      poll();
    put(5 * requests); // warm up: elect the leader and fill the ring buffer
    if (::clock_getcpuclockid(replicas_.process_of(replica_id{0}), &clock_) != 0)
      throw bench_failed("the replica has exited");
  }

  cost measure() {
    const auto cpu = cpu_seconds(clock_);
    const auto start = std::chrono::steady_clock::now();
    put(requests);
    const auto elapsed = bench::seconds_since(start);
    // Let the trace writer thread drain.
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    return {cpu_seconds(clock_) - cpu, elapsed};
  }

 private:
  static std::vector<std::string> options_of(int mode) {
    if (mode == 0)
      return {"--trace-memory", "0"};
    return mode == 1 ? std::vector<std::string>() : std::vector<std::string>{"--trace", scratch_file()};
  }

  void put(int count) {
    started_at_ = std::chrono::steady_clock::now();
    const auto target = completed_ + count;
    for (; completed_ < target; poll())
      for (; sent_ < target && sent_ < completed_ + concurrency; ++sent_)
        replicas_.send_request(
            {replica_id{0xC000}, replica_id{0}, no_replica, fmt::format("M{}", sent_)},
            command{"SET", fmt::format("k{}", sent_ % 8), "a value of thirty-two characters"});
  }

  void poll() {
    replicas_.poll(5'000, [this](const json::envelope& reply) {
      completed_ += reply.kind == json::message_kind::ok ? 1 : 0;
    });
    if (bench::seconds_since(started_at_) > 30)
      throw bench_failed(fmt::format("timed out: {} of {} puts were acknowledged", completed_, sent_));
  }

  test::replica_processes replicas_;
  clockid_t clock_{};
  std::chrono::steady_clock::time_point started_at_ = std::chrono::steady_clock::now(); ///< of this sample
  int sent_ = 0;
  int completed_ = 0;
};

struct row {
  std::string name;
  std::vector<double> seconds[mode_count]{};

  void print_cost_per_message(std::size_t messages) const {
    const auto microseconds = [&](int mode) {
      return 1e6 * percentile(seconds[mode], 0) / static_cast<double>(messages);
    };
    fmt::print(
        "{}: {} messages at {:.2f} us each; tracing adds {:.2f} us in memory, or {:.2f} us to a file\n", name,
        messages, microseconds(0), microseconds(1) - microseconds(0), microseconds(2) - microseconds(0));
  }

  void print() const {
    for (int mode = 0; mode < mode_count; ++mode) {
      std::vector<double> ratios;
      for (std::size_t i = 0; i < seconds[mode].size(); ++i)
        ratios.push_back(seconds[mode][i] / seconds[0][i]);
      const auto speed = [&](double percent) { return 100 / percentile(ratios, percent) - 100; };
      fmt::print("{:<28} {:<8} {:>10.2f} {:>10.2f} {:>10.1f} {:>8.1f} to {:.1f}\n", name, mode_names[mode],
                 1e3 * percentile(seconds[mode], 0), 1e3 * percentile(seconds[mode], 50), speed(50),
                 speed(75), speed(25));
    }
  }
};

void measure_all(int argc, char** argv) {
  int rounds = 11;
  int real_rounds = 200;
  bool only_real = false;
  std::string executable = std::filesystem::read_symlink("/proc/self/exe").parent_path() / "troupe-replica";
  troupe::app::command_line app("Measures tracing overhead.", "bench_trace");
  app.add_option("--rounds", rounds, "Repetitions on virtual time")
      ->check(CLI::Range(1, 1000))
      ->capture_default_str();
  app.add_option("--real-rounds", real_rounds, "Repetitions with real replicas")
      ->check(CLI::Range(1, 100'000))
      ->capture_default_str();
  app.add_option("--replica", executable, "The replica's executable")->capture_default_str();
  app.add_flag("--real", only_real, "Skip the measurements on virtual time");
  if (!troupe::app::parse_command_line(app, argc, argv))
    return;

  row scenario{"virtual: crash-4"};
  row puts{"virtual: 1,000 puts"};
  row real{fmt::format("a replica, CPU: {} puts", requests)};
  row throughput{"a replica, elapsed: the same"};
  for (int round = 0; !only_real && round < rounds; ++round)
    for (int mode = 0; mode < mode_count; ++mode) {
      scenario.seconds[mode].push_back(measure_virtual(mode, run_crash_scenario));
      puts.seconds[mode].push_back(measure_virtual(mode, run_puts));
    }
  const sim::watchdog watchdog;
  std::vector<std::unique_ptr<single_replica>> replicas;
  for (int mode = 0; mode < mode_count; ++mode)
    replicas.push_back(std::make_unique<single_replica>(mode, executable, watchdog));
  for (int round = 0; round < real_rounds; ++round)
    for (int mode = 0; mode < mode_count; ++mode) {
      const auto sample = replicas[static_cast<std::size_t>(mode)]->measure();
      real.seconds[mode].push_back(sample.cpu);
      throughput.seconds[mode].push_back(sample.elapsed);
    }
  replicas.clear();
  fmt::print("{:<28} {:<8} {:>10} {:>10} {:>10} {:>8}\n", "", "trace", "best ms", "median ms", "speed %",
             "quartiles");
  if (!only_real) {
    scenario.print();
    puts.print();
  }
  real.print();
  throughput.print();
  if (!only_real) {
    fmt::print("\nCPU time of the best rounds, per actor message:\n");
    scenario.print_cost_per_message(count_messages(run_crash_scenario));
    puts.print_cost_per_message(count_messages(run_puts));
  }
  std::filesystem::remove(scratch_file());
}

} // namespace

int main(int argc, char** argv) {
  return troupe::bench::run("bench_trace", [&] { measure_all(argc, argv); });
}
