#pragma once
#include "actors/interfaces.hpp"
#include "actors/runtime/actor_base.hpp"
#include "actors/runtime/deadline_timers.hpp"
#include "protocol/ports.hpp"

#include <set>

namespace troupe::actors {

/// What the network actor of a `troupe::node` sends to. It is called on that actor's thread.
class node_port : public peer_link {
 public:
  /// Sends to another node. Never blocks. May drop the message, since the forwarder sends it again.
  virtual void send_to_node(replica_id to, node_message message) = 0;
  /// Called once for each submission, unless the replica stops first.
  virtual void on_reply(request_ticket ticket, reply result) = 0;
  /// While this is false, no further request is sent to the leader.
  virtual bool may_send_requests() = 0;
  /// The leader has changed, or the session has been opened.
  virtual void on_forwarder_changed(replica_id leader, bool is_session_open) = 0;
  /// The router is not stuck in the state machine.
  virtual void on_router_progress() = 0;
  virtual void on_members(node_members applied) = 0;
  virtual void on_state_hash(replica_id from, const state_hash& hash) = 0;
  virtual void on_entries_lost(replica_id from) = 0;
  /// The members with which this node has working connections, and itself.
  virtual std::vector<replica_id> reachable_members() = 0;
};

/// The transports on which a replica sends. They must outlive the replica.
struct transports {
  transports(peer_link& peer_side, client_port& client_side) : peers(&peer_side), clients(&client_side) {}
  /// For a single transport that carries both peer and client messages as bytes.
  transports(datagram_transport& transport)
      : peers(&transport), clients(&transport), datagrams(&transport) {
  } // NOLINT(google-explicit-constructor)
  /// For a node, whose forwarder uses this session.
  transports(node_port& port, session_id own_session) : peers(&port), node(&port), session(own_session) {}

  peer_link* peers;
  client_port* clients = nullptr;          ///< null for a node
  datagram_transport* datagrams = nullptr; ///< null if messages arrive already parsed
  node_port* node = nullptr;
  session_id session = {};
};

/// A replica's network actor: an adapter between the other actors and the transports.
class network_adapter : public actor_base<network_actor, replica_handles> {
 public:
  network_adapter(caf::actor_config& config, handles_ptr<replica_handles> handles, transports transports,
                  host host_callbacks)
      : actor_base(config, actor_kind::network, std::move(handles), std::move(host_callbacks)),
        transports_(transports) {
    if (transports.node)
      forwarder_.emplace(host_.self, transports.session);
  }
  const char* name() const override { return "network"; }
  behavior_type make_behavior() override;

 private:
  void receive(const datagram& packet);
  void warn_of(const follower_lost_entries& loss);
  void on_role_changed(const raft::soft_state& state);

  // ---- only in a node
  void on_peer_event(peer_events::event& event);
  void on_node_messages(from_node& received);
  void pass_to_router(std::vector<node_request> requests);
  void on_answer(replica_id from, node_message message);
  void reply_to_node(client_reply& answer);
  void deliver(replica_id to, node_message message);
  void poll_forwarder();

  transports transports_;
  std::optional<forwarder> forwarder_;
  deadline_timers timers_;
  bool was_session_open_ = false;
  std::set<replica_id> warned_of_; ///< the followers that have lost entries in this term
};

} // namespace troupe::actors
