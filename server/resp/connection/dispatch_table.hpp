#pragma once
// All commands that a client can send. Store commands run in the replicated state machine. Local commands
// concern the connection or the node, and run in this layer.

#include "protocol/histogram.hpp"
#include "server/resp/settings.hpp"
#include "server/resp/wire/parser.hpp"
#include "server/store/dispatch/command_registry.hpp"
#include "server/store/reply.hpp"

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::resp {

class connection;
class server_state;

/// The execution context of a local command.
struct local_context {
  connection& client;
  resp::server_state& server;
  const store::command_info& command;
  arg_span args; ///< including the command name
  store::reply& reply;
  bool is_in_transaction = false; ///< the reply cannot be deferred
  std::size_t position = 0;       ///< among the commands of that transaction
};

/// The topology as it appears to this client.
topology_view view_topology(const local_context& ctx);

/// Each `*_commands.cpp` defines its rows next to their handlers.
std::span<const store::command_info> acl_commands();
std::span<const store::command_info> pubsub_commands();
std::span<const store::command_info> client_commands();
std::span<const store::command_info> client_admin_commands();
std::span<const store::command_info> admin_commands();
std::span<const store::command_info> command_commands();
std::span<const store::command_info> config_commands();
std::span<const store::command_info> connection_commands();
std::span<const store::command_info> redis_cluster_commands();
std::span<const store::command_info> unsupported_commands();
std::span<const store::command_info> export_commands();
std::span<const store::command_info> script_commands();
std::span<const store::command_info> role_commands();
std::span<const store::command_info> sentinel_commands();
std::span<const store::command_info> server_commands();
std::span<const store::command_info> shard_admin_commands();
std::span<const store::command_info> tracking_commands();
std::span<const store::command_info> transaction_commands();

/// Parses the argument of SELECT. Returns nullopt if it is not a valid database index.
std::optional<int> parse_database(std::string_view index);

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
  dispatch_table(service mode, std::span<const store::command_info* const> store_commands);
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
  registered_command help_;                  ///< the HELP subcommand, shared by all containers
  std::vector<registered_command*> all_;
};

} // namespace troupe::resp
