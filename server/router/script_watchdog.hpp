#pragma once
// Times the scripts that the router runs, and keeps the node responsive meanwhile. Also follows the scripts
// that the leader runs.

#include "server/router/monitoring/cluster_monitor.hpp"
#include "server/store/lua/script_host.hpp"

namespace troupe::router {

class script_watchdog final : public store::script_host {
 public:
  script_watchdog(context& node, const cluster_monitor& monitor);

  // ---- a script on this node

  void begin_request() override;
  void end_request() override;
  void set_in_lua(bool is_in_lua) override;
  progress poll(store::lua::arg_span command, std::uint64_t steps) override;
  bool end_script() override;
  void log(store::lua::log_level level, std::string_view message) override;
  std::string info(store::lua::arg_span sections) override;
  std::int64_t last_save_time() override { return monitor_.saves().last_time; }
  std::size_t count_receivers(std::string_view channel, bool is_sharded) override;
  store::script_frontend* frontend() override { return context_.setup.script->frontend; }

  // ---- a script on the leader

  void on_leader_busy(replica_id from, const cluster::leader_busy& busy);
  void on_leader_idle(replica_id from);
  /// Passes SCRIPT KILL or FUNCTION KILL to the leader, outside the log. The leader's peer network actor
  /// responds, because its router may be busy with the script.
  void forward_kill(const resp::kill_request& kill);
  void on_kill_response(const cluster::kill_response& response);
  /// Call about once per second.
  void check_kill_timeouts();

 private:
  /// Publishes the script, and lets the other actors run. A process that is stopping kills it.
  void yield(store::lua::arg_span command);
  progress poll_simulated(store::lua::arg_span command, duration elapsed);
  void notify_followers(const cluster::message& message);

  /// The state of one request.
  struct request {
    instant started_at;
    duration next_yield = actors::script_yield_interval; ///< since the start
    instant next_notice_at{};                            ///< of `leader_busy`
    std::uint64_t steps = 0;
    std::size_t logged_bytes = 0;
    const std::string_view* published = nullptr; ///< the command that `running_script` describes
    bool is_killed = false;
  };

  struct pending_kill {
    resp::kill_request request;
    instant deadline;
  };

  context& context_;
  const cluster_monitor& monitor_;
  request current_;
  std::uint64_t heartbeats_ = 0;
  std::uint64_t last_kill_id_;
  std::map<std::uint64_t, pending_kill> kills_;
};

} // namespace troupe::router
