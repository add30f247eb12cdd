#pragma once
// Runs the schedule of any program.

#include "testkit/check/history/history.hpp"
#include "testkit/cluster/chaos/reply_counts.hpp"
#include "testkit/cluster/chaos/schedule.hpp"

#include <functional>

namespace troupe::testkit::chaos {

/// Receives one line for each event of a run.
using event_logger = std::function<void(instant, const std::string&)>;

/// The outcome of a chaos run. With shards, the counts are sums over all of them.
struct run_result {
  /// The first invariant violations; empty if the run passed.
  std::vector<std::string> violations;
  history::operations history;
  /// Only for a failed run of a custom state machine: the numbers of the committed writes in log order, with
  /// each read among them twice: at its call, and at its reply.
  std::vector<std::size_t> execution_order;
  std::map<std::size_t, std::string> first_messages; ///< of the actions, by their numbers
  reply_counts replies;
  std::uint64_t hash = 0; ///< of all messages and their delivery status
  std::uint64_t steps = 0;
  std::uint64_t messages = 0;
  std::size_t completed = 0;
  std::size_t abandoned = 0; ///< requests that never completed
  std::uint64_t terms = 0;
  std::uint64_t committed = 0;       ///< entries
  std::uint64_t member_changes = 0;  ///< committed configuration entries
  std::uint64_t completed_moves = 0; ///< of slots between shards
  std::uint64_t cancelled_moves = 0;
  /// Time from the end of all faults until all requests completed and the replicas converged.
  duration recovery_time{0};
  duration elapsed{0};

  bool passed() const { return violations.empty(); }
  /// The name of the first violated invariant, such as "log matching"; "" if the run passed.
  std::string violated_invariant() const {
    return passed() ? "" : violations.front().substr(0, violations.front().find(':'));
  }
};

/// Runs a schedule to its end or to the first violation. The result is deterministic. `logger` and `recorder`
/// are optional and slow the run down. Shards record no trace, because their nodes have the same ids.
run_result run_schedule(const auto& plan, const event_logger& logger = nullptr,
                        trace::recorder* recorder = nullptr) try {
  return plan.run(logger, recorder);
} catch (const usage_error& error) {
  throw usage_error(fmt::format("{} (in the chaos run of seed {})", error.what(), plan.seed));
}

} // namespace troupe::testkit::chaos
