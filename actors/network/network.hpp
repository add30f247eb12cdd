#pragma once
#include "actors/runtime/room.hpp"

namespace troupe::actors {

/// The network actor: a stateless adapter between the other actors and the transports.
class network : public room<network_actor> {
 public:
  network(caf::actor_config& c, rooms_ptr r, outside o, host h)
      : room(c, std::move(r), std::move(h)), outside_(o) {}
  const char* name() const override { return "network"; }
  behavior_type make_behavior() override;

 private:
  void receive(const datagram& d);

  outside outside_;
};

} // namespace troupe::actors
