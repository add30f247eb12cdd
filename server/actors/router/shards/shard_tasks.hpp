#pragma once
// The steps of each CLUSTER command that changes shards. Any node can run them.

#include "server/actors/router/shards/shard_monitor.hpp"
#include "server/actors/router/shards/shard_proposer.hpp"

namespace troupe::actors {

/// What a task may use. All of it outlives the task.
struct shard_task_context {
  const router_context& node;
  const shard_monitor& monitor;
  shard_proposer& proposer;
  output_queue<cluster::to_shard>& output;
};

/// One command, from when its node has caught up until its reply.
class shard_task {
 public:
  virtual ~shard_task() = default;
  /// Call after every change and tick. Returns the reply, which it does in bounded time unless a move is
  /// making progress. Precondition: the monitor has a state.
  virtual std::optional<cluster::typed_reply> advance() = 0;
  virtual void on_message(const cluster::from_shard&) {}
  virtual void on_unreachable(const cluster::shard_unreachable&) {}
};

/// @param id  identifies the task's requests to other shards
std::unique_ptr<shard_task> make_shard_task(const shard_task_context& context,
                                            const resp::shard_request& request, std::uint64_t id);

/// Proposes `add_shard` for the sender of a `meet_request` or `meet_response`.
/// Precondition: the monitor has a state.
future_reply propose_meeting(const shard_task_context& context, const cluster::shard_contact& from,
                             const cluster::shard_status& sender);

} // namespace troupe::actors
