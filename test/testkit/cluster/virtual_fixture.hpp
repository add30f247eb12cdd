#pragma once
// A virtual cluster with a minimal partitionable network and one client.

#include "actors/json/simulator_codec.hpp"
#include "testkit/cluster/replica/replica_cluster.hpp"

#include <fmt/format.h>
#include <map>
#include <set>

namespace troupe::test {

using namespace std::chrono_literals;

struct virtual_fixture {
  static constexpr duration delay = 50us;
  static constexpr replica_id client{0xC000};

  explicit virtual_fixture(std::size_t replicas, std::uint64_t seed = 1, bool durable = false,
                           testkit::replica_settings settings = {})
      : cluster({.replicas = replicas, .seed = seed, .durable = durable}, std::move(settings)) {
    cluster.on_send([this](replica_id from, std::string_view bytes) { route(from, bytes); });
    cluster.start_all();
  }

  /// Partitions these replicas from the rest. The client still reaches all of them.
  void isolate(std::set<replica_id> inside) { inside_ = std::move(inside); }
  void heal() { inside_.clear(); }

  /// Runs until a majority follows one leader. Returns it, or `no_replica` on timeout.
  replica_id elect(duration timeout = 5s) {
    const bool elected =
        cluster.run_until([this] { return established_leader().has_value(); }, cluster.now() + timeout);
    return elected ? *established_leader() : no_replica;
  }

  /// Sends a request now and returns its MID.
  std::string put(replica_id to, const std::string& key, const std::string& value) {
    const auto mid = fmt::format("M{}", ++requests_);
    cluster.deliver(to, json::write_request({client, to, no_replica, mid}, command{"SET", key, value}),
                    cluster.now() + delay);
    return mid;
  }
  std::string get(replica_id to, const std::string& key) {
    const auto mid = fmt::format("M{}", ++requests_);
    cluster.deliver(to, json::write_request({client, to, no_replica, mid}, command{"GET", key}),
                    cluster.now() + delay);
    return mid;
  }
  bool await_reply(const std::string& mid, duration timeout = 5s) {
    return cluster.run_until([&] { return replies.count(mid) > 0; }, cluster.now() + timeout);
  }
  bool put_ok(replica_id to, const std::string& key, const std::string& value) {
    const auto mid = put(to, key, value);
    return await_reply(mid) && replies.find(mid)->second.kind == json::message_kind::ok;
  }
  /// Returns the result of a GET, or "?" without an `ok` reply.
  std::string value(replica_id from, const std::string& key) {
    const auto mid = get(from, key);
    if (!await_reply(mid) || replies.find(mid)->second.kind != json::message_kind::ok)
      return "?";
    return replies.find(mid)->second.value.value_or("?");
  }
  /// Reads a key from the replica's own state.
  std::string local_value(replica_id id, const std::string& key) const {
    return cluster.state(id).read({"GET", key}, {});
  }

  testkit::replica_cluster cluster;
  std::multimap<std::string, json::envelope> replies; ///< by MID
  std::vector<std::string> sent;                      ///< every message sent by a replica, with its timestamp

 private:
  bool same_side(replica_id a, replica_id b) const { return inside_.count(a) == inside_.count(b); }

  void route(replica_id from, std::string_view bytes) {
    sent.push_back(fmt::format("{} {}", cluster.now().since_start.count(), bytes));
    std::string error;
    const auto message = json::parse_envelope(bytes, error);
    if (message->dst == client)
      replies.emplace(*message->mid, *message);
    else if (message->kind == json::message_kind::other)
      for (auto id : cluster.ids())
        if (id != from && (message->dst == id || message->dst == no_replica) && same_side(from, id))
          cluster.deliver(id, std::string(bytes), cluster.now() + delay);
  }

  std::optional<replica_id> established_leader() const {
    const auto leader = cluster.leader();
    std::size_t followers = 0;
    for (auto id : cluster.ids())
      if (leader && cluster.running(id) && cluster.core(id).known_leader() == *leader)
        ++followers;
    return followers > cluster.ids().size() / 2 ? leader : std::nullopt;
  }

  std::set<replica_id> inside_;
  std::size_t requests_ = 0;
};

} // namespace troupe::test
