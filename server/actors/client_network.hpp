#pragma once

#include "actors/runtime/actor_base.hpp"
#include "actors/runtime/deadline_timers.hpp"
#include "server/actors/server_hooks.hpp"
#include "server/actors/server_interfaces.hpp"
#include "server/resp/frontend.hpp"

namespace troupe::actors {

/// A server's network actor for clients. It owns all connections, runs the commands that concern only a
/// connection or this node, and sends the others to the router.
class client_network : public actor_base<client_network_actor, server_handles> {
 public:
  client_network(caf::actor_config& config, handles_ptr<server_handles> actors, resp::client_sockets* sockets,
                 const resp::settings& settings, std::string session, std::shared_ptr<running_script> script,
                 store::memory_budget* budget, server_hooks hooks, host node_host);
  const char* name() const override { return "network"; }
  behavior_type make_behavior() override;

 private:
  void begin_event();
  void end_event();
  void send_requests(resp::request_batch batch);
  void send_to_peers();
  void send_stats();

  std::string session_;
  server_hooks hooks_;
  resp::frontend frontend_;
  deadline_timers timers_;
  instant next_stats_at_;
  store::user_table_ptr reported_users_;  ///< to `on_users_changed`
  histogram reported_latency_;            ///< as of the previous `client_stats`
  std::optional<instant> drain_deadline_; ///< set while draining; a client may never read its replies
};

} // namespace troupe::actors
