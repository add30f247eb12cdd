#pragma once
// All commands that a client can send. Store commands run in the replicated state machine. Local commands
// concern the connection or the node, and run in this layer.

#include "protocol/histogram.hpp"
#include "server/resp/wire/parser.hpp"
#include "server/store/dispatch/command_registry.hpp"

#include <chrono>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::resp {

using command_rows = std::vector<const store::command_info*>;

/// The commands of each port; see commands/command_table.hpp.
struct port_commands {
  command_rows data;
  command_rows sentinel;
};

struct command_statistics {
  std::uint64_t calls = 0;
  std::chrono::microseconds time{0}; ///< total latency, from arrival to reply
  std::uint64_t rejected = 0;        ///< rejected before execution
  std::uint64_t failed = 0;
  histogram latency{}; ///< filled while `latency-tracking` is on
};

/// A row of the command table, and this node's statistics for it.
struct registered_command {
  const store::command_info* row;
  /// Set for containers such as CONFIG. A command with subcommands can also be callable itself, as COMMAND
  /// is.
  std::span<const store::command_info* const> subcommands;
  command_statistics statistics;

  const store::command_info& info() const { return *row; }
};

class dispatch_table {
 public:
  /// @param rows  the last one is the HELP subcommand, which all containers share
  explicit dispatch_table(const command_rows& rows);
  dispatch_table(const dispatch_table&) = delete;
  dispatch_table& operator=(const dispatch_table&) = delete;

  /// Case-insensitive lookup. Write a subcommand as `CONFIG GET` or `config|get`. Returns null if unknown.
  registered_command* find(std::string_view name);
  /// Looks up the command of a request, without checking its arity. If unknown, returns null and sets
  /// `error`.
  registered_command* find(arg_span args, std::string& error);

  /// Sorted by name, including subcommands.
  const std::vector<registered_command*>& all() const { return all_; }

 private:
  store::command_registry registry_;
  std::vector<registered_command> commands_; ///< parallel to `registry_.commands()`
  registered_command help_;
  std::vector<registered_command*> all_;
};

} // namespace troupe::resp
