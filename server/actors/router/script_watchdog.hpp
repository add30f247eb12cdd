#pragma once
// Times the scripts that the router runs, and keeps the node responsive meanwhile.

#include "server/actors/router/busy_meter.hpp"
#include "server/actors/router/cluster_monitor.hpp"
#include "server/store/scripts/script_host.hpp"

namespace troupe::actors {

class script_watchdog final : public store::script_host {
 public:
  /// @param flush  sends `output`, in the middle of a script
  script_watchdog(const router_context& context, const cluster_monitor& monitor, busy_meter& busy,
                  std::function<void()> flush)
      : context_(context), monitor_(monitor), busy_(busy), flush_(std::move(flush)) {}

  void begin_request() override;
  void end_request() override;
  void set_in_lua(bool is_in_lua) override;
  progress poll(store::lua::arg_span command, std::uint64_t steps) override;
  void log(store::lua::log_level level, std::string_view message) override;
  std::string info(store::lua::arg_span sections) override;

  output_queue<to_router> output;

 private:
  /// Publishes the script, and lets the other actors run. A process that is stopping kills it.
  void yield(store::lua::arg_span command);
  progress poll_simulated(store::lua::arg_span command, duration elapsed);
  void notify_followers(const cluster::message& message);

  /// The state of one request.
  struct request {
    instant started_at;
    duration next_yield = script_yield_interval; ///< since the start
    instant next_notice_at{};                    ///< of `leader_busy`
    std::uint64_t steps = 0;
    std::size_t logged_bytes = 0;
    const std::string_view* published = nullptr; ///< the command that `running_script` describes
    bool is_killed = false;
  };

  const router_context& context_;
  const cluster_monitor& monitor_;
  busy_meter& busy_;
  std::function<void()> flush_;
  request current_;
  std::uint64_t heartbeats_ = 0;
};

} // namespace troupe::actors
