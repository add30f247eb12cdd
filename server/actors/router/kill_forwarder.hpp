#pragma once
// Passes SCRIPT KILL and FUNCTION KILL to the leader, outside the log. The leader's peer network actor
// responds, because its router may be busy with the script.

#include "server/actors/router/response_builder.hpp"
#include "server/actors/router/router_context.hpp"
#include "server/cluster/session.hpp"
#include "server/resp/commands/script_commands.hpp"

#include <map>

namespace troupe::actors {

class kill_forwarder {
 public:
  kill_forwarder(const router_context& context, response_builder& responses)
      : context_(context), responses_(responses),
        last_id_(cluster::initial_request_id(context.setup.session)) {}

  void submit(const resp::kill_request& request);

  void on_response(const cluster::kill_response& response);

  /// Call about once per second.
  void check_timeouts();

  output_queue<to_router> output;

 private:
  struct pending_kill {
    resp::kill_request request;
    instant deadline;
  };

  const router_context& context_;
  response_builder& responses_;
  std::uint64_t last_id_;
  std::map<std::uint64_t, pending_kill> pending_;
};

} // namespace troupe::actors
