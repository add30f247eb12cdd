#pragma once
// Every command that a client can send: the state's, and those about connections and the server.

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

/// A command about the connection or the server, while it is carried out.
struct call {
  connection& client;
  redis::server& server;
  words arguments; ///< its name included
  kv::reply& answer;
};

enum class in_multi : unsigned char {
  waits,   ///< until EXEC
  at_once, ///< MULTI, EXEC and the like
  refused,
};

/// A row of the tables that stand beside the functions.
struct own_command {
  kv::command_info info;
  void (*run)(call&);
  redis::in_multi in_multi = in_multi::waits;
  bool needs_password = true;
  bool is_secret = false;       ///< MONITOR doesn't show it
  bool selects = false;         ///< a database, named by its argument
  bool is_after_others = false; ///< it has to see what earlier commands have done
  /// In RESP2, who listens to channels may say nothing else: answers and messages look alike there.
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

/// What SELECT takes; nothing if there is no such database.
std::optional<int> parse_database(std::string_view number);

struct command_statistics {
  std::uint64_t calls = 0;
  std::chrono::microseconds time{0}; ///< from its arrival to its answer
  std::uint64_t rejected = 0;        ///< never carried out
  std::uint64_t failed = 0;
};

struct known_command {
  own_command row; ///< `run` is null if the state carries it out
  /// The first word of others, such as CONFIG GET. It may be a command of its own as well, as COMMAND is.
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

  /// By name, in any case; of a subcommand both words, with a space or `|` between them. Null if there is
  /// none.
  known_command* find(std::string_view name);
  /// The command that these words call, which may be one too few or too many. Null if there is none; then
  /// `error` says so.
  known_command* find(words called, std::string& error);

  /// Subcommands included, in the order of their names.
  const std::vector<known_command*>& all() const { return all_; }

 private:
  void add(const own_command& row);

  known_command help_; ///< a subcommand of all that have any
  std::deque<known_command> commands_;
  std::unordered_map<std::string_view, known_command*> by_name_;
  std::vector<known_command*> all_;
};

} // namespace troupe::redis
