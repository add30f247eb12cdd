#pragma once
// The procedures of server/docs/operating/recover.md that create a new cluster, with the code of
// troupe-admin: "A majority is lost" and "An entry crashes every node". They work on copies of the
// directories, taken in the middle of a chaos run, so the run itself goes on undisturbed.
//
// The procedures may lose the writes that had reached no survivor, or that the operator leaves out. They may
// keep writes that were never committed. Nothing else may differ.

#include "server/sim/server_chaos.hpp"

namespace troupe::testkit::chaos {

class forced_recovery {
 public:
  /// Schedules the moments at which the cluster is lost. At each, it checks that the documented choice among
  /// any survivors keeps their committed entries. `cluster` must outlive this object.
  forced_recovery(server_cluster& cluster, const server_schedule& plan, note_logger log);
  forced_recovery(const forced_recovery&) = delete;
  forced_recovery& operator=(const forced_recovery&) = delete;

  /// In some runs, restores a new cluster from the survivors of one of those moments, and runs it under the
  /// usual checkers. Returns the violations. Call it between the steps of `cluster`.
  std::vector<std::string> restore();

 private:
  task watch_terms(instant end);
  void inspect_directories();

  server_cluster& cluster_;
  std::uint64_t seed_;
  note_logger log_;
  random_source rng_;
  bool keeps_survivors_; ///< only in some runs, so that a seed stays cheap
  std::vector<virtual_disk> survivors_;
  task watcher_;
};

} // namespace troupe::testkit::chaos
