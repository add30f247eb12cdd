#pragma once

#include "actors/runtime/actor_base.hpp"
#include "actors/runtime/deadline_timers.hpp"
#include "server/actors/server_interfaces.hpp"
#include "server/router/core.hpp"

namespace troupe::actors {

/// The router actor of a server node. It passes each message to `router::core`, and sends the effects.
class server_router : public actor_base<server_router_actor, server_handles> {
 public:
  /// @param run_other_actors  see `server_hooks`
  server_router(caf::actor_config& config, handles_ptr<server_handles> actors,
                troupe::router::node_setup setup, std::function<bool()> run_other_actors, host node_host);
  const char* name() const override { return "router"; }
  behavior_type make_behavior() override;
  void on_exit() override;

  /// See `node::inspect`.
  const troupe::router::core& core() const { return core_; }

 private:
  troupe::router::actor_callbacks make_callbacks(std::function<bool()> run_other_actors);
  template <class... Inputs>
  behavior_type make_handlers(std::variant<Inputs...>*);
  template <class Input>
  void step(Input& input);
  void send_effects(troupe::router::effects& effects);
  void send_replication_effects(replication::effects& effects);

  troupe::router::core core_;
  deadline_timers ticks_;
  deadline_timers next_steps_;
};

} // namespace troupe::actors
