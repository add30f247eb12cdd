#pragma once
// Chaos runs of the course replica.

#include "testkit/cluster/chaos/faults.hpp"

namespace troupe::testkit::chaos {

using replica_fault_kind = common_faults<duplicate_fault>::with<membership_fault>;

struct replica_schedule {
  std::uint64_t seed = 0;
  cluster_setup setup{};
  duration fault_phase{0}; ///< faults and requests are spread over this period
  std::vector<fault<replica_fault_kind>> faults{};
  std::vector<planned_request> requests{};

  /// Describes the cluster and its timing in several lines, without a trailing newline.
  std::string describe() const;
  /// Says in one line what a request does.
  static std::string describe(const planned_request& request);
  /// See `run_schedule`.
  run_result run(const event_logger& logger, trace::recorder* recorder) const;
};

/// @param durable  use virtual disks, and also crash during writes
replica_schedule generate_replica_schedule(std::uint64_t seed, const schedule_options& options = {},
                                           bool durable = false);

} // namespace troupe::testkit::chaos
