#pragma once
// Chaos runs of several shards. One schedule holds the faults of all shards and of the links between them,
// so that the shrinker and `--keep` work as for one cluster.

#include "server/sim/server_chaos.hpp"

namespace troupe::testkit::chaos {

/// Between shards, duplicates come late, and the messages of an earlier move are also replayed.
struct replay_fault {
  static constexpr std::string_view name = duplicate_fault::name;
  duplicate_fault duplicates{};
  std::uint64_t selector = 0; ///< of that move

  std::string describe(const std::string& targets) const { return duplicates.describe(targets); }
  void apply(const replica_list& targets, conditions& now) const { duplicates.apply(targets, now); }
};

/// The faults between shards. Their targets are shards.
using shard_link_fault_kind = std::variant<partition_fault, one_way_fault, loss_fault, replay_fault,
                                           delay_fault, throttle_fault, silence_fault>;

struct fault_in_shard {
  std::size_t shard = 0;
  server_fault_kind kind{};
};

using sharded_fault = fault<std::variant<fault_in_shard, shard_link_fault_kind>>;

/// See shard_workloads.hpp.
enum class shard_workload_kind { access, watch, ttl, bulk, large, queue, publish, move, leave, force, lose };

struct shard_request {
  std::size_t number = 0;
  duration at{0};
  shard_workload_kind kind = shard_workload_kind::access;
  std::string tag{};
  std::uint64_t seed = 0; ///< of the workload's own choices
};

struct sharded_schedule {
  std::uint64_t seed = 0;
  duration fault_phase{0};
  std::vector<sharded_fault> faults{};
  std::vector<shard_request> requests{};
  std::vector<server_schedule> shards{};   ///< the setup of each, without faults and requests
  link_quality network{};                  ///< between shards
  std::size_t owners = 0;                  ///< the other shards begin without slots
  std::vector<std::string> tags{};         ///< the hash tags of all keys, in braces
  bool forms_under_faults = false;         ///< otherwise the fault phase begins when all shards serve
  std::optional<std::size_t> lost_shard{}; ///< has no faults but the `lose` request; see shard_loss.cpp

  std::string describe() const;
  static std::string describe(const shard_request& request);
  run_result run(const event_logger& logger, trace::recorder*) const;
};

/// Like `generate_server_schedule`, for at least two shards.
sharded_schedule generate_sharded_schedule(std::uint64_t seed, std::size_t shards,
                                           const schedule_options& options = {},
                                           const std::string& read_consistency = {});

} // namespace troupe::testkit::chaos
