#include "server/actors/router/shards/shard_admin.hpp"

#include "server/cluster/session.hpp"

namespace troupe::actors {

namespace {

// Each is examined after every change of a shard.
constexpr std::size_t max_shard_commands = 1'024;
constexpr std::size_t max_shard_answers = 64;

} // namespace

shard_admin::shard_admin(const router_context& context, const shard_monitor& monitor,
                         shard_proposer& proposer, response_builder& responses)
    : context_{context, monitor, proposer, output}, responses_(responses),
      last_id_(cluster::initial_request_id(context.setup.session)) {}

void shard_admin::submit(resp::shard_request request) {
  if (!context_.monitor.view())
    return responses_.add_error(request.key, "ERR This node does not run with --topology sharded");
  if (commands_.size() >= max_shard_commands)
    return responses_.add_error(request.key, "ERR Too many CLUSTER commands are waiting on this node");
  // SETSLOT NODE follows every move, and only waits.
  const bool needs_barrier = !std::holds_alternative<resp::shard_commands::await_owner>(request.command);
  commands_.push_back(
      {std::move(request), context_.node.now(), needs_barrier ? context_.proposer.catch_up() : nullptr});
}

bool shard_admin::may_answer(const cluster::shard_contact& from, std::uint64_t id) const {
  return answers_.size() < max_shard_answers && std::ranges::none_of(answers_, [&](const auto& pending) {
           return pending.id == id && pending.to.shard == from.shard;
         });
}

void shard_admin::on_message(const cluster::from_shard& received) {
  const auto& [from, message] = received;
  const auto* const state = context_.monitor.state();
  if (state == nullptr) // the sender repeats its request
    return;
  if (const auto* const meet = std::get_if<cluster::meet_request>(&message)) {
    if (may_answer(from, meet->id))
      answers_.push_back({from, meet->id, true, propose_meeting(context_, from, meet->sender)});
  } else if (const auto* const leave = std::get_if<cluster::leave_request>(&message)) {
    if (state->find(from.shard) != nullptr && may_answer(from, leave->id))
      answers_.push_back(
          {from, leave->id, false, context_.proposer.propose(cluster::leave_cluster{leave->generation})});
  } else {
    for (auto& pending : commands_)
      if (pending.task)
        pending.task->on_message(received);
  }
}

void shard_admin::on_unreachable(const cluster::shard_unreachable& failure) {
  for (auto& pending : commands_)
    if (pending.task)
      pending.task->on_unreachable(failure);
}

void shard_admin::advance() {
  for (auto next = commands_.begin(); next != commands_.end();) {
    auto reply = advance(*next);
    if (reply)
      responses_.add_reply(next->request.key, std::move(*reply));
    next = reply ? commands_.erase(next) : std::next(next);
  }
  for (auto next = answers_.begin(); next != answers_.end();) {
    const bool has_ended = next->reply->has_value();
    if (has_ended)
      answer(*next);
    next = has_ended ? answers_.erase(next) : std::next(next);
  }
}

std::optional<cluster::typed_reply> shard_admin::advance(pending_command& pending) {
  const auto& barrier = pending.barrier;
  if (barrier && *barrier && (*barrier)->has_failed())
    return *barrier;
  if (context_.monitor.state() == nullptr || (barrier && !*barrier)) {
    // The barrier has a timeout of its own, but not while this node is still applying old entries.
    if (context_.node.now() < pending.arrived_at + context_.node.request_timeout() + std::chrono::seconds(1))
      return std::nullopt;
    return cluster::typed_reply::error(
        "CLUSTERDOWN This node has not caught up with a running shard. This command has had no effect.");
  }
  if (!pending.task)
    pending.task = make_shard_task(context_, pending.request, ++last_id_);
  return pending.task->advance();
}

void shard_admin::answer(const pending_answer& pending) {
  const auto& reply = **pending.reply;
  if (pending.is_meeting && context_.monitor.state() != nullptr)
    output.push(cluster::to_shard{
        pending.to, cluster::meet_response{pending.id, context_.monitor.own_status(),
                                           reply.has_failed() ? error_text(reply) : std::string()}});
  else if (!pending.is_meeting && reply.has_failed())
    output.push(cluster::to_shard{pending.to, cluster::leave_refused{pending.id, error_text(reply)}});
}

} // namespace troupe::actors
