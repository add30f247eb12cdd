#pragma once
// Runs the CLUSTER commands of this node's clients, and answers the requests that they cause at other shards.

#include "server/router/shards/shard_tasks.hpp"

#include <set>

namespace troupe::router {

class shard_admin {
 public:
  shard_admin(const context& node, const shard_monitor& monitor, shard_proposer& proposer);

  void submit(resp::shard_request request);
  /// Takes the messages of MEET and FORGET, and ignores the others.
  void on_message(const cluster::from_shard& received);
  void on_unreachable(const cluster::shard_unreachable& failure);
  void advance();

 private:
  struct pending_command {
    resp::shard_request request;
    instant arrived_at;
    /// A command is judged only by a state that has everything that was acknowledged before it. This is the
    /// reply to the read that ensures that.
    std::optional<cluster::typed_reply> barrier{};
    std::unique_ptr<shard_task> task{};
  };

  std::optional<cluster::typed_reply> advance(std::uint64_t id, pending_command& pending);
  /// False for a repetition of a pending request, and if too many are pending.
  bool begin_answer(const cluster::shard_contact& from, std::uint64_t id);
  void on_request(const cluster::shard_contact& from, const cluster::meet_request& request);
  void on_request(const cluster::shard_contact& from, const cluster::leave_request& request);

  const context& context_;
  const shard_monitor& monitor_;
  shard_proposer& proposer_;
  std::map<std::uint64_t, pending_command> commands_;
  std::uint64_t last_id_;
  /// The requests of other shards whose entries are under way, by shard and id.
  std::set<std::pair<std::string, std::uint64_t>> answering_;
};

} // namespace troupe::router
