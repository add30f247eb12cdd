#include "server/router/shards/shard_admin.hpp"

#include "server/cluster/session.hpp"

namespace troupe::router {

namespace {

/// The most CLUSTER commands that may wait. Each is examined after every change of a shard.
constexpr std::size_t max_shard_commands = 1'024;
constexpr std::size_t max_shard_answers = 64;

} // namespace

shard_admin::shard_admin(const context& node, const shard_monitor& monitor, shard_proposer& proposer)
    : context_(node), monitor_(monitor), proposer_(proposer),
      last_id_(cluster::initial_request_id(node.setup.session)) {}

// ---- the commands of this node's clients

void shard_admin::submit(resp::shard_request request) {
  if (!monitor_.view())
    return context_.responses.add_error(request.key, "ERR This node does not run with --topology sharded");
  if (commands_.size() >= max_shard_commands)
    return context_.responses.add_error(request.key,
                                        "ERR Too many CLUSTER commands are waiting on this node");
  auto& added = commands_[++last_id_] = {std::move(request), context_.now()};
  // SETSLOT NODE skips the read barrier, because it follows every move, and only waits.
  if (std::holds_alternative<resp::shard_commands::await_owner>(added.request.command))
    added.barrier = cluster::typed_reply::ok();
  else
    proposer_.catch_up([this, id = last_id_](cluster::typed_reply reply) {
      if (const auto found = commands_.find(id); found != commands_.end())
        found->second.barrier = std::move(reply);
    });
}

void shard_admin::advance() {
  for (auto next = commands_.begin(); next != commands_.end();) {
    auto reply = advance(next->first, next->second);
    if (reply)
      context_.responses.add_reply(next->second.request.key, std::move(*reply));
    next = reply ? commands_.erase(next) : std::next(next);
  }
}

std::optional<cluster::typed_reply> shard_admin::advance(std::uint64_t id, pending_command& pending) {
  if (pending.barrier && pending.barrier->has_failed())
    return pending.barrier;
  if (monitor_.state() == nullptr || !pending.barrier) {
    // Time the command out here. The barrier has a timeout of its own, but not while this node is still
    // applying old entries.
    if (context_.now() < pending.arrived_at + context_.request_timeout() + std::chrono::seconds(1))
      return std::nullopt;
    return cluster::typed_reply::error(
        "CLUSTERDOWN This node has not caught up with a running shard. This command has had no effect.");
  }
  // Stop FORGET FORCE if its client has left. It waits for long and cannot be undone, so an operator must be
  // able to interrupt it.
  const auto* const forget = std::get_if<resp::shard_commands::forget>(&pending.request.command);
  if (const auto& has_left = context_.setup.hooks.has_client_left;
      forget != nullptr && forget->is_forced && has_left && has_left(pending.request.key.client))
    return cluster::typed_reply::error(
        "ERR The client has closed its connection, so FORGET FORCE has stopped waiting");
  if (!pending.task) {
    const auto to_task = [this, id](cluster::typed_reply reply) {
      if (const auto found = commands_.find(id); found != commands_.end())
        found->second.task->on_reply(std::move(reply));
    };
    pending.task = make_shard_task({context_, monitor_, proposer_, to_task}, pending.request, id);
  }
  return pending.task->advance();
}

void shard_admin::on_unreachable(const cluster::shard_unreachable& failure) {
  for (auto& [id, pending] : commands_)
    if (pending.task)
      pending.task->on_unreachable(failure);
}

// ---- the messages of other shards

void shard_admin::on_message(const cluster::from_shard& received) {
  if (const auto* const meet = std::get_if<cluster::meet_request>(&received.message))
    return on_request(received.from, *meet);
  if (const auto* const leave = std::get_if<cluster::leave_request>(&received.message))
    return on_request(received.from, *leave);
  for (auto& [id, pending] : commands_)
    if (pending.task)
      pending.task->on_message(received);
}

bool shard_admin::begin_answer(const cluster::shard_contact& from, std::uint64_t id) {
  return answering_.size() < max_shard_answers && answering_.emplace(from.shard, id).second;
}

void shard_admin::on_request(const cluster::shard_contact& from, const cluster::meet_request& request) {
  if (cluster::is_outdated_peer(request.sender.version.value))
    return context_.out.to_shards.push_back(
        {from, cluster::meet_response{request.id,
                                      {monitor_.own_status()},
                                      cluster::outdated_peer_error("ERR A node of this shard")}});
  if (!begin_answer(from, request.id))
    return;
  propose_meeting(
      monitor_, proposer_, from, request.sender, [this, from, id = request.id](const auto& reply) {
        answering_.erase({from.shard, id});
        if (monitor_.state() != nullptr)
          context_.out.to_shards.push_back(
              {from, cluster::meet_response{
                         id, {monitor_.own_status()}, reply.has_failed() ? error_text(reply) : ""}});
      });
}

void shard_admin::on_request(const cluster::shard_contact& from, const cluster::leave_request& request) {
  if (monitor_.state()->find(from.shard) == nullptr || !begin_answer(from, request.id))
    return;
  proposer_.propose(
      cluster::leave_cluster{request.generation}, [this, from, id = request.id](const auto& reply) {
        answering_.erase({from.shard, id});
        if (reply.has_failed())
          context_.out.to_shards.push_back({from, cluster::leave_refused{id, error_text(reply)}});
      });
}

} // namespace troupe::router
