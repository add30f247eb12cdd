#pragma once
// Times the scripts that the router runs, and keeps the node responsive meanwhile.

#include "actors/router/cluster_monitor.hpp"
#include "store/script_host.hpp"

namespace troupe::actors {

class script_watchdog final : public store::script_host {
 public:
  script_watchdog(router_context& context, const cluster_monitor& monitor)
      : context_(context), monitor_(monitor) {
    context_.state.set_script_host(*this);
  }

  void begin_request() override;
  void end_request() override;
  progress poll(store::lua::arg_span command, std::uint64_t steps) override;
  void log(store::lua::log_level level, std::string_view message) override;
  std::string info(store::lua::arg_span sections) override;

 private:
  /// Publishes the script, and lets the other actors run. Returns false if the process is stopping.
  bool yield(store::lua::arg_span command);

  /// The state of one request.
  struct request {
    instant started_at;
    instant next_yield_at;
    std::uint64_t steps = 0;
    std::size_t logged_bytes = 0;
    const std::string_view* published = nullptr; ///< the command that `running_script` describes
    bool is_killed = false;
  };

  router_context& context_;
  const cluster_monitor& monitor_;
  request current_;
};

} // namespace troupe::actors
