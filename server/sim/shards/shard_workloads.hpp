#pragma once
// The clients and the operator of a sharded chaos run. As in workloads.hpp, each request of the schedule is a
// conversation on new connections.

#include "server/sim/shards/cluster_client.hpp"
#include "server/sim/shards/sharded_chaos.hpp"

namespace troupe::testkit::chaos {

/// What the workloads of a run share. Must outlive them.
struct shard_context {
  sharded_cluster& shards;
  const sharded_schedule& plan;
  note_logger log;
  /// The operations on the two registers of each slot, in whichever shard they took effect.
  history::operations history{};
  std::int64_t logical_clock = 0;
  bool is_resizing = false; ///< MEET and FORGET must run one at a time

  void fail(std::string violation) const { shards.shard(0).add_violation(std::move(violation)); }
};

/// @param request  must outlive the task
task start_shard_workload(shard_context& context, const shard_request& request);

/// Needs healthy shards. A move must then succeed, and so must a read of each register.
task check_healthy_shards(shard_context& context, random_source rng);

// ---- in shard_loss.cpp

/// Moves the slot to or from `sharded_schedule::lost_shard`, and kills that shard at a random step.
/// @param use_slot  starts a client of the slot
task lose_shard_during_move(shard_context& context, cluster::hash_slot slot, random_source rng,
                            std::function<task()> use_slot);

/// Runs the shards until a restored one has taken the place of the lost one. Call it between their steps.
void replace_lost_shard(shard_context& context, random_source rng);

} // namespace troupe::testkit::chaos
