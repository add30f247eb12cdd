#pragma once
#include "actors/interfaces.hpp"
#include "actors/runtime/actor_base.hpp"
#include "protocol/ports.hpp"

#include <set>

namespace troupe::actors {

/// The network actor of a replica: translates between the transport's datagrams and typed messages.
class network_adapter : public actor_base<network_actor, replica_handles> {
 public:
  /// @param transport  must outlive the actor
  network_adapter(caf::actor_config& config, handles_ptr<replica_handles> handles,
                  replica_transport& transport, host host_callbacks)
      : actor_base(config, actor_kind::network, std::move(handles), std::move(host_callbacks)),
        transport_(transport) {}
  const char* name() const override { return "network"; }
  behavior_type make_behavior() override;

 private:
  void receive(const datagram& packet);
  void reply(client_reply message);
  void warn_of(const follower_lost_entries& loss);

  replica_transport& transport_;
  std::set<replica_id> warned_of_; ///< the followers that have lost entries in this term
};

} // namespace troupe::actors
