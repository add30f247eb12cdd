#include "server/actors/router/kill_forwarder.hpp"

namespace troupe::actors {

void kill_forwarder::submit(const resp::kill_request& request) {
  if (!context_.has_leader() || context_.is_leader())
    return responses_.add_reply(request.key, resp::kill_reply(request.kind, cluster::kill_result::not_busy));
  pending_.emplace(++last_id_, pending_kill{request, context_.now() + context_.request_timeout()});
  output.push(
      to_router{context_.soft_state.leader, cluster::kill_script{last_id_, request.kind, request.origin}});
}

void kill_forwarder::on_response(const cluster::kill_response& response) {
  if (const auto found = pending_.extract(response.id))
    responses_.add_reply(found.mapped().request.key,
                         resp::kill_reply(found.mapped().request.kind, response.result));
}

void kill_forwarder::check_timeouts() {
  while (!pending_.empty() && pending_.begin()->second.deadline <= context_.now())
    responses_.add_error(pending_.extract(pending_.begin()).mapped().request.key,
                         "TIMEOUT The leader did not respond. Its script may or may not be killed.");
}

} // namespace troupe::actors
