#pragma once
#include "actors/node/interfaces.hpp"
#include "actors/node/network/peer_connections.hpp"
#include "actors/rollback_witness.hpp"
#include "actors/runtime/actor_base.hpp"

#include <set>

namespace troupe::actors {

/// The network actor of a node. It translates between the frames on the connections and typed messages.
class node_network : public actor_base<node_network_actor, node_handles> {
 public:
  using send_observer = std::function<void(replica_id to, const peer_message&)>;

  /// @param peers  must outlive the actor, as must `witness`
  /// @param on_sending  sees each message of Raft
  node_network(caf::actor_config& config, handles_ptr<node_handles> handles, peer_connections& peers,
               rollback_witness& witness, send_observer on_sending, host services)
      : actor_base(config, actor_kind::network, std::move(handles), std::move(services)), peers_(peers),
        witness_(witness), on_sending_(std::move(on_sending)) {}
  const char* name() const override { return "network"; }
  behavior_type make_behavior() override;

 private:
  void on_events(peer_events& events);
  void on_position(const cluster::position_received& position);
  bool ignores(replica_id peer) const { return is_refused_ || witness_.is_refused(peer); }
  void on_messages(from_node& received);
  void send_messages(to_node& batch);
  void announce(peer_connected connection);

  peer_connections& peers_;
  rollback_witness& witness_;
  bool is_refused_ = false; ///< this node, which is about to stop
  send_observer on_sending_;
  std::set<replica_id> congested_; ///< the peers for which a full queue has dropped a message
};

} // namespace troupe::actors
