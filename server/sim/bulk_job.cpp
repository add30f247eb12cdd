#include "server/sim/steady_state_checks.hpp"

#include "server/sim/wire.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

constexpr std::size_t windows_per_job = 25, writes_per_window = 16;
/// What the slowest healthy node takes to apply a window.
constexpr duration window_time = 160ms;
constexpr duration max_small_wait = 3 * window_time, max_large_wait = max_small_wait + 2s;

class bulk_run {
 public:
  bulk_run(server_cluster& cluster, bulk_obstacle obstacle, bulk_victim victim, random_source& rng)
      : cluster_(cluster), obstacle_(obstacle), victim_(victim), rng_(rng) {}

  std::vector<std::string> run() {
    cluster_.run_for(4s); // the nodes forget the commit times and the slowness of earlier faults
    const auto faulty = choose_faulty();
    const auto origin = pick_other_than(faulty);
    add_clients(origin, faulty);
    if (obstacle_ == bulk_obstacle::snapshot)
      begin_snapshot(rng_.pick(cluster_.ids()));
    if (obstacle_ == bulk_obstacle::slow_snapshot)
      begin_slow_snapshot(origin, faulty);
    send_job(origin);
    if (obstacle_ == bulk_obstacle::slow_snapshot)
      set_storage_latency(faulty, 0ms);
    for (const auto node : cluster_.ids())
      cluster_.set_apply_rate(node, 0);
    return std::move(violations_);
  }

 private:
  struct other_client {
    replica_id node;
    client_id socket;
    std::string request;
    duration max_wait = max_small_wait;
    instant sent_at = never;
  };

  replica_id pick_other_than(replica_id node) { return rng_.pick(all_but(cluster_.ids(), node)); }

  replica_id choose_faulty() {
    const auto leader = cluster_.elect();
    if (obstacle_ != bulk_obstacle::slow_applying && obstacle_ != bulk_obstacle::slow_snapshot)
      return no_replica;
    return victim_ == bulk_victim::follower ? pick_other_than(leader) : leader;
  }

  void set_storage_latency(replica_id faulty, duration latency) {
    for (const auto node : victim_ == bulk_victim::all ? cluster_.ids() : std::vector{faulty})
      cluster_.set_storage_latency(node, latency);
  }

  /// The origin is the fastest node, so the others would get a backlog.
  void add_clients(replica_id origin, replica_id faulty) {
    const auto slow = obstacle_ == bulk_obstacle::slow_applying ? faulty : no_replica;
    const auto least_rate = static_cast<double>(window()) / in_seconds(window_time);
    const auto max_wait = victim_ == bulk_victim::follower ? max_small_wait : max_large_wait;
    for (const auto node : cluster_.ids()) {
      const auto factor = node == slow ? 0.1 : node == origin ? 1.6 : rng_.bernoulli(0.5) ? 1 : 1.3;
      cluster_.set_apply_rate(node, static_cast<std::uint64_t>(least_rate * factor));
      if (node == faulty)
        continue;
      add_client(node, wire::encode({"GET", "bulk:small"}), max_wait);
      if (victim_ != bulk_victim::all)
        add_client(node, wire::encode({"DEL", "bulk:small"}), max_wait);
    }
    if (victim_ == bulk_victim::leader) // a script needs the leader's state
      add_client(origin, wire::encode({"EVAL", "return redis.call('DEL', KEYS[1])", "1", "bulk:small"}),
                 max_wait);
    // Like the job, this client would wait for the snapshot of a node that is no slower than the others.
    if (obstacle_ != bulk_obstacle::snapshot && victim_ != bulk_victim::all)
      add_client(origin, deletion(cluster_.settings().write_window.allowance), max_large_wait);
  }

  void add_client(replica_id node, std::string request, duration max_wait) {
    clients_.push_back({node, sockets_.connect(node), std::move(request), max_wait});
  }

  void store_keys(std::size_t count) {
    cluster_.execute({"CONFIG", "SET", "maxmemory", "0"});
    for (std::size_t key = 0; key < count; ++key)
      cluster_.execute({"SETRANGE", fmt::format("bulk:{}", key), "8000", "x"});
  }

  void begin_snapshot(replica_id node) {
    store_keys(100);
    cluster_.execute({"BGSAVE"}, node);
  }

  /// The last writes are within their allowance, but allocate so much that all of the snapshot is due.
  void begin_slow_snapshot(replica_id origin, replica_id node) {
    store_keys(30);
    cluster_.run_for(1s);
    set_storage_latency(node, 200ms);
    cluster_.execute({"BGSAVE"}, node);
    for (int key = 0; key < 4; ++key)
      cluster_.execute({"SETRANGE", fmt::format("bulk:new:{}", key), "16000", "x"}, origin);
  }

  static std::string deletion(std::size_t bytes) { return wire::large_deletion(bytes, 450); }

  void send_job(replica_id origin) {
    const auto job = sockets_.connect(origin);
    std::size_t pending = 0;
    for (std::size_t n = 0; n < windows_per_job * writes_per_window; ++n, ++pending) {
      sockets_.send(job, deletion(window() / writes_per_window));
      if (obstacle_ == bulk_obstacle::snapshot && n < 4 * writes_per_window) {
        sockets_.send(job,
                      wire::encode_all({{"SETRANGE", "bulk:new", "16000", "x"}, command{"DEL", "bulk:new"}}));
        pending += 2;
      }
    }
    const bool waits_for_disks = obstacle_ == bulk_obstacle::snapshot || victim_ == bulk_victim::all;
    const auto limit = waits_for_disks ? 60s : 2s + 2 * windows_per_job * window_time;
    for (const auto deadline = cluster_.now() + limit; pending > 0 && violations_.empty();) {
      poll_other_clients();
      cluster_.run_for(20ms);
      const auto replies = sockets_.receive(job);
      pending -= static_cast<std::size_t>(std::ranges::count(replies, '\n'));
      if (replies.contains('-'))
        violations_.push_back("a bulk job alone fails no write: it gets " +
                              replies.substr(replies.find('-')));
      else if (cluster_.now() > deadline)
        violations_.push_back(fmt::format("a faulty minority does not set the pace: {} writes are left after "
                                          "{:.0f} s",
                                          pending, in_seconds(limit)));
    }
  }

  void poll_other_clients() {
    for (auto& client : clients_) {
      if (const auto reply = sockets_.receive(client.socket); reply.starts_with('-')) {
        violations_.push_back("no client fails for a bulk job: one gets " + reply);
      } else if (client.sent_at == never || !reply.empty()) {
        sockets_.send(client.socket, client.request);
        client.sent_at = cluster_.now();
      } else if (cluster_.now() > client.sent_at + client.max_wait && violations_.empty()) {
        violations_.push_back(fmt::format("no client waits for a bulk job: one on {} has waited for {:.2f} s",
                                          to_string(client.node),
                                          in_seconds(cluster_.now() - client.sent_at)));
      }
    }
  }

  std::size_t window() const { return cluster_.settings().write_window.max_size; }

  server_cluster& cluster_;
  bulk_obstacle obstacle_;
  bulk_victim victim_;
  random_source& rng_;
  virtual_sockets& sockets_ = cluster_.sockets();
  std::vector<other_client> clients_;
  std::vector<std::string> violations_;
};

} // namespace

std::vector<std::string> check_bulk_job(server_cluster& cluster, bulk_obstacle obstacle, bulk_victim victim,
                                        random_source& rng) {
  return bulk_run(cluster, obstacle, victim, rng).run();
}

std::vector<std::string> check_windows_are_empty(server_cluster& cluster) {
  const auto deadline = cluster.now() + 10s;
  for (const auto node : cluster.ids())
    while (cluster.execute({"INFO", "raft"}, node).value_or("").find("raft_write_window_used:0\r") ==
           std::string::npos) {
      if (cluster.now() > deadline)
        return {fmt::format("no part of a window leaks: that of {} stays in use", to_string(node))};
      cluster.run_for(500ms);
    }
  return {};
}

} // namespace troupe::testkit::chaos
