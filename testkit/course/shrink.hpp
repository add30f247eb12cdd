#pragma once
// Reduces the scenario of a failed run, and finds out what its failure needs.
//
// A foreign replica draws its timeouts from one random sequence, so removing a single request can change who
// wins the next election. Plain delta debugging (Zeller and Hildebrandt 2002) would soon be stuck. Here,
// faults name their victims by role, and a smaller scenario that passes is tried again with other seeds.

#include "testkit/course/run_log.hpp"
#include "testkit/course/scenario.hpp"

#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace troupe::course {

struct failed_run {
  course::scenario scenario; ///< with a workload and a seed; repeats the run
  course::failure failure;
  duration failed_after{0}; ///< from the start of the run
};

/// Runs scenarios, in parallel if it likes.
class rerun_runner {
 public:
  virtual ~rerun_runner() = default;
  struct hit {
    std::size_t index = 0;
    failed_run run;
  };
  /// The first of the candidates whose first failure is of this kind. Each has a workload and a seed.
  virtual std::optional<hit> first_failing(const std::vector<scenario>& candidates, failure_kind kind) = 0;
  /// Once true, it stays so, and `first_failing` may miss failures.
  virtual bool is_out_of_time() const = 0;
};

/// The number of events that begin a fault, plus one if messages are dropped throughout.
std::size_t count_faults(const scenario& config);

/// Shrinks until nothing more can be removed, or until the time is up. Calls `on_smaller` with each result
/// that is better than the last, beginning with `original` without what came after its failure. Returns the
/// best. Returns nullopt if the run has only missed one of the course's rates, and the cluster recovers after
/// it.
std::optional<failed_run> shrink(failed_run original, rerun_runner& reruns,
                                 const std::function<void(const failed_run&)>& on_smaller);

/// Tries the run without shared keys, and without the faults that the course lacks. Returns one sentence for
/// each of the two. Precondition: the run checks linearizability.
std::vector<std::string> find_preconditions(const failed_run& run, rerun_runner& reruns);

} // namespace troupe::course
