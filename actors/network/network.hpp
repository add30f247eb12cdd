#pragma once
#include "actors/runtime/room.hpp"

namespace troupe::actors {

/// Passes messages between the replica and its sockets. It has no state.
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
