#pragma once
// What the parts of the router share.

#include "protocol/cluster/host_port.hpp"
#include "server/replication/context.hpp"
#include "server/resp/running_script.hpp"
#include "server/router/clients/response_builder.hpp"
#include "server/router/hooks.hpp"
#include "server/router/state_machine.hpp"
#include "server/router/step.hpp"

namespace troupe::router {

/// Constructor arguments of the router; see `actors::server_setup`.
struct node_setup {
  cluster::peer_info self;
  std::string session;
  std::vector<replica_id> initial_members;
  std::string cluster_name = {};
  struct advertised_addresses {
    host_port clients; ///< the host may be empty
    std::uint16_t sentinel_port = 0, http_port = 0, peer_port = 0;
  } advertised = {};
  router::options options = {};
  router::hooks hooks = {};
  std::shared_ptr<actors::running_script> script;
  actors::startup_work startup = {};
  resp::topology topology = resp::topology::standalone;
  bool is_durable = true; ///< the node has a data directory
};

/// The only ways in which the router reaches its actor, other than by the effects that a step returns.
struct actor_callbacks {
  /// Measures slow work, and checks leases.
  replication::context::clock clock;
  /// Called every few milliseconds during a slow script. It sends the effects so far, which include the
  /// notice that this node is busy, and runs the other actors. Returns false to abort the script. May be
  /// null.
  std::function<bool(effects)> yield = nullptr;
  /// Passes the result of a trace to the router that has asked for it. Called on any thread.
  std::function<void(replica_id initiator, cluster::record_response)> send_recording = nullptr;
};

/// Measures how much scripts and trials delay other requests.
struct busy_meter {
  static constexpr duration max_time = std::chrono::milliseconds(10);

  /// Whether further trials and reads must wait for the next step, so that the router can empty its mailbox.
  bool must_yield() const { return time >= max_time; }

  duration time{0}; ///< spent since a timer last fired
  /// When slow work last delayed the requests, here or on the leader. Their timeout starts again then.
  instant last_delay;
};

/// Extends `replication::context` with the setup, the responses and read access to the state machine. The
/// parts that change `state` are given a reference of their own.
struct context : replication::context {
  context(node_setup node, const actors::host& node_host, actor_callbacks actor_functions,
          const state_machine& machine, response_builder& batch, effects& step_effects)
      : replication::context({node.self, node.session, node.cluster_name, machine.supported_version(),
                              node.options.backpressure_window, node.options.request_timeout,
                              node.options.retransmit_timeout},
                             node_host, actor_functions.clock,
                             {machine.cluster(), machine.configuration(), machine.snapshots()}, step_effects),
        setup(std::move(node)), actor(std::move(actor_functions)), state(machine), responses(batch),
        out(step_effects) {
    gate = setup.options.gate;
  }

  /// Stops the node at the end of this step.
  void fail(std::string reason) const {
    if (!out.fatal_error)
      out.fatal_error = std::move(reason);
  }

  const node_setup setup;
  const actor_callbacks actor;
  const state_machine& state;
  /// All replies and events go through it, because their order matters.
  response_builder& responses;
  effects& out;
  busy_meter busy;
};

} // namespace troupe::router
