#pragma once
// Chaos runs of several shards. One schedule holds the faults of all shards and of the links between them,
// so that the shrinker and `--keep` work as for one cluster.

#include "server/sim/server_chaos.hpp"

namespace troupe::testkit::chaos {

/// The `settings` of a sharded schedule.
struct sharded_settings {
  /// In `fault_sites`. The targets of such a fault are shards, and `duplicate` also replays old messages.
  static constexpr std::size_t between_shards = SIZE_MAX;

  std::vector<schedule> shards{};          ///< the setup of each, without faults and requests
  std::vector<std::size_t> fault_sites{};  ///< the shard of each fault, by its number
  link_quality network{};                  ///< between shards
  std::size_t owners = 0;                  ///< the other shards begin without slots
  std::vector<std::string> tags{};         ///< the hash tags of all keys, in braces
  bool forms_under_faults = false;         ///< otherwise the fault phase begins when all shards serve
  std::optional<std::size_t> lost_shard{}; ///< has no faults but the `lose` request; see shard_loss.hpp
};

/// See shard_workloads.hpp.
enum class shard_workload_kind { access, watch, ttl, bulk, large, queue, publish, move, leave, force, lose };

/// The `workload` of a request.
struct shard_workload {
  shard_workload_kind kind = shard_workload_kind::access;
  std::string tag{};
  std::uint64_t seed = 0; ///< of the workload's own choices
};

// These two throw std::bad_any_cast unless the schedule has shards.
inline const sharded_settings& sharded_settings_of(const schedule& plan) {
  return std::any_cast<const sharded_settings&>(plan.settings);
}
inline const shard_workload& shard_workload_of(const planned_request& request) {
  return std::any_cast<const shard_workload&>(request.workload);
}

// What `generate_schedule` and `run_schedule` do if `schedule_options::shards` is set.
schedule generate_sharded_schedule(std::uint64_t seed, const schedule_options& options);
run_result run_sharded_schedule(const schedule& plan, const event_logger& logger);

} // namespace troupe::testkit::chaos
