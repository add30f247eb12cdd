#pragma once

#include "protocol/command.hpp"

#include <utility>

namespace troupe::actors {

/// Marks the command that a state machine is executing on this thread, so that a crash report can name it.
class running_command {
 public:
  explicit running_command(const command& cmd) : previous_(std::exchange(current_, &cmd)) {}
  ~running_command() { current_ = previous_; }
  running_command(const running_command&) = delete;
  running_command& operator=(const running_command&) = delete;

  /// Null if there is none.
  static const command* current() { return current_; }

 private:
  static inline constinit thread_local const command* current_ = nullptr;
  const command* previous_;
};

} // namespace troupe::actors
