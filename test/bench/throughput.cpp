// Throughput of complete replicas in one process, on real time, without sockets or disk.
//
// CPU time is the total for all replicas and clients.

#include "test/bench/in_process_cluster.hpp"
#include "test/bench/program.hpp"
#include "test/bench/statistics.hpp"

#include <fmt/format.h>

#include <cstdlib>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <unistd.h>

namespace {

using namespace troupe;
using bench::cluster_config;
using bench::cpu_seconds;
using bench::in_process_cluster;
using bench::median;
using bench::percentile;
using steady = std::chrono::steady_clock;

struct run_result {
  double per_second = 0;         ///< requests per wall-clock second
  double cpu_us = 0;             ///< CPU time per request
  double messages = 0;           ///< peer messages per request
  std::vector<double> latencies; ///< seconds; open-loop runs only
  bool overloaded = false;       ///< the offered load exceeded capacity
};

/// Measures the interval between its construction and read().
class interval_meter {
 public:
  interval_meter(const in_process_cluster& cluster, std::size_t completed)
      : cluster_(cluster), completed_(completed), messages_(cluster.messages()) {}
  double seconds() const { return bench::seconds_since(start_); }
  run_result read(std::size_t completed) const {
    const auto count = static_cast<double>(completed - completed_);
    return {count / seconds(),
            1e6 * (cpu_seconds() - cpu_) / count,
            static_cast<double>(cluster_.messages() - messages_) / count,
            {},
            false};
  }

 private:
  const in_process_cluster& cluster_;
  std::size_t completed_;
  std::uint64_t messages_;
  steady::time_point start_ = steady::now();
  double cpu_ = cpu_seconds();
};

class load_generator {
 public:
  load_generator(in_process_cluster& cluster, const cluster_config& config, bool is_put)
      : cluster_(cluster), count_(config.clients), is_put_(is_put) {}

  /// Each client sends its next request as soon as the previous one completes.
  void start_closed_loop() {
    cluster_.on_completed([this](std::size_t client, std::size_t) {
      ++completed_;
      send_request(client);
    });
    for (std::size_t i = 0; i < count_; ++i)
      send_request(i);
  }
  void run_until(const std::function<bool()>& done) {
    while (!done())
      cluster_.poll();
  }
  /// Sends requests at a fixed rate, regardless of replies. Stops early if the backlog approaches the point
  /// where requests would be rejected.
  run_result run_open_loop(double rate, double seconds) {
    std::vector<steady::time_point> due;
    std::vector<double> latencies;
    cluster_.on_completed([&](std::size_t, std::size_t number) {
      ++completed_;
      latencies.push_back(bench::seconds_since(due[number]));
    });
    const interval_meter meter(cluster_, completed_);
    constexpr std::size_t max_pending = 8'000;
    const auto start = steady::now();
    while (meter.seconds() < seconds && sent_ - completed_ < max_pending) {
      for (; static_cast<double>(due.size()) < rate * meter.seconds() && sent_ - completed_ < max_pending;
           send_request(sent_ % count_))
        due.push_back(start + std::chrono::nanoseconds(
                                  static_cast<std::int64_t>(1e9 * static_cast<double>(due.size()) / rate)));
      cluster_.poll();
    }
    auto result = meter.read(completed_);
    result.latencies = std::move(latencies);
    result.overloaded = sent_ - completed_ >= max_pending;
    return result;
  }

  std::size_t completed() const { return completed_; }

 private:
  void send_request(std::size_t client) {
    is_put_ ? cluster_.put(client, sent_) : cluster_.get(client, sent_);
    ++sent_;
  }

  in_process_cluster& cluster_;
  std::size_t count_;
  bool is_put_;
  std::size_t sent_ = 0;
  std::size_t completed_ = 0;
};

// ---- measurements

/// The default of troupe-replica.
constexpr std::size_t default_snapshot_after_bytes = 8 << 20;
/// Caps the state at 10,000 values of 256 bytes, so that its size does not skew the results.
constexpr std::size_t max_state_bytes = 2'560'000;
/// Small enough that ten million entries fit in the memory of a small machine.
constexpr std::size_t log_value_bytes = 16;

struct options {
  double seconds = 1;
  int rounds = 3;
  std::size_t max_entries = 10'000'000;
};

run_result measure(const cluster_config& config, bool is_put, double seconds) {
  in_process_cluster cluster(config);
  load_generator load(cluster, config, is_put);
  load.start_closed_loop();
  const auto start = steady::now();
  load.run_until([&] { return bench::seconds_since(start) > 0.2; });
  const interval_meter meter(cluster, load.completed());
  load.run_until([&] { return meter.seconds() > seconds; });
  return meter.read(load.completed());
}

/// One sample per round.
struct row {
  std::vector<double> per_second, cpu_us, messages;
  void add(const run_result& result) {
    per_second.push_back(result.per_second);
    cpu_us.push_back(result.cpu_us);
    messages.push_back(result.messages);
  }
};

class csv_file {
 public:
  explicit csv_file(const std::string& path)
      : file_(path, "table,replicas,clients,value_bytes,entries,puts_per_second,put_us,gets_per_second") {}
  void add(std::string_view table, const cluster_config& config, std::size_t entries, const row& put,
           const row& get) {
    file_.add(fmt::format("{},{},{},{},{},{:.0f},{:.3f},{:.0f}", table, config.replicas, config.clients,
                          config.value_bytes, entries, median(put.per_second), median(put.cpu_us),
                          median(get.per_second)));
  }

 private:
  bench::csv_file file_;
};

std::string format_snapshot_interval(std::size_t snapshot_after_bytes) {
  return snapshot_after_bytes == 0 ? "never" : fmt::format("{} MiB", snapshot_after_bytes >> 20);
}

/// Interleaves the configurations, so that background load affects them equally.
void measure_interleaved(std::string_view title, const std::vector<cluster_config>& configs,
                         const options& opts, csv_file& csv, bool include_gets = true) {
  std::vector<row> puts(configs.size()), gets(configs.size());
  for (int round = 0; round < opts.rounds; ++round)
    for (std::size_t i = 0; i < configs.size(); ++i) {
      puts[i].add(measure(configs[i], true, opts.seconds));
      if (include_gets)
        gets[i].add(measure(configs[i], false, opts.seconds / 2));
    }
  fmt::print("{:>8} {:>8} {:>8} {:>9} {:>10} {:>8} {:>9} {:>10} {:>8}\n", "replicas", "clients", "bytes",
             "snapshots", "puts/s", "us/put", "msgs/put", "gets/s", "us/get");
  for (std::size_t i = 0; i < configs.size(); ++i) {
    const auto& config = configs[i];
    fmt::print("{:>8} {:>8} {:>8} {:>9} {:>10.0f} {:>8.2f} {:>9.3f} {:>10.0f} {:>8.2f}\n", config.replicas,
               config.clients, config.value_bytes, format_snapshot_interval(config.snapshot_after_bytes),
               median(puts[i].per_second), median(puts[i].cpu_us), median(puts[i].messages),
               median(gets[i].per_second), median(gets[i].cpu_us));
    csv.add(title, config, 0, puts[i], gets[i]);
  }
  fmt::print("\n");
  std::fflush(stdout);
}

void measure_clients(const options& opts, csv_file& csv) {
  std::vector<cluster_config> configs;
  for (const std::size_t size : {3, 5})
    for (const std::size_t clients : {1, 4, 16, 64, 256, 1'000})
      configs.push_back({.replicas = size, .clients = clients});
  measure_interleaved("clients", configs, opts, csv);
}

void measure_sizes(const options& opts, csv_file& csv) {
  std::vector<cluster_config> configs;
  for (const std::size_t size : {1, 3, 5, 7, 9})
    configs.push_back({.replicas = size, .clients = 64});
  measure_interleaved("sizes", configs, opts, csv);
}

void measure_values(const options& opts, csv_file& csv) {
  std::vector<cluster_config> configs;
  for (const std::size_t bytes : {16, 64, 256, 1'024, 4'096, 16'384})
    configs.push_back({.clients = 64,
                       .value_bytes = bytes,
                       .keys = std::min(cluster_config().keys, max_state_bytes / bytes)});
  measure_interleaved("values", configs, opts, csv);
}

/// Throughput by log length. Each sample runs until the log has doubled or grown by 500,000 entries.
void measure_log(const options& opts, csv_file& csv) {
  fmt::print("{:>10} {:>12} {:>10} {:>9} {:>7}\n", "entries", "snapshots", "puts/s", "us/put", "ratio");
  double baseline_us = 0;
  for (const auto snapshot_after_bytes : {std::size_t{0}, default_snapshot_after_bytes}) {
    std::vector<row> rows;
    for (int round = 0; round < opts.rounds; ++round) {
      const cluster_config config{
          .clients = 64, .value_bytes = log_value_bytes, .snapshot_after_bytes = snapshot_after_bytes};
      in_process_cluster cluster(config);
      load_generator load(cluster, config, true);
      load.start_closed_loop();
      std::size_t row_index = 0;
      for (std::size_t entries = 1'000; entries <= opts.max_entries; entries *= 10, ++row_index) {
        load.run_until([&] { return load.completed() >= entries; });
        const interval_meter meter(cluster, load.completed());
        load.run_until([&] { return load.completed() >= entries + std::min<std::size_t>(entries, 500'000); });
        rows.resize(std::max(rows.size(), row_index + 1));
        rows[row_index].add(meter.read(load.completed()));
      }
    }
    std::size_t entries = 1'000;
    for (const auto& samples : rows) {
      baseline_us = baseline_us > 0 ? baseline_us : median(samples.cpu_us);
      fmt::print("{:>10} {:>12} {:>10.0f} {:>9.2f} {:>7.2f}\n", entries,
                 format_snapshot_interval(snapshot_after_bytes), median(samples.per_second),
                 median(samples.cpu_us), median(samples.cpu_us) / baseline_us);
      csv.add(snapshot_after_bytes == 0 ? "log" : "log-snapshots",
              {.clients = 64, .value_bytes = log_value_bytes}, entries, samples, {});
      entries *= 10;
    }
  }
  fmt::print("\n");
  std::fflush(stdout);
}

void measure_rates(const options& opts, csv_file& csv) {
  fmt::print("{:>10} {:>10} {:>9} {:>9} {:>9}\n", "offered/s", "puts/s", "us/put", "p50 us", "p99 us");
  for (const double rate : {1'000.0, 10'000.0, 50'000.0, 100'000.0, 200'000.0, 250'000.0, 300'000.0}) {
    const cluster_config config{.clients = 1'000};
    in_process_cluster cluster(config);
    load_generator load(cluster, config, true);
    const auto result = load.run_open_loop(rate, opts.seconds);
    if (result.overloaded) {
      fmt::print("{:>10.0f}    overloaded: 8000 requests pending after {} puts\n", rate,
                 result.latencies.size());
      break;
    }
    row puts;
    puts.add(result);
    fmt::print("{:>10.0f} {:>10.0f} {:>9.2f} {:>9.0f} {:>9.0f}\n", rate, result.per_second, result.cpu_us,
               1e6 * percentile(result.latencies, 50), 1e6 * percentile(result.latencies, 99));
    csv.add("rates", config, 0, puts, {});
    std::fflush(stdout);
  }
}

/// The replicas access hundreds of megabytes at random, and with 4 KiB pages TLB misses take a third of the
/// time. The glibc tunables that enable huge pages and retain freed memory are read at startup, hence the
/// re-exec.
void enable_huge_pages(char** argv) {
  if (std::getenv("GLIBC_TUNABLES"))
    return;
  ::setenv("GLIBC_TUNABLES",
           "glibc.malloc.hugetlb=1:glibc.malloc.mmap_max=0:glibc.malloc.trim_threshold=0x7fffffffffffffff",
           0);
  ::execv("/proc/self/exe", argv); // on failure, continue with normal pages
}

/// In a virtual machine, the first touch of a huge page can take milliseconds, a cost that a long-running
/// server has already paid. malloc retains the memory freed here: see `enable_huge_pages`.
void prefault_memory(std::size_t mebibytes) {
  const auto bytes = mebibytes << 20;
  const std::unique_ptr<char[]> memory(new char[bytes]);
  for (std::size_t i = 0; i < bytes; i += 4'096)
    static_cast<volatile char*>(memory.get())[i] = 1;
}

void measure_all(int argc, char** argv) {
  options opts;
  std::string csv_path, only;
  cluster_config single_config;
  std::size_t memory = 1'024;
  CLI::App app("Measures the throughput of an in-process cluster.", "bench_throughput");
  app.add_option("--rounds", opts.rounds, "Repetitions per measurement")
      ->check(CLI::Range(1, 100))
      ->capture_default_str();
  app.add_option("--for", opts.seconds, "Seconds per run")
      ->check(CLI::Range(0.1, 1000.0))
      ->capture_default_str();
  app.add_option("--entries", opts.max_entries, "Maximum log length")
      ->check(CLI::Range(1'000, 100'000'000))
      ->capture_default_str();
  app.add_option("--only", only, "Run one table; 'one' runs a single put workload, for profiling")
      ->check(CLI::IsMember({"clients", "sizes", "values", "log", "rates", "one"}));
  app.add_option("--clients", single_config.clients, "Client count for --only one")
      ->check(CLI::Range(1, 16'000));
  app.add_option("--bytes", single_config.value_bytes, "Value size for --only one")
      ->check(CLI::Range(0, 50'000));
  app.add_option("--keys", single_config.keys, "Key count for --only one")->check(CLI::Range(1, 100'000));
  app.add_option("--replicas", single_config.replicas, "Cluster size for --only one")
      ->check(CLI::Range(1, 21));
  app.add_option("--snapshot-after", single_config.snapshot_after_bytes,
                 "Log bytes between snapshots for --only one; 0 disables them");
  app.add_option("--memory", memory, "MiB to prefault before measuring")
      ->check(CLI::Range(0, 1'000'000))
      ->capture_default_str();
  app.add_option("--csv", csv_path, "CSV output file, for scripts/plot");
  if (!troupe::app::parse_command_line(app, argc, argv))
    return;
  csv_file csv(csv_path);
  prefault_memory(memory);
  const auto wants = [&](const char* table) { return only.empty() || only == table; };
  if (wants("clients"))
    measure_clients(opts, csv);
  if (wants("sizes"))
    measure_sizes(opts, csv);
  if (wants("values"))
    measure_values(opts, csv);
  if (wants("log"))
    measure_log(opts, csv);
  if (wants("rates"))
    measure_rates(opts, csv);
  if (only == "one")
    measure_interleaved("one", {single_config}, opts, csv, false);
}

} // namespace

int main(int argc, char** argv) {
  enable_huge_pages(argv);
  return troupe::bench::run("bench_throughput", [&] { measure_all(argc, argv); });
}
