#pragma once
// What a gate and the handler of a local command get to work with.

#include "server/resp/server_state.hpp"

namespace troupe::resp {

/// The execution context of a local command.
struct local_context {
  connection& client;
  resp::server_state& server;
  const store::command_info& command;
  arg_span args; ///< including the command name
  store::reply& reply;
  bool is_in_transaction = false; ///< the reply cannot be deferred
  std::size_t position = 0;       ///< among the commands of that transaction
  bool is_in_script = false;      ///< implies `is_in_transaction`; `client` exists only for this command

  /// The topology as it appears to this client.
  topology_view view_topology() const {
    return server.node().get_cluster_status().view(server.settings().topology, client.local_address());
  }
};

/// What a gate decides.
enum class verdict : unsigned char {
  run,    ///< go on to the next gate
  wait,   ///< the command stays in the input, and later begins again at the first gate
  reject, ///< reply with an error
};

/// One passage of a command through the gates.
struct command_attempt {
  connection& client;
  server_state& server;
  registered_command& command;
  arg_span args; ///< a gate may replace them with those of `rewritten`
  gate_progress& progress = client.input.progress;
  troupe::command rewritten{};

  // The details of a verdict other than `run`.
  wait_reason reason = wait_reason::none;
  std::string error{};

  const store::command_info& info() const { return command.info(); }
  bool has(store::command_flag any_of) const { return info().has(any_of); }
  /// Whether the command, or one that its EXEC runs, has one of these flags.
  bool involves(store::command_flag any_of) const {
    return has(any_of) || (has(store::command_flag::runs_transaction) && client.transaction.has(any_of));
  }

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

} // namespace troupe::resp
