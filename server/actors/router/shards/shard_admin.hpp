#pragma once
// Runs the CLUSTER commands of this node's clients, and answers the requests that they cause at other shards.

#include "server/actors/router/shards/shard_tasks.hpp"

#include <list>

namespace troupe::actors {

class shard_admin {
 public:
  shard_admin(const router_context& context, const shard_monitor& monitor, shard_proposer& proposer,
              response_builder& responses);

  void submit(resp::shard_request request);
  /// Takes the messages of MEET and FORGET, and ignores the others.
  void on_message(const cluster::from_shard& received);
  void on_unreachable(const cluster::shard_unreachable& failure);
  void advance();

  output_queue<cluster::to_shard> output;

 private:
  struct pending_command {
    resp::shard_request request;
    instant arrived_at;
    /// A command is judged only by a state that has everything that was acknowledged before it.
    future_reply barrier;
    std::unique_ptr<shard_task> task{};
  };
  /// The entry that another shard has asked for.
  struct pending_answer {
    cluster::shard_contact to;
    std::uint64_t id = 0;
    bool is_meeting = false; ///< otherwise a `leave_request`
    future_reply reply;
  };

  std::optional<cluster::typed_reply> advance(pending_command& pending);
  /// False for a repetition of a pending request, and if too many are pending.
  bool may_answer(const cluster::shard_contact& from, std::uint64_t id) const;
  void answer(const pending_answer& pending);

  shard_task_context context_;
  response_builder& responses_;
  std::list<pending_command> commands_;
  std::list<pending_answer> answers_;
  std::uint64_t last_id_;
};

} // namespace troupe::actors
