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

  void submit(const redis::kill_request& request) {
    if (!context_.has_leader() || context_.is_leader())
      return responses_.add_reply(request.key,
                                  redis::kill_reply(request.kind, cluster::kill_result::not_busy));
    pending_.emplace(++last_id_, pending_kill{request, context_.now() + context_.request_timeout()});
    output.push(
        to_router{context_.soft_state.leader, cluster::kill_script{last_id_, request.kind, request.origin}});
  }

  void on_response(const cluster::kill_response& response) {
    if (const auto found = pending_.extract(response.id))
      responses_.add_reply(found.mapped().request.key,
                           redis::kill_reply(found.mapped().request.kind, response.result));
  }

  /// Call about once per second.
  void check_timeouts() {
    while (!pending_.empty() && pending_.begin()->second.deadline <= context_.now())
      responses_.add_error(pending_.extract(pending_.begin()).mapped().request.key,
                           "TIMEOUT The leader did not respond. Its script may or may not be killed.");
  }

  output_queue<to_router> output;

 private:
  struct pending_kill {
    redis::kill_request request;
    instant deadline;
  };

  const router_context& context_;
  response_builder& responses_;
  std::uint64_t last_id_;
  std::map<std::uint64_t, pending_kill> pending_;
};

} // namespace troupe::actors
