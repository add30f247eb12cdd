#pragma once
// The steps of each CLUSTER command that changes shards. Any node can run them.

#include "server/router/shards/shard_monitor.hpp"
#include "server/router/shards/shard_proposer.hpp"

namespace troupe::router {

/// What a task may use. All of it outlives the task.
struct shard_task_context {
  const context& node;
  const shard_monitor& monitor;
  shard_proposer& proposer;
  /// Passes a reply to the task's `on_reply`, if the task still exists.
  shard_proposer::reply_handler to_task;
};

/// One command, from when its node has caught up until its reply. The monitor has a state whenever it runs.
class shard_task {
 public:
  virtual ~shard_task() = default;
  /// Call after every change and tick. Returns the reply, which it does in bounded time unless a move is
  /// making progress.
  virtual std::optional<cluster::typed_reply> advance() = 0;
  /// The entry that it has proposed has been applied, or has failed.
  virtual void on_reply(cluster::typed_reply reply) = 0;
  virtual void on_message(const cluster::from_shard&) {}
  virtual void on_unreachable(const cluster::shard_unreachable&) {}
};

/// @param id  identifies the task's requests to other shards
std::unique_ptr<shard_task> make_shard_task(const shard_task_context& context,
                                            const resp::shard_request& request, std::uint64_t id);

/// Proposes `add_shard` for the sender of a `meet_request` or `meet_response`, or passes an error to
/// `on_reply`.
void propose_meeting(const shard_monitor& monitor, shard_proposer& proposer,
                     const cluster::shard_contact& from, const cluster::shard_status& sender,
                     const shard_proposer::reply_handler& on_reply);

} // namespace troupe::router
