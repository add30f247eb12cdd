#pragma once
// The state that a router replicates: the application's state machine, and what recognizes duplicate writes.

#include "actors/state/running_command.hpp"
#include "protocol/state_machine.hpp"

#include <algorithm>

namespace troupe::actors {

/// Owns a state machine, and makes all calls of it that concern a command. A subclass adds its own
/// replicated data, which precedes the state machine's in a snapshot.
class wrapped_state : public snapshottable {
 public:
  wrapped_state(const wrapped_state&) = delete; // snapshot writers refer to this object
  wrapped_state& operator=(const wrapped_state&) = delete;

  state_machine& inner() const { return *inner_; }
  std::unique_ptr<state_machine> take_inner() && { return std::move(inner_); }

  bool is_read(const command& cmd) const {
    const running_command running(cmd);
    return inner_->is_read(cmd);
  }
  /// Executes a read. The state machine sees at least the log time of the last write that it has applied.
  std::string read(const command& cmd, wall_time now) {
    const running_command running(cmd);
    return inner_->read(cmd, std::max(now, time_));
  }

 protected:
  /// @param make_state  called now, and possibly for each snapshot that is loaded
  explicit wrapped_state(state_machine_factory make_state)
      : make_state_(std::move(make_state)), inner_(make_state_()) {}

  void replace_inner(std::unique_ptr<state_machine> machine) { inner_ = std::move(machine); }
  /// Executes a write that is no duplicate.
  std::string execute(const command& cmd, const apply_context& ctx) {
    time_ = ctx.time;
    const running_command running(cmd);
    return inner_->apply(cmd, ctx);
  }
  std::unique_ptr<raft::snapshot_reader> make_inner_reader() const {
    return inner_->make_snapshot_reader_with(make_state_);
  }

  wall_time time_; ///< of the last write that was executed; in a node, of the last entry

 private:
  state_machine_factory make_state_;
  std::unique_ptr<state_machine> inner_;
};

} // namespace troupe::actors
