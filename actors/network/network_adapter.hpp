#pragma once
#include "actors/runtime/actor_base.hpp"

namespace troupe::actors {

/// The network actor: a stateless adapter between the other actors and the transports.
class network_adapter : public actor_base<network_actor> {
 public:
  network_adapter(caf::actor_config& config, actor_handles_ptr handles, transports transports,
                  host host_callbacks)
      : actor_base(config, std::move(handles), std::move(host_callbacks)), transports_(transports) {}
  const char* name() const override { return "network"; }
  behavior_type make_behavior() override;

 private:
  void receive(const datagram& packet);

  transports transports_;
};

} // namespace troupe::actors
