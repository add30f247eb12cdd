#pragma once

#include "actors/rollback_witness.hpp"
#include "actors/runtime/actor_base.hpp"
#include "server/actors/server_hooks.hpp"
#include "server/actors/server_interfaces.hpp"
#include "server/resp/running_script.hpp"

namespace troupe::actors {

/// A server's network actor for peers. All traffic between nodes passes through it, in both directions.
class peer_network : public actor_base<peer_network_actor, server_handles> {
 public:
  /// @param witness  null for a node without a directory, which has no peers
  /// @param window_bytes  of a node's writes in flight
  peer_network(caf::actor_config& config, handles_ptr<server_handles> actors, cluster::cluster_link* link,
               rollback_witness* witness, std::shared_ptr<running_script> script, std::size_t window_bytes,
               const server_hooks& hooks, host node_host)
      : actor_base(config, actor_kind::peer_network, std::move(actors), std::move(node_host)), link_(*link),
        witness_(witness), script_(std::move(script)), max_queued_forward_bytes_(8 * window_bytes),
        on_data_loss_(hooks.on_data_loss) {}
  const char* name() const override { return "peer_network"; }
  behavior_type make_behavior() override;

 private:
  void on_event(raft::received& message);
  void on_event(cluster::from_peer& message);
  void on_event(cluster::position_received& position);
  void on_event(cluster::id_superseded& notice);
  void on_event(cluster::peer_disconnected& event);
  void on_event(raft::link_progress& event);
  void on_event(cluster::from_shard& message);
  /// The remaining events concern monitoring and membership.
  template <class Event>
  void on_event(Event& event) {
    send(actors_->router, std::move(event));
  }
  bool is_refused(replica_id peer) const { return witness_ != nullptr && witness_->is_refused(peer); }
  std::string name_of(replica_id peer) const;
  bool is_router_stalled();
  void stop_voting(replica_id member, const std::string& evidence);

  cluster::cluster_link& link_;
  rollback_witness* witness_;
  std::shared_ptr<running_script> script_;
  std::size_t max_queued_forward_bytes_;
  decltype(server_hooks::on_data_loss) on_data_loss_;
  std::vector<cluster::peer_info> members_;
  bool has_lost_data_ = false;
};

} // namespace troupe::actors
