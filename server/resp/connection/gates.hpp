#pragma once
// The checks that a command passes before it runs or is queued. gates.cpp lists them in order.

#include "protocol/command.hpp"
#include "server/resp/connection/dispatch_table.hpp"

#include <optional>
#include <string>

namespace troupe::resp {

/// What a gate decides.
enum class verdict : unsigned char {
  run,    ///< go on to the next gate
  wait,   ///< the command stays in the input, and later begins again at the first gate
  reject, ///< reply with an error
};

/// What ends the wait of a command.
enum class wait_reason : unsigned char {
  none,
  retry,        ///< any `connection::resume`: after a reply, for example, or when the users are current
  unpause,      ///< the end of CLIENT PAUSE
  status,       ///< `status_ready`
  read_barrier, ///< `dispatcher::on_read_barrier`
  query,        ///< the result of a `pending_requests::query`, which pauses the input by itself
};

/// What the gates have already waited for.
struct gate_progress {
  bool has_status = false;       ///< it has just arrived; valid for one attempt
  bool has_read_barrier = false; ///< one has passed since the last input arrived
  bool has_memory_flag = false;  ///< `backend::is_out_of_memory` has been refreshed for this command
  std::optional<bool> are_scripts_read_only; ///< those of this command; empty until the store has been asked
  bool has_slot_table = false;               ///< a shard's node has caught up, to find out whether it has one
  std::optional<std::chrono::microseconds> move_deadline; ///< the command waits for a move until then
};

/// One passage of a command through the gates.
struct command_attempt {
  connection& client;
  server_state& server;
  registered_command& command;
  arg_span args; ///< a gate may replace them with those of `rewritten`
  gate_progress& progress;
  troupe::command rewritten{};

  // The details of a verdict other than `run`.
  wait_reason reason = wait_reason::none;
  std::string error{};

  const store::command_info& info() const { return command.info(); }
  bool has(store::command_flag any_of) const { return info().has(any_of); }

  verdict wait_for(wait_reason event) {
    reason = event;
    return verdict::wait;
  }
  /// @param text  with its code, such as `ERR`
  verdict reject(std::string_view text) {
    error = text;
    return verdict::reject;
  }
};

/// The gates of a command that is to run now.
verdict pass_gates_to_run(command_attempt& attempt);
/// The gates of a command that is to be queued until EXEC.
verdict pass_gates_to_queue(command_attempt& attempt);

} // namespace troupe::resp
