#include "server/sim/steady_state_checks.hpp"

#include "server/router/state_machine.hpp"
#include "server/sim/redis_client.hpp"

#include <fmt/format.h>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

class short_memory_run {
 public:
  short_memory_run(server_cluster& cluster, random_source& rng) : cluster_(cluster), rng_(rng) {}

  std::vector<std::string> run() {
    const auto leader = cluster_.elect();
    victim_ = leader != no_replica && rng_.bernoulli(0.4) ? leader : rng_.pick(cluster_.ids());
    others_ = all_but(cluster_.ids(), victim_);
    eventually({"CONFIG", "SET", "maxmemory", "0"});
    cluster_.run_for(5s); // all nodes are current, and know that of each other
    const auto subscriber = open({"SUBSCRIBE", "short-memory"}),
               worker = open({"BLPOP", "short-memory", "0"});
    cluster_.run_for(3s);
    cluster_.sockets().receive(subscriber);
    rng_.bernoulli(0.4) ? reload(subscriber, worker) : halt(subscriber, worker);
    return violations_;
  }

 private:
  void reload(client_id subscriber, client_id worker) {
    cluster_.memory_of(victim_).is_fragmented = true;
    eventually({"DEL", "short-memory"});
    cluster_.run_for(5s);
    expect(!cluster_.memory_of(victim_).is_fragmented, "any entry can cause a reload", "there was none");
    expect_writes();
    eventually({"PUBLISH", "short-memory", "hello"});
    eventually({"RPUSH", "short-memory", "job"});
    cluster_.run_for(5s);
    expect(has_received(subscriber, "hello") && has_received(worker, "job"), "a reload keeps its clients",
           "a subscriber or a blocked client has got nothing");
  }

  /// The node misses the writes that outgrow it, or else it would make the cluster refuse them.
  void halt(client_id subscriber, client_id worker) {
    constexpr std::size_t value_bytes = 8'000;
    // It loads a snapshot in several chunks, and can halt between them. They are no larger than those
    // that it has received, and ten thousand of them at one instant would count as a livelock.
    const auto& settings = cluster_.settings();
    const auto keys = 8 + 8 * std::min(settings.snapshot_chunk_bytes, settings.max_chunk_bytes) / value_bytes;
    const bool restarts = rng_.bernoulli(0.5);
    restarts ? cluster_.crash(victim_) : cluster_.isolate({victim_});
    for (std::size_t key = 0; key < keys; ++key)
      eventually({"SETRANGE", fmt::format("short-memory:{}", key), std::to_string(value_bytes), "x"});
    const auto limit = cluster_.memory_of(victim_).limit = keys * value_bytes / 8;
    restarts ? cluster_.start(victim_) : cluster_.heal();
    cluster_.run_for(8s);

    expect_writes();
    expect(cluster_.state(others_.front()).keyspace().state().settings->node_memory() != limit,
           "a node that cannot hold the data sets no limit", "the defaults follow its memory");
    const client_id clients[] = {subscriber,
                                 worker,
                                 open({"GET", "k"}),
                                 open({"SET", "k", "v"}),
                                 open({"SUBSCRIBE", "c"}),
                                 open({"BLPOP", "q", "0"})};
    cluster_.run_for(3s);
    for (const auto& client : clients)
      expect(has_received(client, "-OOM The data does not fit") || !cluster_.sockets().is_connected(client),
             "no client of a halted node waits for ever", fmt::format("client {} does", &client - clients));

    cluster_.shut_down(victim_);
    cluster_.memory_of(victim_).limit = 0;
    cluster_.start(victim_);
    others_ = {victim_};
    eventually({"SET", "short-memory", "again"});
  }

  /// The first attempt must succeed, through each of the other nodes.
  void expect_writes() {
    for (const auto node : others_) {
      const auto reply = cluster_.execute({"SET", "short-memory:probe", "v"}, node).value_or("nothing");
      expect(reply == "+OK\r\n", "a healthy majority serves writes", "SET gets " + wire::first_line(reply));
    }
  }

  /// Repeats a command while the cluster changes its leader.
  void eventually(const command& request) {
    std::string reply;
    for (int attempt = 0; attempt < 20 && violations_.empty(); ++attempt, cluster_.run_for(500ms))
      if (reply = cluster_.execute(request, rng_.pick(others_)).value_or("-"); !reply.starts_with('-'))
        return;
    expect(false, "a healthy majority serves writes",
           to_string(request) + " gets " + wire::first_line(reply));
  }

  client_id open(const command& request) {
    const auto client = cluster_.sockets().connect(victim_);
    cluster_.sockets().send(client, wire::encode(request));
    return client;
  }

  bool has_received(client_id client, std::string_view text) {
    std::string bytes;
    for (std::string next; !(next = cluster_.sockets().receive(client)).empty(); cluster_.run_for(100ms))
      bytes += next;
    return bytes.contains(text);
  }

  void expect(bool holds, std::string_view invariant, std::string_view detail) {
    if (!holds && violations_.empty())
      violations_.push_back(
          fmt::format("{}: {}, while {} is short of memory", invariant, detail, to_string(victim_)));
  }

  server_cluster& cluster_;
  random_source& rng_;
  replica_id victim_;
  std::vector<replica_id> others_;
  std::vector<std::string> violations_;
};

} // namespace

std::vector<std::string> check_short_memory(server_cluster& cluster, random_source& rng) {
  return short_memory_run(cluster, rng).run();
}

} // namespace troupe::testkit::chaos
