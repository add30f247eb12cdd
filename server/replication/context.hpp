#pragma once

#include "actors/runtime/host.hpp"
#include "actors/state/replicated_state.hpp"
#include "protocol/invariant.hpp"
#include "server/cluster/forming_gate.hpp"
#include "server/replication/effects.hpp"
#include "server/replication/outbox.hpp"

#include <functional>

namespace troupe::replication {

/// `router::options` describes the window and the timeouts.
struct node_options {
  cluster::peer_info self;
  std::string session; ///< unique to this incarnation of the node
  std::string cluster_name;
  std::uint32_t supported_version = 0; ///< the highest cluster version
  outbox::window backpressure_window{};
  duration request_timeout{0};
  duration retransmit_timeout{0};
};

/// The parts of the state machine that do not depend on its commands. They change as entries are applied.
struct applied_state {
  const cluster::cluster_state& cluster;
  const raft::configuration& configuration;
  const actors::replicated_state& progress;
};

/// What every part of a router knows about its node, and where it puts the effects of the current step.
class context {
 public:
  using clock = std::function<instant()>;

  /// The references must outlive this object.
  context(node_options options, const actors::host& node_host, clock node_clock, applied_state state,
          effects& step_effects)
      : config(std::move(options)), host(node_host), read_clock(std::move(node_clock)), applied(state),
        out(step_effects), now_(read_clock()) {}

  /// The time at which the step began, or at which its last slow part ended.
  instant now() const { return now_; }
  void set_time(instant now) { now_ = now; }
  /// Call after work that may have been slow. Returns the new `now()`.
  instant update_time() { return now_ = read_clock(); }
  /// Reads a clock that keeps running while the machine is suspended.
  instant boot_time() const { return host.boot_clock ? host.boot_clock() : read_clock(); }
  /// How long a command waits while nothing commits, including the extension for high latency.
  duration request_timeout() const { return config.request_timeout + timeout_extension; }

  replica_id self() const { return config.self.id; }
  bool has_leader() const { return soft_state.leader != no_replica; }
  bool is_leader() const { return soft_state.leader == self(); }
  /// Whether everything that Raft has sent is applied.
  bool is_up_to_date() const { return applied.progress.applied() == commit && !applied.progress.loading(); }
  /// Whether this node has applied the entry that opens its session, and so all that preceded its start.
  bool has_session() const { return applied.cluster.find_by_session(config.session) != nullptr; }
  /// Whether this node refuses writes, because the cluster has a single voter and is waiting for the listed
  /// members (see `forming_gate`). False until the node has a session, because it may be replaying old
  /// entries.
  bool is_forming() const {
    return gate.is_closed(self(), applied.configuration, applied.cluster) && has_session();
  }

  /// The members in the applied state.
  std::vector<cluster::peer_info> members() const {
    std::vector<cluster::peer_info> nodes;
    for (const auto& member : applied.cluster.members())
      nodes.push_back({member.id, member.name, member.address});
    return nodes;
  }
  /// All nodes that need a connection, including this one. A removed node stays connected until it has left
  /// the Raft configuration.
  std::vector<cluster::peer_info> contacts() const {
    auto nodes = members();
    for (const auto* ids : {&applied.configuration.voters, &applied.configuration.learners})
      for (const auto id : *ids)
        if (applied.cluster.find(id) == nullptr)
          nodes.push_back({id, {}, {}});
    return nodes;
  }

  /// Sends a message to another node. Within this node, one function calls the next.
  void send(replica_id to, cluster::message message) const {
    out.to_peers.push_back({to, std::move(message)});
  }

  const node_options config;
  const actors::host& host;
  const clock read_clock; ///< this node's monotonic clock
  const applied_state applied;
  effects& out;

  raft::soft_state soft_state;
  log_index commit; ///< the last index that Raft has sent, as an entry or in a snapshot
  /// True from the start until `has_session`, or until this node learns of its removal. Meanwhile the node
  /// may be applying what has crashed it, so it does nothing else that needs memory
  /// (server/docs/design/exhaustion.md).
  bool is_catching_up = true;
  cluster::forming_gate gate;
  duration timeout_extension{0};

 private:
  instant now_;
};

} // namespace troupe::replication
