#pragma once
// The leader's entries outside of moves: it makes its cluster a shard, and records what other shards report.

#include "server/router/shards/shard_monitor.hpp"
#include "server/router/shards/shard_proposer.hpp"

namespace troupe::router {

class shard_learner {
 public:
  shard_learner(const context& node, const member_table& members, const shard_monitor& monitor,
                shard_proposer& proposer)
      : context_(node), members_(members), monitor_(monitor), proposal_(proposer) {}

  /// Why this node, which has `--topology sharded`, can never become part of a shard. Empty if it can.
  std::string_view mismatch() const;
  /// Call only on the leader.
  void advance();
  void on_tick() { proposal_.on_tick(); }

 private:
  bool is_majority_sharded() const;
  /// The entry that records the status, unless that would change nothing.
  std::optional<cluster::shard_change> change_for(const cluster::shard_status& status) const;

  const context& context_;
  const member_table& members_;
  const shard_monitor& monitor_;
  single_proposal proposal_;
  /// The statuses that have been examined. Each gets at most one entry, because the next soon follows.
  std::map<std::string, shard_status_ptr> examined_;
};

} // namespace troupe::router
