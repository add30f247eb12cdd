#pragma once
// What every component of a server's router may read: the node's setup, its role and its applied state.

#include "actors/runtime/host.hpp"
#include "protocol/host_port.hpp"
#include "server/actors/router/output_queue.hpp"
#include "server/actors/router/server_router_options.hpp"
#include "server/actors/router/server_state_machine.hpp"
#include "server/actors/server_hooks.hpp"
#include "server/actors/server_messages.hpp"
#include "server/resp/running_script.hpp"

#include <functional>

namespace troupe::actors {

/// Constructor arguments of a server's router; see `server_setup`.
struct router_setup {
  cluster::peer_info self;
  std::string session;
  std::vector<replica_id> initial_members;
  std::string cluster_name;
  struct advertised_addresses {
    host_port clients; ///< the host may be empty
    std::uint16_t sentinel_port = 0, http_port = 0, peer_port = 0;
  } advertised;
  server_router_options options;
  server_hooks hooks;
  std::shared_ptr<running_script> script;
  startup_work startup = {};
  resp::topology topology = resp::topology::standalone;
};

/// A message for the router of any node. The leader is its own peer, so its clients take the same path.
using to_router = to_peers::envelope;

/// Only the actor changes it. The components that change `state` are given a reference of their own.
struct router_context {
  router_context(router_setup router_setup, const actors::host& node_host, std::function<instant()> clock)
      : setup(std::move(router_setup)), host(node_host), now(std::move(clock)),
        state(setup.initial_members, setup.options.snapshots, setup.options.max_command_version) {
    state.set_gauges(setup.options.gauges, setup.options.min_view_allowance);
  }

  replica_id self() const { return setup.self.id; }
  bool has_leader() const { return soft_state.leader != no_replica; }
  bool is_leader() const { return soft_state.leader == self(); }
  /// Whether this node has applied the entry that opens its session, and so all that preceded its start.
  bool has_session() const { return state.cluster().find_by_session(setup.session) != nullptr; }
  /// Whether this node refuses writes, because the cluster has a single voter and is waiting for the listed
  /// members (see `forming_gate`). False until the node has a session, because it may be replaying old
  /// entries.
  bool is_forming() const;
  /// How long a command waits while nothing commits, including the extension for high latency.
  duration request_timeout() const { return setup.options.request_timeout + timeout_extension; }
  /// The members in the applied state.
  std::vector<cluster::peer_info> members() const;
  /// All nodes that need a connection, including this one. A removed node stays connected until it has left
  /// the Raft configuration.
  std::vector<cluster::peer_info> contacts() const;

  const router_setup setup;
  const actors::host& host;
  const std::function<instant()> now;
  server_state_machine state;
  raft::soft_state soft_state;
  cluster::forming_gate gate = setup.options.gate;
  duration timeout_extension{0};
};

inline bool router_context::is_forming() const {
  return gate.is_closed(self(), state.configuration(), state.cluster()) && has_session();
}

inline std::vector<cluster::peer_info> router_context::members() const {
  std::vector<cluster::peer_info> nodes;
  for (const auto& member : state.cluster().members())
    nodes.push_back({member.id, member.name, member.address});
  return nodes;
}

inline std::vector<cluster::peer_info> router_context::contacts() const {
  auto nodes = members();
  for (const auto* ids : {&state.configuration().voters, &state.configuration().learners})
    for (const auto id : *ids)
      if (state.cluster().find(id) == nullptr)
        nodes.push_back({id, {}, {}});
  return nodes;
}

} // namespace troupe::actors
