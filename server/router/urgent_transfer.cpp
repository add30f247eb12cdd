#include "server/router/urgent_transfer.hpp"

#include "server/store/execution/authorization.hpp"

namespace troupe::router {

void urgent_transfer::check() {
  constexpr duration max_wait = std::chrono::milliseconds(500);
  if (!watched_ || context_.now() < watched_->arrived_at + max_wait)
    return;
  const auto [key, request, arrived_at] = *std::exchange(watched_, std::nullopt);
  const auto* const pending = writes_.outbox().last_write_of(replication::requesters::client{key});
  const auto* const from =
      pending != nullptr ? std::get_if<replication::requesters::client>(&pending->request.from) : nullptr;
  if (from == nullptr || from->key != key)
    return;
  if (context_.is_leader())
    execute(request);
  else
    writes_.send_without_session(request);
}

bool urgent_transfer::intercept(const cluster::forward_request& message) const {
  const auto header = message.writes.size() == 1 ? cluster::decode_header(message.writes[0]) : std::nullopt;
  if (!header || header->id.sequence != 0)
    return false;
  const auto write = cluster::decode_payload(message.writes[0]);
  const auto* const request = write ? std::get_if<cluster::request_transfer>(&write->operation) : nullptr;
  if (request != nullptr)
    execute(*request);
  return request != nullptr;
}

void urgent_transfer::execute(const cluster::request_transfer& request) const {
  // A node that is behind may not know that the user's permission has been revoked.
  if (!context_.is_leader() || !context_.is_up_to_date() ||
      context_.state.applied_term() != context_.soft_state.term ||
      !store::is_permitted(*context_.state.keyspace().state().users, request.origin))
    return;
  if (const auto* const target = context_.state.cluster().find(request.name);
      target != nullptr && target->id != context_.self())
    context_.out.transfer = {target->id};
}

} // namespace troupe::router
