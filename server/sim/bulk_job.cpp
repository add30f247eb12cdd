#include "server/sim/bulk_job.hpp"

#include "server/sim/wire.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

constexpr std::size_t windows_per_job = 25, writes_per_window = 16;
/// What the slowest healthy node takes to apply a window.
constexpr duration window_time = 160ms;
constexpr duration max_small_wait = 3 * window_time;

class bulk_run {
 public:
  bulk_run(server_cluster& cluster, bulk_obstacle obstacle, random_source& rng)
      : cluster_(cluster), obstacle_(obstacle), rng_(rng) {}

  std::vector<std::string> run() {
    cluster_.run_for(4s); // the nodes forget the commit times and the slowness of earlier faults
    const auto origin = rng_.pick(cluster_.ids());
    add_small_clients(origin);
    if (obstacle_ == bulk_obstacle::snapshot)
      prepare_snapshot();
    send_job(origin);
    for (const auto node : cluster_.ids())
      cluster_.set_apply_rate(node, 0);
    return std::move(violations_);
  }

 private:
  struct small_client {
    replica_id node;
    client_id socket;
    std::string request;
    instant sent_at = never;
  };

  /// The origin is the fastest node, so the others would get a backlog.
  void add_small_clients(replica_id origin) {
    auto followers = cluster_.ids();
    std::erase(followers, origin);
    std::erase(followers, cluster_.elect());
    const auto slow = obstacle_ == bulk_obstacle::slow_follower ? rng_.pick(followers) : no_replica;
    const auto least_rate = static_cast<double>(window()) / in_seconds(window_time);
    for (const auto node : cluster_.ids()) {
      const auto factor = node == slow ? 0.1 : node == origin ? 1.6 : rng_.bernoulli(0.5) ? 1 : 1.3;
      cluster_.set_apply_rate(node, static_cast<std::uint64_t>(least_rate * factor));
      if (node != slow)
        for (const auto* const name : {"GET", "DEL"})
          clients_.push_back({node, sockets_.connect(node), wire::encode(command{name, "bulk:small"})});
    }
  }

  void prepare_snapshot() {
    constexpr std::size_t keys = 100;
    cluster_.execute({"CONFIG", "SET", "maxmemory", "0"});
    for (std::size_t key = 0; key < keys; ++key)
      cluster_.execute({"SETRANGE", fmt::format("bulk:{}", key), "8000", "x"});
    cluster_.execute({"BGSAVE"}, rng_.pick(cluster_.ids()));
  }

  /// A deletion is never refused. The keys are short, because a trace would truncate long ones.
  std::string next_write() const {
    constexpr std::size_t key_bytes = 450;
    const std::string key(std::min(key_bytes, window() / writes_per_window), 'x');
    std::vector<std::string_view> words(1 + window() / writes_per_window / key.size(), key);
    words.front() = "DEL";
    return wire::encode(command(words));
  }

  void send_job(replica_id origin) {
    const auto job = sockets_.connect(origin);
    std::size_t pending = 0;
    for (std::size_t n = 0; n < windows_per_job * writes_per_window; ++n, ++pending) {
      sockets_.send(job, next_write());
      if (obstacle_ == bulk_obstacle::snapshot && n < 4 * writes_per_window) {
        sockets_.send(job, wire::encode(command{"SETRANGE", "bulk:new", "16000", "x"}) +
                               wire::encode(command{"DEL", "bulk:new"}));
        pending += 2;
      }
    }
    const auto limit = obstacle_ == bulk_obstacle::snapshot ? 60s : 2s + 2 * windows_per_job * window_time;
    for (const auto deadline = cluster_.now() + limit; pending > 0 && violations_.empty();) {
      poll_small_clients();
      cluster_.run_for(20ms);
      const auto replies = sockets_.receive(job);
      pending -= static_cast<std::size_t>(std::ranges::count(replies, '\n'));
      if (replies.find('-') != replies.npos)
        violations_.push_back("a bulk job alone fails no write: it gets " +
                              replies.substr(replies.find('-')));
      else if (cluster_.now() > deadline)
        violations_.push_back(fmt::format("a faulty minority does not set the pace: {} writes are left after "
                                          "{:.0f} s",
                                          pending, in_seconds(limit)));
    }
  }

  void poll_small_clients() {
    for (auto& client : clients_) {
      if (client.sent_at == never || !sockets_.receive(client.socket).empty()) {
        sockets_.send(client.socket, client.request);
        client.sent_at = cluster_.now();
      } else if (cluster_.now() > client.sent_at + max_small_wait && violations_.empty()) {
        violations_.push_back(fmt::format("no client waits for a bulk job: one on {} has waited for {:.2f} s",
                                          to_string(client.node),
                                          in_seconds(cluster_.now() - client.sent_at)));
      }
    }
  }

  std::size_t window() const { return cluster_.settings().write_window.max_size; }

  server_cluster& cluster_;
  bulk_obstacle obstacle_;
  random_source& rng_;
  virtual_sockets& sockets_ = cluster_.sockets();
  std::vector<small_client> clients_;
  std::vector<std::string> violations_;
};

} // namespace

std::vector<std::string> check_bulk_job(server_cluster& cluster, bulk_obstacle obstacle, random_source& rng) {
  return bulk_run(cluster, obstacle, rng).run();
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
