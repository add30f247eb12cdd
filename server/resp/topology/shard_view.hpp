#pragma once
// All shards as one node knows them, and the CLUSTER commands that change them.

#include "server/cluster/request.hpp"
#include "server/cluster/shards/shard_messages.hpp"

namespace troupe::redis {

/// Immutable once the router has sent it.
struct shard_view {
  struct shard {
    std::string name;
    /// From the latest status, or else from the directory, without a leader and offline.
    std::vector<cluster::node_condition> nodes{};
    /// Null for this node's own shard while it has no name, and for another that has not reported yet.
    std::shared_ptr<const cluster::shard_status> status{};
    bool is_reachable = false; ///< its leader has reported recently; for the own shard, it has a leader
  };
  cluster::shard_state_ptr state; ///< this node's applied state; null until `enable_slots`
  std::vector<shard> shards{};    ///< this node's own shard, and then those of the directory

  /// Returns null if there is no such shard.
  const shard* find(std::string_view name) const {
    for (const auto& next : shards)
      if (next.name == name)
        return &next;
    return nullptr;
  }
};
using shard_view_ptr = std::shared_ptr<const shard_view>;

namespace shard_commands {

struct add_slots {
  static constexpr std::string_view type_name = "add_slots";
  static constexpr std::uint8_t code = 1;
  std::vector<cluster::slot_range> ranges;
  static constexpr auto fields() { return std::tuple{field{"ranges", &add_slots::ranges}}; }
};

struct meet {
  static constexpr std::string_view type_name = "meet";
  static constexpr std::uint8_t code = 2;
  std::string peer_address; ///< HOST:PORT
  static constexpr auto fields() { return std::tuple{field{"peer_address", &meet::peer_address}}; }
};

struct forget {
  static constexpr std::string_view type_name = "forget";
  static constexpr std::uint8_t code = 3;
  std::string shard;
  bool is_forced = false;
  static constexpr auto fields() {
    return std::tuple{field{"shard", &forget::shard}, field{"is_forced", &forget::is_forced}};
  }
};

/// SETSLOT MIGRATING. The reply follows when the move has ended.
struct move_slot {
  static constexpr std::string_view type_name = "move_slot";
  static constexpr std::uint8_t code = 4;
  cluster::hash_slot slot = 0;
  std::string target; ///< a shard
  static constexpr auto fields() {
    return std::tuple{field{"slot", &move_slot::slot}, field{"target", &move_slot::target}};
  }
};

/// SETSLOT NODE. Replies OK once this node's table names that owner, or an error if it does not soon.
struct await_owner {
  static constexpr std::string_view type_name = "await_owner";
  static constexpr std::uint8_t code = 5;
  cluster::hash_slot slot = 0;
  std::string owner; ///< a shard
  static constexpr auto fields() {
    return std::tuple{field{"slot", &await_owner::slot}, field{"owner", &await_owner::owner}};
  }
};

} // namespace shard_commands

/// The response is a `store_reply`, always and once. The front end has authorized the command.
struct shard_request {
  static constexpr std::string_view type_name = "shard_request";
  static constexpr std::uint8_t code = 50;
  cluster::request_key key;
  std::variant<shard_commands::add_slots, shard_commands::meet, shard_commands::forget,
               shard_commands::move_slot, shard_commands::await_owner>
      command;
  static constexpr auto fields() {
    return std::tuple{field{"key", &shard_request::key}, field{"command", &shard_request::command}};
  }
};

/// The view as of this position among the responses. It precedes every reply that its `state` has produced.
struct shards_changed {
  static constexpr std::string_view type_name = "shards_changed";
  static constexpr std::uint8_t code = 50;
  shard_view_ptr view;
  static constexpr auto fields() { return std::tuple{}; }
};

} // namespace troupe::redis
