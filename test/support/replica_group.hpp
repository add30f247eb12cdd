#pragma once
// Complete replicas in one process, each with its own actor system in virtual time. The fixture routes their
// JSON messages.

#include "actors/disk/memory_storage.hpp"
#include "actors/replica.hpp"
#include "actors/runtime/loop_scheduler.hpp"
#include "test/support/json_setup.hpp"

#include <fmt/format.h>

#include <deque>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::test {

/// Extracts a field from a JSON message, without quotes. Empty if it is missing.
inline std::string field_of(std::string_view message, std::string_view name) {
  const auto key = fmt::format("\"{}\":", name);
  auto start = message.find(key);
  if (start == message.npos)
    return "";
  start += key.size();
  const bool quoted = message[start] == '"';
  if (quoted)
    ++start;
  return std::string(message.substr(start, message.find_first_of(quoted ? "\"" : ",}]", start) - start));
}

inline std::string get_message(std::string_view to, std::string_view mid, std::string_view key) {
  return fmt::format(R"({{"src":"00F1","dst":"{}","leader":"FFFF","type":"get","MID":"{}","key":"{}"}})", to,
                     mid, key);
}

inline std::string put_message(std::string_view to, std::string_view mid, std::string_view key,
                               std::string_view value) {
  return fmt::format(
      R"({{"src":"00F1","dst":"{}","leader":"FFFF","type":"put","MID":"{}","key":"{}","value":"{}"}})", to,
      mid, key, value);
}

class replica_group {
 public:
  explicit replica_group(std::size_t size, actors::router_options router = {}) {
    for (std::size_t i = 0; i < size; ++i)
      ids_.push_back(fmt::format("{:04X}", i));
    for (std::size_t i = 0; i < size; ++i)
      members_.push_back(std::make_unique<member>(*this, i, router));
    settle();
  }

  /// Advances time in steps of 1 ms, delivering all messages after each.
  void advance(duration span) {
    using namespace std::chrono_literals;
    for (duration step = 1ms; span > duration::zero(); span -= step) {
      for (auto& node : members_)
        if (node->alive)
          node->system.scheduler().run_until(node->system.scheduler().now() + std::min(step, span));
      settle();
    }
  }

  /// Delivers a client message to its `dst`, and runs until idle.
  void send_request(const std::string& message) {
    in_flight_.push_back(message);
    settle();
  }

  /// Like send_request(), but drops peer messages to that replica meanwhile.
  void send_request_dropping_responses(const std::string& message) {
    const auto target = field_of(message, "dst");
    drop_inbound_to_ = target;
    in_flight_.push_back(message);
    settle();
    drop_inbound_to_.clear();
  }

  /// The client replies since the last call.
  std::vector<std::string> take_replies() { return std::exchange(replies_, {}); }

  /// Drops peer messages from and to the replica, which keeps running.
  void isolate(const std::string& id) { isolated_.insert(id); }
  void heal() { isolated_.clear(); }
  /// Stops the replica's actors abruptly.
  void kill(const std::string& id) {
    auto& node = member_of(id);
    node.alive = false;
    node.self.reset();
    node.system.scheduler().run_jobs();
  }

  /// The leader reported by a majority, counting only running, connected replicas. Empty if there is none.
  std::string leader() const {
    for (const auto& id : ids_) {
      std::size_t count = 0;
      for (const auto& node : members_)
        count += node->alive && !isolated_.contains(node->id) && node->reported_leader == id ? 1 : 0;
      if (2 * count > ids_.size())
        return id;
    }
    return "";
  }
  std::string other_than(const std::string& id) const {
    for (const auto& node : members_)
      if (node->alive && node->id != id && !isolated_.contains(node->id))
        return node->id;
    return "";
  }

  std::size_t peer_message_count = 0;
  std::vector<std::string> stop_reasons;
  std::vector<std::string> hellos;

 private:
  struct member : json::transport {
    member(replica_group& owner, std::size_t index, const actors::router_options& router)
        : group(owner), id(owner.ids_[index]) {
      auto peers = owner.ids_;
      peers.erase(peers.begin() + static_cast<std::ptrdiff_t>(index));
      raft::options raft;
      raft.seed = index + 1;
      actors::host host{[](actors::log_level, const std::string&) {},
                        [&owner](const std::string& reason) { owner.stop_reasons.push_back(reason); }};
      json_adapter.emplace(id, peers, *this);
      self =
          std::make_unique<actors::replica>(system.system(), json_adapter->setup(disk, host, raft, router));
    }
    void send(std::string_view message) override {
      if (alive)
        group.in_flight_.emplace_back(message);
    }
    bool needs_hello() const override { return true; }

    replica_group& group;
    std::string id;
    bool alive = true;
    std::string reported_leader;
    actors::memory_storage disk;
    std::optional<json_setup> json_adapter;
    actors::loop_system system{actors::time_source::virtual_time};
    std::unique_ptr<actors::replica> self;
  };

  member& member_of(const std::string& id) {
    return *members_[static_cast<std::size_t>(std::stoul(id, nullptr, 16))];
  }
  bool is_replica(const std::string& id) const {
    return std::find(ids_.begin(), ids_.end(), id) != ids_.end();
  }

  void settle() {
    for (auto& node : members_)
      if (node->alive)
        node->system.scheduler().run_jobs();
    while (!in_flight_.empty()) {
      const auto message = std::move(in_flight_.front());
      in_flight_.pop_front();
      deliver(message);
    }
  }

  void deliver(const std::string& message) {
    const auto from = field_of(message, "src");
    const auto to = field_of(message, "dst");
    if (is_replica(from))
      member_of(from).reported_leader = field_of(message, "leader");
    if (to == "FFFF")
      return hellos.push_back(message);
    if (!is_replica(to))
      return replies_.push_back(message);
    const bool lost =
        is_replica(from) && (isolated_.contains(from) || isolated_.contains(to) || to == drop_inbound_to_);
    peer_message_count += is_replica(from) ? 1 : 0;
    auto& node = member_of(to);
    if (lost || !node.alive)
      return;
    node.self->receive(message);
    node.system.scheduler().run_jobs();
  }

  std::vector<std::string> ids_;
  std::deque<std::string> in_flight_;
  std::vector<std::string> replies_;
  std::set<std::string> isolated_;
  std::string drop_inbound_to_; ///< peer messages to this replica are dropped
  std::vector<std::unique_ptr<member>> members_;
};

} // namespace troupe::test
