#pragma once
// Checks that the programs which a cluster has run can replace each other. At each entry, all that know the
// cluster's version must give the same reply, and save the same snapshot.

#include "testkit/check/replay/replay.hpp"
#include "testkit/check/replay/snapshot_budget.hpp"

#include <memory>

namespace troupe::replay {

/// One release of an application.
struct program {
  state_machine_factory make_state;
  std::uint32_t version = 1;
  /// It need not know the entries up to this one, because it may start from a snapshot of them.
  log_index start{};
};

/// Applies the writes of a log to one instance of each program.
class compared_programs {
 public:
  /// @param programs  the first must start at index 0
  explicit compared_programs(const std::vector<program>& programs);

  /// Returns the reply of the earliest program that knows `ctx.version`. The state machines' exceptions
  /// propagate.
  std::string apply(const command& cmd, const apply_context& ctx);
  /// Call after the last write.
  void finish();

  /// The first difference.
  const std::optional<violation>& difference() const { return difference_; }
  /// Creates the nth program's state machine with the state at its `start`. Empty if it could not start
  /// there.
  const state_machine_factory& make_start_state(std::size_t nth) const {
    return instances_[nth].make_start_state;
  }

 private:
  struct instance {
    program source;
    bool is_waiting = true;
    std::unique_ptr<state_machine> state{}; ///< null before its start, and beyond its version
    state_machine_factory make_start_state{};
  };

  instance* earliest();
  void start_programs_before(log_index index);
  void start_from_snapshot(instance& next, instance& source);
  void compare_snapshots();
  void report(const instance& later, std::string_view details);
  void report_unloadable(const instance& later, std::string_view cause);

  std::vector<instance> instances_;
  snapshot_budget budget_;
  std::size_t state_bytes_ = 0;
  std::uint32_t version_ = 0; ///< the cluster's, at the last write
  command last_command_;
  request_id last_request_;
  std::optional<violation> difference_;
};

/// Returns a factory of state machines that have loaded this snapshot. That throws `std::invalid_argument`,
/// with the parser's error, if they cannot.
state_machine_factory with_loaded_snapshot(state_machine_factory make_state, std::string snapshot);

} // namespace troupe::replay
