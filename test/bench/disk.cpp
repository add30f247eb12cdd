// The cost of durability: put throughput and latency in memory and with --data, by client count, compared
// with the raw disk. Also measures puts per sync, write amplification and recovery time.

#include "actors/log_store/disk/disk_log.hpp"
#include "actors/log_store/disk/posix_file_system.hpp"
#include "actors/network/json/codec.hpp"
#include "app/sim/scratch_directory.hpp"
#include "test/bench/disk_baseline.hpp"
#include "test/bench/process_cluster.hpp"
#include "test/bench/program.hpp"
#include "test/bench/statistics.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <string>
#include <thread>
#include <vector>

namespace {

using namespace troupe;
namespace fs = std::filesystem;
using steady = std::chrono::steady_clock;
using bench::forked_measurement;

constexpr std::size_t value_bytes = 256;

// ---- throughput and latency of three replicas

struct run_result {
  double puts_per_second = 0;
  std::vector<double> latencies;  ///< seconds
  double puts_per_sync = 0;       ///< on the leader
  double write_amplification = 0; ///< bytes that the leader writes per byte of value
};

/// Closed-loop clients: each has one put in flight.
class put_clients {
 public:
  put_clients(bench::process_cluster& replicas, std::size_t count) : replicas_(replicas), count_(count) {}

  run_result run(double seconds) {
    const auto started = steady::now();
    while (start_ == steady::time_point::max() || bench::seconds_since(start_) < seconds) {
      if (bench::seconds_since(started) > seconds + 10)
        throw bench::bench_failed("timed out waiting for the replicas");
      poll();
    }
    result_.puts_per_second = static_cast<double>(result_.latencies.size()) / bench::seconds_since(start_);
    return std::move(result_);
  }

  /// Runs until this many puts have completed in total.
  void run_until(std::size_t completed) {
    auto last_progress = steady::now();
    while (result_.latencies.size() < completed) {
      const auto before = result_.latencies.size();
      poll();
      if (result_.latencies.size() > before)
        last_progress = steady::now();
      else if (bench::seconds_since(last_progress) > 10)
        throw bench::bench_failed("timed out waiting for the replicas");
    }
  }

 private:
  void poll() {
    if (replicas_.all_connected())
      send_due_requests();
    replicas_.poll(100, [this](const json::envelope& reply) { on_reply(reply); });
  }

  struct pending_request {
    std::string mid;
    steady::time_point sent_at;
  };

  void send_due_requests() {
    for (std::size_t i = 0; i < count_; ++i) {
      const replica_id client{static_cast<std::uint16_t>(0xC000 + i)};
      const auto pending = pending_.find(client);
      if (pending == pending_.end() || bench::seconds_since(pending->second.sent_at) > 2)
        send_request(client);
    }
  }

  void send_request(replica_id client) {
    auto mid = fmt::format("M{}", ++sent_);
    const auto leader = replicas_.leader();
    const auto to = leader == no_replica ? replicas_.pick(sent_) : leader;
    replicas_.send_request({client, to, leader, mid},
                           command{"SET", fmt::format("key{}", sent_ % 10'000), value_});
    pending_[client] = {std::move(mid), steady::now()};
  }

  void on_reply(const json::envelope& reply) {
    const auto pending = pending_.find(reply.dst);
    if (pending == pending_.end() || reply.mid != pending->second.mid)
      return;
    if (reply.kind == json::message_kind::ok) {
      if (start_ == steady::time_point::max())
        start_ = steady::now();
      result_.latencies.push_back(bench::seconds_since(pending->second.sent_at));
    }
    send_request(reply.dst);
  }

  bench::process_cluster& replicas_;
  std::size_t count_;
  const std::string value_ = std::string(value_bytes, 'v');
  std::map<replica_id, pending_request> pending_;
  std::size_t sent_ = 0;
  run_result result_;
  steady::time_point start_ = steady::time_point::max(); ///< the time of the first reply
};

run_result measure(const std::string& executable, const sim::watchdog& watchdog, bool durable,
                   const std::string& base_directory, std::size_t clients, double seconds) {
  const sim::scratch_directory scratch(base_directory);
  run_result result;
  replica_id leader;
  {
    bench::process_cluster replicas(
        {.executable = executable, .data = durable ? scratch.path().string() : ""}, watchdog);
    result = put_clients(replicas, clients).run(seconds);
    leader = replicas.leader();
  }
  if (!durable)
    return result;
  disk::posix_file_system files((scratch.path() / to_string(leader)).string(),
                                disk::posix_file_system::access::unlocked);
  const auto log = disk::recover(files, leader);
  double bytes = 0, batches = 0, entries = 0;
  for (const auto& segment : log.segments) {
    bytes += static_cast<double>(segment.bytes);
    batches += static_cast<double>(segment.batches);
    entries += static_cast<double>(segment.entries);
  }
  result.puts_per_sync = entries / batches;
  result.write_amplification = bytes / (entries * value_bytes);
  return result;
}

// ---- recovery time

const disk::log_identity bench_identity{{0}, {{0}}};

void write_log(const std::string& directory, std::size_t entries) {
  const std::string value(value_bytes, 'v');
  disk::posix_file_system files(directory, disk::posix_file_system::access::exclusive);
  disk::disk_log log(files, bench_identity);
  log.apply({raft::hard_state{{1}, {0}}, nullptr, std::nullopt, {}});
  constexpr std::size_t batch_size = 1'000;
  for (std::size_t i = 1; i <= entries; ++i) {
    raft::payload payload = client_request{{"C000", fmt::format("M{}", i)},
                                           command{"SET", fmt::format("key{}", i % 10'000), value}};
    log.apply({{},
               nullptr,
               std::nullopt,
               {std::make_shared<raft::entry>(raft::entry{{1}, {i}, std::move(payload)})}});
    if (i % batch_size == 0 || i == entries)
      log.write_batch(log.take_batch());
  }
}

/// Returns the elapsed seconds.
double read_log(const std::string& directory, std::size_t entries) {
  const auto start = steady::now();
  disk::posix_file_system files(directory, disk::posix_file_system::access::exclusive);
  disk::disk_log log(files, bench_identity);
  const auto found = log.take_recovered_state();
  const auto elapsed = bench::seconds_since(start);
  if (const auto last = found.terms().last_index().value; last != entries)
    throw bench::bench_failed(fmt::format("recovered {} of {} entries", last, entries));
  return elapsed;
}

double measure_recovery(const std::string& base_directory, std::size_t entries) {
  const sim::scratch_directory scratch(base_directory);
  const auto directory = scratch.path().string();
  forked_measurement([&] {
    write_log(directory, entries);
    return 0.0;
  }).wait();
  return forked_measurement([&] { return read_log(directory, entries); }).wait();
}

void measure_recoveries(const std::string& base_directory, int rounds, bench::csv_file& csv) {
  fmt::print("log recovery, {} rounds\n{:>10} {:>10} {:>10} {:>10} {:>10}\n", rounds, "entries", "MB put",
             "median s", "min s", "max s");
  for (const std::size_t entries : {1'000, 3'000, 10'000, 30'000, 100'000, 300'000, 1'000'000}) {
    std::vector<double> elapsed;
    for (int round = 0; round < rounds; ++round)
      elapsed.push_back(measure_recovery(base_directory, entries));
    const auto [min, max] = std::minmax_element(elapsed.begin(), elapsed.end());
    const double low = *min, high = *max;
    const auto megabytes = static_cast<double>(entries * value_bytes) / 1e6;
    const auto median = bench::percentile(elapsed, 50);
    fmt::print("{:>10} {:>10.1f} {:>10.4f} {:>10.4f} {:>10.4f}\n", entries, megabytes, median, low, high);
    csv.add(fmt::format("{},{:.3f},{:.6f},{:.6f},{:.6f}", entries, megabytes, median, low, high));
  }
}

// ---- memory and disk usage

/// A line of /proc/<pid>/status, in MB.
double status_megabytes(pid_t process, const std::string& name) {
  std::ifstream status(fmt::format("/proc/{}/status", process));
  for (std::string line; std::getline(status, line);)
    if (line.starts_with(name + ":"))
      return std::stod(line.substr(name.size() + 1)) * 1'024 / 1e6;
  throw bench::bench_failed("the replica has exited");
}

double directory_megabytes(const fs::path& directory) {
  double bytes = 0;
  for (const auto& file : fs::directory_iterator(directory)) {
    std::error_code error; // a segment may be removed concurrently
    const auto size = fs::file_size(file.path(), error);
    bytes += error ? 0 : static_cast<double>(size);
  }
  return bytes / 1e6;
}

/// Sends `puts` puts over 10,000 keys to a single replica.
void measure_footprint(const std::string& executable, const sim::watchdog& watchdog,
                       const std::string& base_directory, std::size_t puts) {
  constexpr std::size_t samples = 50, rows = 10;
  const sim::scratch_directory scratch(base_directory);
  bench::process_cluster replicas({.executable = executable, .replicas = 1, .data = scratch.path().string()},
                                  watchdog);
  put_clients clients(replicas, 48);
  const auto directory = scratch.path() / to_string(replica_id{0});
  fmt::print(
      "one replica, 48 clients, {} puts of {} bytes to 10000 keys\n{:>10} {:>10} {:>10} {:>14} {:>14}\n",
      puts, value_bytes, "puts", "seconds", "memory MB", "directory MB", "peak MB");
  const auto start = steady::now();
  double peak = 0;
  for (std::size_t sample = 1; sample <= samples; ++sample) {
    clients.run_until(puts * sample / samples);
    const auto size = directory_megabytes(directory);
    peak = std::max(peak, size);
    if (sample % (samples / rows) == 0)
      fmt::print("{:>10} {:>10.1f} {:>10.1f} {:>14.1f} {:>14.1f}\n", puts * sample / samples,
                 bench::seconds_since(start), status_megabytes(replicas.process_of({0}), "VmRSS"), size,
                 peak);
  }
  fmt::print("peak memory: {:.1f} MB\n", status_megabytes(replicas.process_of({0}), "VmHWM"));
}

// ---- single-client latency

/// Disk latency drifts, so each round measures the baselines before and after the replicas. Replicas pause
/// between syncs while messages are in transit, and such syncs are slower than back-to-back ones.
void measure_one_client(const std::string& executable, const sim::watchdog& watchdog,
                        const std::string& base_directory, int rounds, double seconds) {
  constexpr std::size_t page = 4'096;
  /// The size of a batch with one put.
  constexpr std::size_t batch = 350;
  struct baseline {
    std::string name;
    std::function<double(double pause)> measure;
    /// One sample per round. `overhead` is the latency that durability adds, as a multiple of this baseline.
    std::vector<double> elapsed, overhead;
  };
  std::vector<baseline> baselines{
      {"one process, 4 KiB", [&](double) { return bench::sync_seconds(base_directory, page); }, {}, {}},
      {fmt::format("one process, {} bytes", batch),
       [&](double) { return bench::sync_seconds(base_directory, batch); },
       {},
       {}},
      {"the same, with pauses",
       [&](double pause) { return bench::sync_seconds(base_directory, batch, pause); },
       {},
       {}},
      {"two processes at once",
       [&](double) { return bench::concurrent_sync_seconds(base_directory, batch); },
       {},
       {}},
      {"the same, with pauses",
       [&](double pause) { return bench::concurrent_sync_seconds(base_directory, batch, pause); },
       {},
       {}},
      {"leader and follower both sync",
       [&](double pause) { return bench::replicated_sync_seconds(base_directory, batch, pause); },
       {},
       {}}};
  std::vector<double> memory, durable;
  for (int round = 0; round < rounds; ++round) {
    memory.push_back(
        bench::percentile(measure(executable, watchdog, false, base_directory, 1, seconds).latencies, 50));
    for (auto& reference : baselines)
      reference.elapsed.push_back(reference.measure(memory.back()));
    durable.push_back(
        bench::percentile(measure(executable, watchdog, true, base_directory, 1, seconds).latencies, 50));
    for (auto& reference : baselines) {
      reference.elapsed.back() = (reference.elapsed.back() + reference.measure(memory.back())) / 2;
      reference.overhead.push_back((durable.back() - memory.back()) / reference.elapsed.back());
    }
  }
  const auto spread = [](double factor, const std::vector<double>& values) {
    const auto [min, max] = std::minmax_element(values.begin(), values.end());
    return fmt::format("{:>7.4g} {:>7.4g} {:>7.4g}", factor * bench::percentile(values, 50), factor * *min,
                       factor * *max);
  };
  fmt::print("three replicas on one disk, one client, {} rounds: median, min, max\n", rounds);
  fmt::print("{:<30} {}\n", "a put in memory, p50, us", spread(1e6, memory));
  fmt::print("{:<30} {}\n\n", "a put on disk, p50, us", spread(1e6, durable));
  fmt::print("{:<30} {:>23}   {:>23}\n", "one write and its fdatasync", "us", "overhead / baseline");
  for (const auto& reference : baselines)
    fmt::print("{:<30} {}   {}\n", reference.name, spread(1e6, reference.elapsed),
               spread(1, reference.overhead));
}

void measure_all(int argc, char** argv) {
  int rounds = 3;
  double seconds = 2;
  std::string base_directory = ".";
  auto executable = bench::default_replica_path();
  CLI::App app("Measures the cost of the on-disk log.", "bench_disk");
  app.add_option("--rounds", rounds, "Repetitions per measurement")
      ->check(CLI::Range(1, 100))
      ->capture_default_str();
  app.add_option("--for", seconds, "Seconds per run")->check(CLI::Range(0.1, 1000.0))->capture_default_str();
  app.add_option("--in", base_directory, "A directory on the disk under test")->capture_default_str();
  app.add_option("--replica", executable, "The replica's executable")->capture_default_str();
  bool only_recovery = false;
  bool only_one_client = false;
  std::size_t footprint_puts = 0;
  std::string csv_path;
  app.add_flag("--only-recovery", only_recovery, "Measure only recovery time");
  app.add_option("--only-bounds", footprint_puts, "Measure only memory and disk usage, over this many puts");
  app.add_flag("--only-one-client", only_one_client,
               "Measure only single-client latency, compared with the raw disk");
  app.add_option("--csv", csv_path, "CSV output file of recovery times, for scripts/plot disk");
  if (!troupe::app::parse_command_line(app, argc, argv))
    return;

  bench::csv_file csv(csv_path, "entries,MB put,median s,min s,max s");
  const sim::watchdog watchdog;
  if (only_recovery) {
    measure_recoveries(base_directory, rounds, csv);
    return;
  }
  if (footprint_puts > 0) {
    measure_footprint(executable, watchdog, base_directory, footprint_puts);
    return;
  }
  if (only_one_client) {
    measure_one_client(executable, watchdog, base_directory, rounds, seconds);
    return;
  }
  fmt::print(
      "one write and fdatasync into a preallocated file, median: 4 KiB {:.0f} us, 64 KiB {:.0f} us\n\n",
      1e6 * bench::sync_seconds(base_directory, 4'096), 1e6 * bench::sync_seconds(base_directory, 65'536));
  fmt::print("three replicas, values of {} bytes; medians of {} rounds\n{:>8} {:>8} {:>10} {:>10} {:>10} "
             "{:>8} {:>14} "
             "{:>12}\n",
             value_bytes, rounds, "clients", "log", "puts/s", "p50 us", "p99 us", "ratio", "entries/sync",
             "bytes/byte");
  for (const std::size_t clients : {1, 4, 16, 64, 256}) {
    std::vector<double> throughput[2], p50[2], p99[2], entries_per_sync, write_amplification;
    for (int round = 0; round < rounds; ++round)
      for (const bool durable : {false, true}) {
        const auto result = measure(executable, watchdog, durable, base_directory, clients, seconds);
        throughput[durable].push_back(result.puts_per_second);
        p50[durable].push_back(bench::percentile(result.latencies, 50));
        p99[durable].push_back(bench::percentile(result.latencies, 99));
        entries_per_sync.push_back(result.puts_per_sync);
        write_amplification.push_back(result.write_amplification);
        if (!durable) {
          entries_per_sync.pop_back();
          write_amplification.pop_back();
        }
      }
    for (const bool durable : {false, true})
      fmt::print("{:>8} {:>8} {:>10.0f} {:>10.0f} {:>10.0f} {:>8.2f} {:>14} {:>12}\n", clients,
                 durable ? "disk" : "memory", bench::percentile(throughput[durable], 50),
                 1e6 * bench::percentile(p50[durable], 50), 1e6 * bench::percentile(p99[durable], 50),
                 bench::percentile(throughput[durable], 50) / bench::percentile(throughput[0], 50),
                 durable ? fmt::format("{:.1f}", bench::percentile(entries_per_sync, 50)) : "-",
                 durable ? fmt::format("{:.2f}", bench::percentile(write_amplification, 50)) : "-");
  }
  fmt::print("\n");
  measure_recoveries(base_directory, rounds, csv);
}

} // namespace

int main(int argc, char** argv) {
  return troupe::bench::run("bench_disk", [&] { measure_all(argc, argv); });
}
