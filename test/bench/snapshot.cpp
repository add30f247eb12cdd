// How long snapshots stall a replica. Taking snapshots: get latency on a single replica under put load, with
// and without snapshots. Installing one: how long the leader waits for the response to each chunk.

#include "app/sim/scratch_directory.hpp"
#include "protocol/messages.hpp"
#include "test/bench/process_cluster.hpp"
#include "test/bench/program.hpp"
#include "test/bench/statistics.hpp"

#include <fmt/format.h>

#include <chrono>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace {

using namespace troupe;
using steady = std::chrono::steady_clock;

constexpr std::size_t value_bytes = 256;
/// Small enough that overwriting a large state triggers several snapshots.
constexpr std::size_t snapshot_after_bytes = 16 << 20;
constexpr auto get_interval = std::chrono::milliseconds(1);
constexpr std::size_t background_concurrency = 4;

/// Round-robin puts, optionally with concurrent gets.
class workload {
 public:
  workload(bench::process_cluster& replicas, std::size_t keys) : replicas_(replicas), keys_(keys) {
    while (!replicas_.all_connected())
      poll();
  }

  /// Keeps `concurrency` puts in flight while `condition` returns true.
  template <class Condition>
  void put_while(std::size_t concurrency, Condition condition) {
    for (; condition(); poll())
      while (pending_.size() < concurrency)
        send_request(command{"SET", key(puts_sent_++ % keys_), value_}, false);
    while (!pending_.empty())
      poll();
  }

  /// One put to each key.
  void put_all() {
    constexpr std::size_t concurrency = 48;
    put_while(concurrency, [this, end = puts_sent_ + keys_] { return puts_sent_ < end; });
  }

  /// One put per key, and one get per millisecond. Returns the get latencies in seconds.
  std::vector<double> put_all_with_gets() {
    put_while(background_concurrency, [this, end = puts_sent_ + keys_, next = steady::now()]() mutable {
      if (puts_sent_ < end && steady::now() >= next) {
        send_request(command{"GET", key(0)}, true);
        next = steady::now() + get_interval;
      }
      return puts_sent_ < end;
    });
    return std::move(get_latencies_);
  }

 private:
  struct pending_request {
    steady::time_point sent_at;
    troupe::command command;
    bool is_get = false;
  };

  static std::string key(std::size_t number) { return fmt::format("key{}", number); }

  void send_request(const command& request, bool is_get) {
    const auto mid = fmt::format("M{}", ++number_);
    constexpr std::size_t clients = 64;
    const replica_id client{static_cast<std::uint16_t>(0xC000 + number_ % clients)};
    const auto leader = replicas_.leader();
    const auto to = leader == no_replica ? replicas_.pick(number_) : leader;
    pending_[mid] = {steady::now(), request, is_get};
    replicas_.send_request({client, to, leader, mid}, request);
  }

  void poll() {
    replicas_.poll(1, [this](const json::envelope& reply) {
      const auto found = pending_.find(reply.mid.value_or(""));
      if (found == pending_.end())
        return;
      last_reply_at_ = steady::now();
      const auto pending = found->second;
      pending_.erase(found);
      if (reply.kind == json::message_kind::redirect)
        send_request(pending.command, pending.is_get);
      else if (reply.kind != json::message_kind::ok)
        throw bench::bench_failed("a request failed");
      else if (pending.is_get)
        get_latencies_.push_back(bench::seconds_since(pending.sent_at));
    });
    if (bench::seconds_since(last_reply_at_) > 20)
      throw bench::bench_failed("timed out waiting for the replicas");
  }

  bench::process_cluster& replicas_;
  std::size_t keys_;
  const std::string value_ = std::string(value_bytes, 'v');
  std::unordered_map<std::string, pending_request> pending_;
  std::vector<double> get_latencies_;
  std::size_t puts_sent_ = 0;
  std::size_t number_ = 0;
  steady::time_point last_reply_at_ = steady::now();
};

std::vector<std::string> snapshot_options(std::size_t after_bytes) {
  return {"--snapshot-after", std::to_string(after_bytes)};
}

std::vector<double> measure_taking(const std::string& executable, const sim::watchdog& watchdog,
                                   std::size_t keys, const std::string& data, bool with_snapshots) {
  bench::process_cluster replicas({.executable = executable,
                                   .replicas = 1,
                                   .data = data,
                                   .options = snapshot_options(with_snapshots ? snapshot_after_bytes : 0)},
                                  watchdog);
  workload load(replicas, keys);
  load.put_all();
  return load.put_all_with_gets();
}

/// Observes the snapshot transfer to a lagging follower.
class transfer_observer {
 public:
  explicit transfer_observer(replica_id follower) : follower_(follower) {}

  void observe(const json::envelope& envelope) {
    if (envelope.src == follower_ && waiting_since_) {
      latencies_.push_back(bench::seconds_since(*waiting_since_));
      if (std::exchange(awaits_response_, false))
        final_response_ = latencies_.size() - 1;
      waiting_since_.reset();
    }
    if (envelope.dst != follower_ || envelope.type != snapshot_chunk::type_name)
      return;
    if (!waiting_since_)
      waiting_since_ = steady::now();
    ++chunks_;
    last_chunk_at_ = *waiting_since_;
    awaits_response_ = true;
  }

  /// The transfer counts as complete once no chunk has been sent for a while.
  bool is_complete() const {
    constexpr double quiet_seconds = 0.5;
    return final_response_ && bench::seconds_since(last_chunk_at_) > quiet_seconds;
  }

  /// The response latency per chunk, in seconds. Excludes the last chunk, whose response waits until the
  /// whole snapshot is durable.
  std::vector<double> latencies() const {
    auto samples = latencies_;
    samples.erase(samples.begin() + static_cast<std::ptrdiff_t>(final_response_.value()));
    return samples;
  }
  double final_latency() const { return latencies_.at(final_response_.value()); }
  double chunks() const { return chunks_; }
  double seconds() const { return std::chrono::duration<double>(last_chunk_at_ - start_).count(); }

 private:
  replica_id follower_;
  steady::time_point start_ = steady::now();
  std::optional<steady::time_point> waiting_since_; ///< when the oldest unacknowledged chunk was sent
  std::vector<double> latencies_;
  double chunks_ = 0;
  steady::time_point last_chunk_at_;
  bool awaits_response_ = false;
  std::optional<std::size_t> final_response_;
};

/// Isolates a follower while every key is overwritten, so that the entries it needs are compacted. Puts
/// continue during the snapshot transfer.
transfer_observer measure_receiving(const std::string& executable, const sim::watchdog& watchdog,
                                    std::size_t keys, const std::string& data) {
  bench::process_cluster replicas(
      {.executable = executable, .data = data, .options = snapshot_options(keys * value_bytes / 4)},
      watchdog);
  workload load(replicas, keys);
  load.put_all();
  const auto follower = replicas.pick(replicas.leader() == replicas.pick(0) ? 1 : 0);
  replicas.isolate(follower);
  load.put_all();
  replicas.isolate(no_replica);
  transfer_observer transfer(follower);
  replicas.on_peer_message([&](const json::envelope& envelope) { transfer.observe(envelope); });
  load.put_while(background_concurrency, [&, start = steady::now()] {
    constexpr double timeout = 60;
    if (bench::seconds_since(start) > timeout)
      throw bench::bench_failed("timed out waiting for the snapshot transfer");
    return !transfer.is_complete();
  });
  return transfer;
}

constexpr const char* log_name(bool durable) { return durable ? "disk" : "memory"; }

struct bench_options {
  std::string executable;
  std::string base_directory;
  std::vector<std::size_t> sizes;
  int rounds = 3;
};

void measure_all_taking(const bench_options& options, const sim::watchdog& watchdog) {
  fmt::print("get latency of one replica under {}-byte puts; ms, over all rounds\n"
             "{:>8} {:>8} {:>10} {:>8} {:>8} {:>8} {:>8}   {}\n",
             value_bytes, "keys", "log", "snapshots", "gets", "p50", "p99", "longest",
             "longest in each round");
  for (const auto keys : options.sizes)
    for (const bool durable : {false, true})
      for (const bool with_snapshots : {false, true}) {
        std::vector<double> samples;
        std::string longest;
        for (int round = 0; round < options.rounds; ++round) {
          const sim::scratch_directory scratch(options.base_directory);
          const auto gets = measure_taking(options.executable, watchdog, keys,
                                           durable ? scratch.path().string() : "", with_snapshots);
          samples.insert(samples.end(), gets.begin(), gets.end());
          longest += fmt::format(" {:.1f}", 1e3 * bench::percentile(gets, 100));
        }
        fmt::print("{:>8} {:>8} {:>10} {:>8} {:>8.2f} {:>8.2f} {:>8.1f}  {}\n", keys, log_name(durable),
                   with_snapshots ? "16 MiB" : "never", samples.size(), 1e3 * bench::percentile(samples, 50),
                   1e3 * bench::percentile(samples, 99), 1e3 * bench::percentile(samples, 100), longest);
      }
}

void measure_all_receiving(const bench_options& options, const sim::watchdog& watchdog) {
  fmt::print("response latency of a follower that receives a snapshot under put load; ms, over all rounds\n"
             "{:>8} {:>8} {:>10} {:>8} {:>8} {:>8} {:>8} {:>8}   {}\n",
             "keys", "log", "chunks", "seconds", "p50", "p99", "longest", "stored", "longest in each round");
  for (const auto keys : options.sizes)
    for (const bool durable : {false, true}) {
      std::vector<double> latencies, seconds, chunks, final_latencies;
      std::string longest;
      for (int round = 0; round < options.rounds; ++round) {
        const sim::scratch_directory scratch(options.base_directory);
        const auto transfer =
            measure_receiving(options.executable, watchdog, keys, durable ? scratch.path().string() : "");
        const auto round_latencies = transfer.latencies();
        latencies.insert(latencies.end(), round_latencies.begin(), round_latencies.end());
        final_latencies.push_back(transfer.final_latency());
        seconds.push_back(transfer.seconds());
        chunks.push_back(transfer.chunks());
        longest += fmt::format(" {:.1f}", 1e3 * bench::percentile(round_latencies, 100));
      }
      fmt::print("{:>8} {:>8} {:>10.0f} {:>8.2f} {:>8.2f} {:>8.2f} {:>8.1f} {:>8.1f}  {}\n", keys,
                 log_name(durable), bench::median(chunks), bench::median(seconds),
                 1e3 * bench::percentile(latencies, 50), 1e3 * bench::percentile(latencies, 99),
                 1e3 * bench::percentile(latencies, 100), 1e3 * bench::percentile(final_latencies, 100),
                 longest);
    }
}

void measure_all(int argc, char** argv) {
  bench_options options{bench::default_replica_path(), ".", {10'000, 100'000, 300'000}};
  bool only_taking = false, only_receiving = false;
  CLI::App app("Measures how long snapshots stall a replica.", "bench_snapshot");
  app.add_option("--rounds", options.rounds, "Repetitions per measurement")
      ->check(CLI::Range(1, 100))
      ->capture_default_str();
  app.add_option("--keys", options.sizes, "Key counts")
      ->check(CLI::Range(1'000, 10'000'000))
      ->capture_default_str();
  app.add_option("--in", options.base_directory, "A directory on the disk under test")->capture_default_str();
  app.add_option("--replica", options.executable, "The replica's executable")->capture_default_str();
  auto* taking_flag = app.add_flag("--only-taking", only_taking, "Measure only taking snapshots");
  app.add_flag("--only-receiving", only_receiving, "Measure only receiving a snapshot")
      ->excludes(taking_flag);
  if (!troupe::app::parse_command_line(app, argc, argv))
    return;

  const sim::watchdog watchdog;
  if (!only_receiving)
    measure_all_taking(options, watchdog);
  if (!only_taking && !only_receiving)
    fmt::print("\n");
  if (!only_taking)
    measure_all_receiving(options, watchdog);
}

} // namespace

int main(int argc, char** argv) {
  return troupe::bench::run("bench_snapshot", [&] { measure_all(argc, argv); });
}
