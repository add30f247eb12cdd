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
class server;

/// The execution context of a local command.
struct call {
  connection& client;
  redis::server& server;
  words arguments; ///< including the command name
  kv::reply& answer;
};

/// How a command behaves inside MULTI.
enum class in_multi : unsigned char {
  waits,   ///< until EXEC
  at_once, ///< MULTI, EXEC and the like
  refused,
};

/// A command's metadata and, for a local command, its handler.
struct own_command {
  kv::command_info info;
  void (*run)(call&);
  redis::in_multi in_multi = in_multi::waits;
  bool needs_password = true;
  bool is_secret = false;       ///< its arguments are hidden from MONITOR and SLOWLOG
  bool selects = false;         ///< SELECT
  bool is_after_others = false; ///< runs only after the client's earlier commands have completed
  /// Allowed in RESP2 subscriber mode, where replies cannot be distinguished from messages.
  bool is_for_subscribers = false;
};

std::span<const own_command> channel_commands();
std::span<const own_command> client_commands();
std::span<const own_command> cluster_commands();
std::span<const own_command> command_commands();
std::span<const own_command> connection_commands();
std::span<const own_command> redis_cluster_commands();
std::span<const own_command> refused_commands();
std::span<const own_command> sentinel_commands();
std::span<const own_command> server_commands();
std::span<const own_command> transaction_commands();

/// Parses the argument of SELECT. Returns nullopt if it is not a valid database index.
std::optional<int> parse_database(std::string_view number);

struct command_statistics {
  std::uint64_t calls = 0;
  std::chrono::microseconds time{0}; ///< total latency, from arrival to reply
  std::uint64_t rejected = 0;        ///< rejected before execution
  std::uint64_t failed = 0;
};

struct known_command {
  own_command row; ///< `run` is null for store commands
  /// Set for containers such as CONFIG. A container can also be callable itself, as COMMAND is.
  std::vector<known_command*> subcommands;
  bool is_command = true;
  command_statistics statistics;

  const kv::command_info& info() const { return row.info; }
};

class command_table {
 public:
  command_table(service s, std::span<const kv::command_info* const> of_state);
  command_table(const command_table&) = delete;
  command_table& operator=(const command_table&) = delete;

  /// Case-insensitive lookup. Write a subcommand as `CONFIG GET` or `config|get`. Returns null if unknown.
  known_command* find(std::string_view name);
  /// Looks up the command of a request, without checking its arity. If unknown, returns null and sets
  /// `error`.
  known_command* find(words called, std::string& error);

  /// Sorted by name, including subcommands.
  const std::vector<known_command*>& all() const { return all_; }

 private:
  void add(const own_command& row);

  known_command help_; ///< the HELP subcommand, shared by all containers
  std::deque<known_command> commands_;
  std::unordered_map<std::string_view, known_command*> by_name_;
  std::vector<known_command*> all_;
};

} // namespace troupe::redis
