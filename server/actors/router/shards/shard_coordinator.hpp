#pragma once
// All that a router does because its cluster is a shard, except for the requests of clients that have keys.
// See docs/decisions/0048-shards.md.

#include "server/actors/router/shards/move_source.hpp"
#include "server/actors/router/shards/move_target.hpp"
#include "server/actors/router/shards/shard_admin.hpp"
#include "server/actors/router/shards/shard_learner.hpp"

namespace troupe::actors {

/// Runs its components only when something that concerns them has changed, and four times per second. Only
/// lost messages and failures wait for that timer.
class shard_coordinator {
 public:
  shard_coordinator(const router_context& context, server_state_machine& state,
                    const cluster_monitor& members, const disk_monitor& disk, const timekeeper& time,
                    response_builder& responses);

  shard_monitor& monitor() { return monitor_; }

  void submit(resp::shard_request request);
  void on_message(cluster::from_shard received);
  void on_unreachable(const cluster::shard_unreachable& failure);
  void on_reply(coordinator_reply ended);
  void before_snapshot_load() { source_.reset(); }

  /// Whether `advance` must be called again.
  bool has_work() const { return has_work_; }
  /// @param is_leading  this node leads, and has applied an entry of its term
  void advance(bool is_leading);
  instant next_deadline() const { return next_tick_; }

  output_queue<cluster::to_shard, cluster::pending_request, stop_node> output;

 private:
  void on_tick();
  void run_components();

  const router_context& context_;
  shard_proposer proposer_;
  shard_monitor monitor_;
  shard_learner learner_;
  move_source source_;
  move_target target_{context_, monitor_, proposer_};
  shard_admin admin_;
  cluster::shard_state_ptr last_state_;
  std::optional<term_number> leading_term_;
  bool has_work_ = false;
  instant next_tick_ = never;
};

} // namespace troupe::actors
