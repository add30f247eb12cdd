#pragma once
// All that a router does because its cluster is a shard, except for the requests of clients that have keys.
// See server/docs/design/shards.md.

#include "server/router/shards/move_source.hpp"
#include "server/router/shards/move_target.hpp"
#include "server/router/shards/shard_admin.hpp"
#include "server/router/shards/shard_learner.hpp"

namespace troupe::router {

/// Drives the parts in this folder. Its parts compare the applied state with what the other shards report,
/// and propose what follows. They run in a step of their own: after each event that concerns them, and four
/// times per second. Only lost messages and failures wait for that timer.
class shard_coordinator {
 public:
  shard_coordinator(const context& node, state_machine& state, member_table& members,
                    const cluster_monitor& status, const disk_monitor& disk,
                    const replication::timekeeper& time, client_service& clients);

  const shard_monitor& monitor() const { return monitor_; }

  void submit(resp::shard_request request);
  void on_message(cluster::from_shard received);
  void on_unreachable(const cluster::shard_unreachable& failure);
  /// Call after each write and each snapshot, before their replies.
  void on_applied();
  void on_members_changed();
  /// Call with false when the leader or the term changes, and with true when this node is ready to lead.
  void set_leading(bool is_leading);

  /// `never` unless the topology is `sharded`.
  instant next_run_at() const { return !monitor_.view() ? never : has_work_ ? context_.now() : next_tick_; }
  void run();

 private:
  void on_tick();

  const context& context_;
  member_table& members_;
  bool has_work_ = true;
  bool is_leading_ = false;
  instant next_tick_;
  shard_proposer proposer_;
  shard_monitor monitor_;
  shard_learner learner_;
  move_source source_;
  move_target target_{context_, monitor_, proposer_};
  shard_admin admin_{context_, monitor_, proposer_};
};

} // namespace troupe::router
