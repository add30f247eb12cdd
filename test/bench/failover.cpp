// Failover time: from killing the leader to the first put that a new leader acknowledges. Runs on virtual
// time for several election timeouts, with the message overhead of each, or with real processes.

#include "test/bench/process_cluster.hpp"
#include "test/bench/program.hpp"
#include "test/bench/statistics.hpp"
#include "testkit/cluster/test_cluster.hpp"

#include <fmt/format.h>

#include <fstream>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

namespace {

using namespace troupe;
using namespace std::chrono_literals;
using bench::bench_failed;
using bench::median;
using bench::percentile;

double in_ms(duration interval) { return 1e3 * in_seconds(interval); }

/// The default options, with all failure detection intervals scaled by one factor.
struct timing {
  raft::options raft;
  actors::router_options router;
  duration timeout() const { return raft.election_timeout_min; }
  /// After this long without a reply, a client retries on another replica.
  duration client_timeout() const { return timeout() / 20; }
};

timing scaled(duration timeout) {
  timing timings;
  const auto scale = [&, default_timeout = timings.raft.election_timeout_min](duration& interval) {
    interval = interval * (timeout / 1ms) / (default_timeout / 1ms);
  };
  scale(timings.raft.election_timeout_max);
  scale(timings.raft.heartbeat_interval);
  scale(timings.raft.startup_delay);
  scale(timings.raft.lease);
  scale(timings.router.leader_contact_timeout);
  timings.raft.election_timeout_min = timeout;
  return timings;
}

/// Tracks the terms that had a candidate, and those that elected a leader.
class election_tracker {
 public:
  void on_candidate(std::uint64_t term) { candidate_terms_.insert(term); }
  void on_leader(std::uint64_t term) {
    candidate_terms_.insert(term);
    leader_terms_.insert(term);
  }
  std::size_t count() const { return candidate_terms_.size(); }
  std::size_t split() const { return candidate_terms_.size() - leader_terms_.size(); }

 private:
  std::set<std::uint64_t> candidate_terms_, leader_terms_;
};

struct failover_stats {
  std::vector<double> detection_times; ///< seconds from the kill to the first pre-vote
  std::vector<double> recovery_times;  ///< seconds from the kill to the first acknowledged put
  std::size_t elections = 0;
  std::size_t split = 0;
};

// ---- on virtual time

testkit::test_cluster make_cluster(const timing& timings, std::size_t replicas, std::uint64_t seed) {
  return testkit::test_cluster(
      {.replicas = replicas, .seed = seed, .raft = timings.raft, .router = timings.router});
}

/// A closed-loop client with one put in flight.
class put_client {
 public:
  put_client(testkit::test_cluster& cluster, duration timeout) : cluster_(cluster), timeout_(timeout) {
    send_request();
  }

  void step() {
    cluster_.step();
    if (current().replied_at)
      send_request();
  }
  /// The number of completed puts.
  std::size_t puts() const { return sent_ - 1; }
  const troupe::testkit::tracked_request& current() const { return cluster_.request(current_request_); }
  const troupe::testkit::tracked_request& last_completed() const { return cluster_.request(last_request_); }

 private:
  void send_request() {
    last_request_ = current_request_;
    current_request_ = cluster_.submit(
        command{"SET", fmt::format("key{}", sent_++ % 1'000), "a value of thirty-two characters"},
        testkit::first_client, no_replica, {.retry_after = timeout_, .max_attempts = SIZE_MAX});
  }

  testkit::test_cluster& cluster_;
  duration timeout_;
  testkit::request_number current_request_ = 0;
  testkit::request_number last_request_ = 0;
  std::size_t sent_ = 0;
};

void observe_roles(const testkit::test_cluster& cluster, election_tracker& tracker,
                   std::optional<instant>& detected_at) {
  for (const auto id : cluster.ids()) {
    if (!cluster.running(id))
      continue;
    const auto role = cluster.core(id).role();
    if (role != raft::role_kind::follower && !detected_at)
      detected_at = cluster.now();
    if (role == raft::role_kind::candidate)
      tracker.on_candidate(cluster.core(id).term().value);
    if (role == raft::role_kind::leader)
      tracker.on_leader(cluster.core(id).term().value);
  }
}

void run_failover(const timing& timings, std::size_t replicas, std::uint64_t seed, failover_stats& stats) {
  auto cluster = make_cluster(timings, replicas, seed);
  if (cluster.elect() == no_replica)
    throw bench_failed(fmt::format("seed {}: no leader was elected", seed));
  put_client client(cluster, timings.client_timeout());
  std::mt19937_64 rng(seed);
  const auto warmup = timings.raft.heartbeat_interval.count();
  const auto kill_time =
      cluster.now() +
      duration(warmup + static_cast<duration::rep>(rng() % static_cast<std::uint64_t>(warmup)));
  while (cluster.next_event_time() < kill_time)
    client.step();
  cluster.run_until(kill_time);
  const auto killed = cluster.crash_leader();
  election_tracker tracker;
  std::optional<instant> detected_at;
  const auto before = client.puts();
  while (client.puts() == before || client.last_completed().reply->src == killed) {
    client.step();
    observe_roles(cluster, tracker, detected_at);
    if (cluster.now() > kill_time + 100 * timings.timeout())
      throw bench_failed(fmt::format("seed {}: the cluster did not recover", seed));
  }
  if (!cluster.violations().empty())
    throw bench_failed(fmt::format("seed {}: {}", seed, cluster.violations().front()));
  stats.detection_times.push_back(in_seconds(detected_at.value_or(kill_time) - kill_time));
  stats.recovery_times.push_back(in_seconds(*client.last_completed().replied_at - kill_time));
  stats.elections += tracker.count();
  stats.split += tracker.split();
}

struct traffic {
  double idle_per_second = 0; ///< peer messages without client load
  double per_put = 0;         ///< peer messages per put, with one closed-loop client
};

traffic count_messages(const timing& timings, std::size_t replicas) {
  auto cluster = make_cluster(timings, replicas, 1);
  double messages = 0;
  cluster.on_delivery_status([&](replica_id from, replica_id to, std::string_view, testkit::delivery_status) {
    messages += testkit::is_client(from) || testkit::is_client(to) ? 0 : 1;
  });
  if (cluster.elect() == no_replica)
    throw bench_failed("no leader was elected");
  cluster.run_for(2 * timings.timeout());
  messages = 0;
  const auto idle = 100 * timings.raft.heartbeat_interval;
  cluster.run_for(idle);
  traffic counted{.idle_per_second = messages / in_seconds(idle)};
  messages = 0;
  constexpr std::size_t puts = 2'000;
  put_client client(cluster, 2s);
  while (client.puts() < puts)
    client.step();
  counted.per_put = messages / puts;
  return counted;
}

// ---- with processes

/// Records the term of a log line that reports a change to candidate or leader.
void read_role(const std::string& line, election_tracker& tracker) {
  const auto pos = line.find("term ");
  if (pos == std::string::npos)
    return;
  const auto term = std::strtoull(line.c_str() + pos + 5, nullptr, 10);
  if (line.ends_with(": became candidate"))
    tracker.on_candidate(term);
  if (line.ends_with(": became leader"))
    tracker.on_leader(term);
}

class real_failover {
 public:
  real_failover(const bench::process_cluster_config& setup, const sim::watchdog& watchdog, duration timeout)
      : replicas_(setup, watchdog), timeout_(in_seconds(timeout)) {}

  /// @param warmup  seconds between the first reply and the kill
  void run(double warmup, failover_stats& stats) {
    const auto start = steady::now();
    while (replies_ == 0 || bench::seconds_since(first_reply_at_) < warmup)
      poll(start);
    read([](const std::string&) {});
    killed_ = replicas_.leader();
    const auto killed_at = steady::now();
    replicas_.kill(killed_);
    for (const auto before = replies_; replies_ == before;)
      poll(killed_at);
    stats.recovery_times.push_back(bench::seconds_since(killed_at));
    election_tracker tracker;
    for (const auto drain_start = steady::now(); bench::seconds_since(drain_start) < 0.2;) {
      poll(killed_at);
      read([&](const std::string& line) { read_role(line, tracker); });
    }
    stats.elections += tracker.count();
    stats.split += tracker.split();
  }

 private:
  using steady = std::chrono::steady_clock;

  template <class Callback>
  void read(Callback on_line) {
    replicas_.read_output([&](replica_id, const std::string& line) { on_line(line); });
  }

  void poll(steady::time_point since) {
    if (bench::seconds_since(since) > 30)
      throw bench_failed("timed out waiting for the replicas");
    if (replicas_.all_connected() && (mid_.empty() || bench::seconds_since(sent_at_) > timeout_)) {
      const auto leader = replicas_.leader();
      send_request(mid_.empty() && leader != no_replica ? leader : replicas_.pick(rng_()));
    }
    replicas_.poll(1, [this](const json::envelope& reply) { on_reply(reply); });
  }

  void send_request(replica_id to) {
    if (mid_.empty())
      mid_ = fmt::format("M{}", ++number_);
    sent_at_ = steady::now();
    replicas_.send_request(
        {testkit::first_client, to, replicas_.leader(), mid_},
        command{"SET", fmt::format("key{}", number_ % 1'000), "a value of thirty-two characters"});
  }

  void on_reply(const json::envelope& reply) {
    if (reply.mid != mid_)
      return;
    if (reply.kind == json::message_kind::redirect)
      return send_request(reply.leader);
    if (reply.kind != json::message_kind::ok)
      return;
    mid_.clear();
    if (reply.src != killed_ && ++replies_ == 1)
      first_reply_at_ = steady::now();
    send_request(replicas_.leader());
  }

  bench::process_cluster replicas_;
  double timeout_; ///< seconds
  std::mt19937_64 rng_{std::random_device{}()};
  std::string mid_; ///< the message id of the pending request; empty if none
  std::size_t number_ = 0;
  steady::time_point sent_at_;
  replica_id killed_ = no_replica;
  std::size_t replies_ = 0;
  steady::time_point first_reply_at_;
};

// ---- tables

constexpr const char* header_format = "{:>10} {:>10} {:>8} {:>9} {:>8} {:>8} {:>8} {:>8} {:>9} {:>6} {:>7}";
constexpr const char* row_format =
    "{:>10.0f} {:>10.0f} {:>8} {:>9} {:>8.0f} {:>8.0f} {:>8.0f} {:>8.2f} {:>9} {:>6} {:>7}";

void print_header() {
  fmt::print(header_format, "timeout ms", "heartbeat", "kills", "detected", "p50 ms", "p99 ms", "max ms",
             "p99 / t", "elections", "split", "1 in");
}

void print(const timing& timings, const failover_stats& stats) {
  fmt::print(
      row_format, in_ms(timings.timeout()), in_ms(timings.raft.heartbeat_interval),
      stats.recovery_times.size(),
      stats.detection_times.empty() ? "-" : fmt::format("{:.0f}", 1e3 * median(stats.detection_times)),
      1e3 * median(stats.recovery_times), 1e3 * percentile(stats.recovery_times, 99),
      1e3 * percentile(stats.recovery_times, 100),
      percentile(stats.recovery_times, 99) / in_seconds(timings.timeout()), stats.elections, stats.split,
      stats.split == 0
          ? "-"
          : fmt::format("{:.0f}", static_cast<double>(stats.elections) / static_cast<double>(stats.split)));
}

void measure_virtual(const std::vector<int>& timeouts_ms, std::size_t replicas, std::uint64_t runs,
                     const std::string& csv) {
  bench::csv_file table(csv, "timeout_ms,p50_ms,p99_ms,max_ms,idle_messages_per_second,messages_per_put");
  fmt::print("{} replicas on virtual time, one closed-loop client\n", replicas);
  print_header();
  fmt::print(" {:>12} {:>13}\n", "idle msgs/s", "messages/put");
  for (const auto ms : timeouts_ms) {
    const auto timings = scaled(std::chrono::milliseconds(ms));
    failover_stats stats;
    for (std::uint64_t seed = 1; seed <= runs; ++seed)
      run_failover(timings, replicas, seed, stats);
    const auto messages = count_messages(timings, replicas);
    print(timings, stats);
    fmt::print(" {:>12.1f} {:>13.2f}\n", messages.idle_per_second, messages.per_put);
    table.add(fmt::format("{},{},{},{},{},{}", ms, 1e3 * median(stats.recovery_times),
                          1e3 * percentile(stats.recovery_times, 99),
                          1e3 * percentile(stats.recovery_times, 100), messages.idle_per_second,
                          messages.per_put));
  }
}

void measure_real(const std::string& executable, std::uint16_t replicas, int runs) {
  const sim::watchdog watchdog;
  const timing timings;
  std::mt19937_64 rng(std::random_device{}());
  failover_stats stats;
  for (int run = 0; run < runs; ++run) {
    const auto warmup = std::uniform_real_distribution(0.5, 1.5)(rng);
    real_failover({.executable = executable, .replicas = replicas, .log_level = "info"}, watchdog,
                  timings.client_timeout())
        .run(warmup, stats);
  }
  fmt::print("{} replicas as processes, SIGKILL for the leader\n", replicas);
  print_header();
  fmt::print("\n");
  print(timings, stats);
  fmt::print("\n");
}

void measure_all(int argc, char** argv) {
  std::uint64_t runs = 200;
  int real_runs = 0;
  std::uint16_t replicas = 5;
  std::string csv;
  std::vector<int> timeouts_ms{1'000, 50, 100, 200, 500, 2'000, 4'000};
  auto executable = bench::default_replica_path();
  CLI::App app("Measures failover time after the leader is killed.", "bench_failover");
  app.add_option("--runs", runs, "Failovers per row")->check(CLI::Range(1, 1'000'000))->capture_default_str();
  app.add_option("--replicas", replicas, "Cluster size")->check(CLI::Range(3, 21))->capture_default_str();
  app.add_option("--timeouts", timeouts_ms, "Minimum election timeouts in ms (a replica's default is 1000)")
      ->delimiter(',')
      ->check(CLI::Range(10, 100'000));
  app.add_option("--csv", csv, "CSV output file, for scripts/plot");
  app.add_option("--real", real_runs, "Run this many failovers with real processes instead")
      ->check(CLI::Range(1, 10'000));
  app.add_option("--replica", executable, "The replica's executable, for --real")->capture_default_str();
  if (!troupe::app::parse_command_line(app, argc, argv))
    return;
  if (real_runs > 0)
    measure_real(executable, replicas, real_runs);
  else
    measure_virtual(timeouts_ms, replicas, runs, csv);
}

} // namespace

int main(int argc, char** argv) {
  return troupe::bench::run("bench_failover", [&] { measure_all(argc, argv); });
}
