#pragma once
#include "actors/runtime/actor_base.hpp"
#include "protocol/ports.hpp"

#include <set>

namespace troupe::actors {

/// The transports on which a replica sends. They must outlive the replica.
struct transports {
  transports(peer_link& peer_side, client_port& client_side) : peers(&peer_side), clients(&client_side) {}
  /// For a single transport that carries both peer and client messages as bytes.
  transports(datagram_transport& transport)
      : peers(&transport), clients(&transport), datagrams(&transport) {
  } // NOLINT(google-explicit-constructor)

  peer_link* peers;
  client_port* clients;
  datagram_transport* datagrams = nullptr; ///< null if messages arrive already parsed
};

/// The course replica's network actor: an adapter between the other actors and the transports.
class network_adapter : public actor_base<network_actor, replica_handles> {
 public:
  network_adapter(caf::actor_config& config, handles_ptr<replica_handles> handles, transports transports,
                  host host_callbacks)
      : actor_base(config, actor_kind::network, std::move(handles), std::move(host_callbacks)),
        transports_(transports) {}
  const char* name() const override { return "network"; }
  behavior_type make_behavior() override;

 private:
  void receive(const datagram& packet);
  void warn_of(const follower_lost_entries& loss);

  transports transports_;
  std::set<replica_id> warned_of_; ///< the followers that have lost entries in this term
};

} // namespace troupe::actors
