#pragma once
// All commands that a client can send. Store commands run in the replicated state machine. Local commands
// concern the connection or the node, and run in this layer.

#include "actors/network/redis/parser.hpp"
#include "actors/network/redis/settings.hpp"
#include "store/command_info.hpp"
#include "store/reply.hpp"

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace troupe::redis {

class connection;
class server_state;

/// The execution context of a local command.
struct local_context {
  connection& client;
  redis::server_state& server;
  arg_span args; ///< including the command name
  store::reply& reply;
};

/// How a command behaves inside MULTI.
enum class in_multi : unsigned char {
  queued,    ///< until EXEC
  immediate, ///< MULTI, EXEC and the like
  forbidden,
};

/// A command's metadata and, for a local command, its handler.
struct command_def {
  store::command_info info;
  void (*run)(local_context&);
  redis::in_multi in_multi = in_multi::queued;
  bool requires_auth = true;
  bool is_sensitive = false;     ///< its arguments are hidden from MONITOR and SLOWLOG
  bool selects_database = false; ///< SELECT
  bool is_barrier = false;       ///< runs only after the client's earlier commands have completed
  /// Allowed in RESP2 subscriber mode, where replies cannot be distinguished from messages.
  bool allowed_for_subscribers = false;
};

std::span<const command_def> pubsub_commands();
std::span<const command_def> client_commands();
std::span<const command_def> admin_commands();
std::span<const command_def> command_commands();
std::span<const command_def> connection_commands();
std::span<const command_def> redis_cluster_commands();
std::span<const command_def> unsupported_commands();
std::span<const command_def> sentinel_commands();
std::span<const command_def> server_commands();
std::span<const command_def> transaction_commands();

/// Parses the argument of SELECT. Returns nullopt if it is not a valid database index.
std::optional<int> parse_database(std::string_view index);

struct command_statistics {
  std::uint64_t calls = 0;
  std::chrono::microseconds time{0}; ///< total latency, from arrival to reply
  std::uint64_t rejected = 0;        ///< rejected before execution
  std::uint64_t failed = 0;
};

struct registered_command {
  command_def definition; ///< `run` is null for store commands
  /// Set for containers such as CONFIG. A container can also be callable itself, as COMMAND is.
  std::vector<registered_command*> subcommands;
  bool is_callable = true;
  command_statistics statistics;

  const store::command_info& info() const { return definition.info; }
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
  void add(const command_def& definition);

  registered_command help_; ///< the HELP subcommand, shared by all containers
  std::deque<registered_command> commands_;
  std::unordered_map<std::string_view, registered_command*> by_name_;
  std::vector<registered_command*> all_;
};

} // namespace troupe::redis
