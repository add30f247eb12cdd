#pragma once
// The loss of a whole shard in a chaos run, and the operator who follows "Replace a lost shard" in
// server/docs/shards.md. The directories survive, so the usual checkers apply: no acknowledged write may be
// lost.

#include "server/sim/shards/shard_workloads.hpp"

namespace troupe::testkit::chaos {

/// Moves the slot to or from `sharded_settings::lost_shard`, and kills that shard at a random step.
/// @param use_slot  starts a client of the slot
task lose_shard_during_move(shard_context& context, cluster::hash_slot slot, random_source rng,
                            std::function<task()> use_slot);

/// Runs the shards until a restored one has taken the place of the lost one. Call it between their steps.
void replace_lost_shard(shard_context& context, random_source rng);

/// Sends CLUSTER FORGET FORCE for a shard that has only the usual faults, and expects no OK.
task try_to_forget_live_shard(shard_context& context, random_source rng);

} // namespace troupe::testkit::chaos
