#pragma once
// The program that a chaos run tests. The simulator provides the machines, the faults, the phases of a run
// and the shrinker. A target adds its configuration, its clients and its own checks: replica_target.cpp does
// that for the course replica and the node.

#include "protocol/random_source.hpp"
#include "testkit/cluster/chaos/cluster_driver.hpp"

namespace troupe::testkit::chaos {

class target {
 public:
  virtual ~target() = default;

  /// Whether the nodes manage their own membership and survive the loss of their data.
  virtual bool is_server() const = 0;
  /// Whether its schedules can have this kind of fault.
  virtual bool has_fault(fault_kind kind) const {
    return !is_node_only(kind) && (is_server() || !is_server_only(kind));
  }

  // ---- generating a schedule. The results may depend only on the arguments.

  /// By default, a schedule for one cluster, from the three choices below.
  virtual schedule generate(std::uint64_t seed, const schedule_options& options) const;
  /// Sets `setup`, `settings`, `request_timeout` and `fault_phase`. `plan.seed` is set.
  virtual void choose_setup(random_source& rng, schedule& plan) const = 0;
  /// The maximum number of faults of one kind in this run. It should vary between runs (swarm testing): a run
  /// dominated by one kind finds bugs that an even mix hides.
  virtual std::uint64_t choose_fault_limit(random_source& rng, fault_kind kind,
                                           const schedule& plan) const = 0;
  /// Returns the requests, sorted by time and numbered from 0.
  virtual std::vector<planned_request> choose_requests(random_source& rng, const schedule& plan) const = 0;

  // ---- running it

  /// See `run_schedule`.
  virtual run_result run(const schedule& plan, const event_logger& logger,
                         trace::recorder* recorder) const = 0;
  /// The cluster and its timing in several lines, without a trailing newline.
  virtual std::string describe(const schedule& plan) const = 0;
  /// What a request does, in one line.
  virtual std::string describe(const planned_request& request) const = 0;
};

} // namespace troupe::testkit::chaos
