#include "testkit/cluster/server/run.hpp"

#include "testkit/cluster/server/workloads.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t server_chaos_rng_stream = 301;

/// Runs the workloads under faults, then heals the cluster and requires a reply to every command.
class server_chaos_run {
 public:
  explicit server_chaos_run(std::uint64_t seed)
      : rng_(seed, server_chaos_rng_stream), is_single_node_(rng_.bernoulli(0.3)),
        servers_({.seed = seed,
                  .servers = static_cast<std::uint16_t>(is_single_node_       ? 1
                                                        : rng_.bernoulli(0.8) ? 3
                                                                              : 5),
                  .sync_latency = 50us * (1 + rng_.below(100)),
                  .max_network_latency = 20us * (1 + rng_.below(200)),
                  .snapshot_after_bytes = std::size_t{1'000} << rng_.below(8),
                  .max_memory = rng_.bernoulli(0.3) ? rng_.below(10'000) : 0,
                  .version = rng_.bernoulli(0.5) ? store::latest_command_version : 1}) {
    for (auto n = 1 + rng_.below(4); n > 0; --n)
      workloads_.push_back(make_random_workload(shared_));
    for (int n = 0; n < 2; ++n) {
      workloads_.push_back(make_counter_workload(shared_));
      workloads_.push_back(make_lock_workload(shared_));
      workloads_.push_back(make_read_write_workload(shared_, std::to_string(n)));
    }
    if (rng_.bernoulli(0.2))
      workloads_.push_back(make_slow_reader_workload(shared_));
  }

  server_run_result run() {
    constexpr int rounds = 600;
    servers_.start();
    cluster_size_ = servers_.running().size();
    for (const auto& client : workloads_)
      connect(*client);
    for (int n = 0; n < rounds; ++n) {
      servers_.run_for(1us * rng_.below(is_single_node_ || rng_.bernoulli(0.5) ? 4'000 : 60'000));
      poll_random_client();
      if (rng_.bernoulli(0.02))
        servers_.step_wall_clocks(std::chrono::seconds(rng_.below(20'000)) - 10'000s);
      if (rng_.bernoulli(0.005))
        kill();
      if (rng_.bernoulli(0.01))
        servers_.start();
      if (!is_single_node_ && rng_.bernoulli(0.01))
        cut_random_link();
      if (!is_single_node_ && rng_.bernoulli(0.0005))
        isolate_all();
      if (!is_single_node_ && rng_.bernoulli(0.0005))
        block_inbound();
      if (rng_.bernoulli(0.02))
        servers_.heal();
      if (!is_single_node_ && rng_.bernoulli(0.01))
        change_members();
      replace_removed();
    }
    heal_and_drain();
    check_counter("counter", shared_.transactions);
    check_counter("increments", shared_.increments);
    check_active_expiry();
    for (auto& violation : servers_.verify())
      violations_.push_back(std::move(violation));
    return {std::move(violations_), servers_.requests(), servers_.committed(),
            servers_.start_count() - servers_.running().size(), servers_.election_count()};
  }

 private:
  void connect(workload& client) { client.connect(random_node()); }
  void poll_random_client() {
    if (const auto& client = rng_.pick(workloads_); servers_.is_running(client->node()))
      client->poll(true);
  }

  replica_id random_node() {
    if (servers_.running().empty())
      servers_.start();
    return rng_.pick(servers_.running());
  }

  void kill() {
    const auto id = random_node();
    servers_.kill(id, rng_.below(10));
    if (rng_.bernoulli(0.5))
      servers_.set_version(id);
    if (servers_.running().empty()) {
      servers_.run_for(1ms * rng_.below(2'000));
      servers_.start();
    }
    reconnect_clients(id);
  }
  /// Reconnects the clients of a stopped node to random running nodes.
  void reconnect_clients(replica_id id) {
    for (const auto& client : workloads_)
      if (client->node() == id)
        connect(*client);
  }

  /// Either a node loses its disk and rejoins under the same name, or it is removed and replaced.
  void change_members() {
    if (is_removing_ || !pending_joins_.empty() || !servers_.has_full_membership(cluster_size_))
      return;
    const auto id = random_node();
    if (rng_.bernoulli(0.5)) {
      pending_joins_.push_back(servers_.name_of(id));
      servers_.destroy(id);
      return reconnect_clients(id);
    }
    is_removing_ = true; // losing a disk during the removal could cost the quorum
    const auto client = servers_.connect(random_node());
    servers_.send(client, fmt::format("TROUPE REMOVE {}\r\n", servers_.name_of(id)));
  }
  void replace_removed() {
    for (const auto id : servers_.take_removed()) {
      reconnect_clients(id);
      is_removing_ = false;
      pending_joins_.push_back(fmt::format("after-{}", id.value));
    }
    if (!pending_joins_.empty())
      poll_join();
  }
  /// Sends TROUPE JOIN or polls for its reply. Called repeatedly until the join succeeds.
  void poll_join() {
    if (!servers_.is_connected(join_client_)) {
      join_client_ = servers_.connect(random_node());
      servers_.send(join_client_, fmt::format("TROUPE JOIN {} 1 {}\r\n", pending_joins_.back(),
                                              store::latest_command_version));
    }
    const auto reply = servers_.read(join_client_);
    constexpr std::string_view prefix = "*2\r\n:";
    if (reply.starts_with(prefix)) {
      servers_.add(
          {static_cast<std::uint16_t>(leading_number(std::string_view(reply).substr(prefix.size())))},
          pending_joins_.back());
      pending_joins_.pop_back();
    }
    if (!reply.empty())
      join_client_ = 0;
  }
  /// Cuts a random link in one or both directions.
  void cut_random_link() {
    const auto from = random_node();
    const auto to = random_node();
    servers_.cut(from, to);
    if (rng_.bernoulli(0.5))
      servers_.cut(to, from);
  }

  /// Isolates every node for longer than the request timeout.
  void isolate_all() {
    for (const auto from : servers_.running())
      for (const auto to : servers_.running())
        if (from != to)
          servers_.cut(from, to);
    servers_.run_for(6s);
  }

  /// Drops all messages to one node for longer than the request timeout, so that it times out writes that
  /// have committed.
  void block_inbound() {
    const auto victim = random_node();
    for (const auto other : servers_.running())
      if (other != victim)
        servers_.cut(other, victim);
    for (int n = 0; n < 100; ++n) {
      servers_.run_for(60ms);
      poll_random_client();
    }
    servers_.heal();
  }

  void heal_and_drain() {
    servers_.heal();
    servers_.start();
    constexpr int max_rounds = 2'000;
    const auto is_waiting = [](const auto& client) { return client->is_waiting(); };
    const auto is_done = [&] {
      return pending_joins_.empty() && servers_.has_full_membership(cluster_size_) &&
             std::none_of(workloads_.begin(), workloads_.end(), is_waiting);
    };
    constexpr int stable_rounds = 100; // a membership change may still be pending
    for (int n = 0, done = 0; n < max_rounds && done < stable_rounds; ++n) {
      servers_.run_for(10ms);
      replace_removed();
      for (const auto& client : workloads_)
        if (servers_.is_running(client->node()))
          client->poll(false);
      done = is_done() ? done + 1 : 0;
    }
    if (std::any_of(workloads_.begin(), workloads_.end(), is_waiting))
      violations_.emplace_back("every command gets a reply");
    if (!servers_.has_full_membership(cluster_size_))
      violations_.emplace_back("all joined nodes, and no others, eventually become voters");
  }

  /// A multi-node cluster may have to elect a leader first.
  duration reply_timeout() const { return is_single_node_ ? 50ms : 3s; }

  /// Returns the concatenated replies to `SELECT` and `command`.
  std::string execute(std::string_view command) {
    const auto client = servers_.connect(random_node());
    servers_.send(client, fmt::format("SELECT {}\r\n{}\r\n", reserved_database, command));
    servers_.run_for(reply_timeout());
    return servers_.read(client);
  }

  void check_counter(std::string_view key, const counter_bounds& bounds) {
    const auto& [acknowledged, indeterminate] = bounds;
    const auto reply = execute(fmt::format("GET {}", key));
    const auto value =
        leading_number(std::string_view(reply).substr(reply.rfind('\n', reply.size() - 2) + 1));
    if (value < acknowledged || value > acknowledged + indeterminate)
      violations_.push_back(fmt::format("increments apply exactly once: {} is {}, expected {} to {}", key,
                                        value, acknowledged, acknowledged + indeterminate));
  }

  /// The clients are idle now, so only active expiry can delete the key.
  void check_active_expiry() {
    const auto ttl = (reply_timeout() + 500ms) / 1ms;
    const bool will_expire = execute(fmt::format("PEXPIRE counter {}", ttl))
                                 .ends_with(":1\r\n"); // false if the key does not exist
    const auto before = servers_.committed();
    servers_.run_for(2s);
    if (will_expire && servers_.committed() == before)
      violations_.emplace_back("keys expire without being accessed");
  }

  store::random_source rng_;
  bool is_single_node_;
  std::size_t cluster_size_ = 0;
  bool is_removing_ = false;
  std::vector<std::string> pending_joins_;         ///< node names; they join one at a time
  virtual_servers::client_number join_client_ = 0; ///< connection with a pending JOIN; 0 if none
  virtual_servers servers_;
  std::vector<std::string> violations_;
  shared_state shared_{servers_, violations_, rng_, {}, {}, {}};
  std::vector<std::unique_ptr<workload>> workloads_;
};

} // namespace

server_run_result run_server_chaos(std::uint64_t seed) { return server_chaos_run(seed).run(); }

} // namespace troupe::testkit::chaos
