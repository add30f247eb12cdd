#pragma once
// Decides after which writes of a replay the snapshots are checked, so that a long replay stays linear.

#include "protocol/command.hpp"

#include <algorithm>
#include <map>
#include <string>

namespace troupe::replay {

class snapshot_budget {
 public:
  /// In a short run, a state of up to this size is checked after every command.
  static constexpr std::size_t max_bytes = 16 << 10;

  /// Whether a state of this size is to be checked after the write.
  bool allows_after_write(const command& cmd, std::size_t state_bytes) {
    saved_up_ += bytes_of_call(++writes_, short_run_writes) + cmd.total_bytes();
    if (!is_new_kind(cmd) && saved_up_ < state_bytes)
      return false;
    saved_up_ = 0;
    return true;
  }
  bool allows_after_read(std::size_t state_bytes) {
    return state_bytes <= bytes_of_call(++reads_, short_run_reads);
  }

 private:
  static constexpr std::size_t short_run_writes = 1'024, short_run_reads = 4'096, min_bytes = 128;
  /// The first uses of a command are always checked, however large the state is by then.
  static constexpr std::size_t always_checked_uses = 3, max_command_names = 32;

  /// Beyond a short run it falls with the square, so that all further calls together cost about as much
  /// again, plus `min_bytes` each.
  static std::size_t bytes_of_call(std::size_t nth, std::size_t short_run) {
    return nth <= short_run ? max_bytes : std::max(min_bytes, max_bytes * short_run / nth * short_run / nth);
  }

  bool is_new_kind(const command& cmd) {
    auto uses = uses_.find(cmd[0]);
    if (uses == uses_.end() && uses_.size() < max_command_names)
      uses = uses_.emplace(cmd[0], 0).first;
    return uses != uses_.end() && ++uses->second <= always_checked_uses;
  }

  std::size_t writes_ = 0, reads_ = 0, saved_up_ = 0;
  std::map<std::string, std::size_t, std::less<>> uses_; ///< of the writes, by name
};

} // namespace troupe::replay
