#pragma once
// Command metadata, used for dispatch, routing and the COMMAND replies.

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace troupe::kv {

class call;

enum class access : unsigned char {
  reads,      ///< reads the keyspace without modifying it
  writes,     ///< replicated; rejected above `maxmemory` (Redis flags WRITE and DENYOOM)
  frees,      ///< replicated; accepted above `maxmemory`; for scripts see oom.hpp
  connection, ///< handled by the connection or server, without the keyspace
};

constexpr bool changes_state(access a) { return a == access::writes || a == access::frees; }

/// The positions of the key arguments, as in COMMAND INFO: `first`, `first + step`, and so on up to `last`.
/// Position 0 is the command name. A negative `last` counts from the end (-1 is the last argument). All
/// fields are 0 for a command without keys.
struct key_places {
  int first = 0;
  int last = 0;
  int step = 0;
  bool has_destination = false; ///< argument 1 is a key in addition to these, as in ZUNIONSTORE
};

struct command_info {
  std::string_view name; ///< upper case; a subcommand includes its container: `OBJECT ENCODING`
  int arity;             ///< argument count including the name; -N means at least N
  kv::access access;
  key_places keys;
  std::string_view group;       ///< `string`, `hash` and so on
  std::string_view arguments;   ///< `key value [NX | XX] [GET]`: for help and fuzzing
  std::string_view summary;     ///< one sentence
  void (*run)(call&) = nullptr; ///< null if `actors/network/redis/` handles the command
  /// The argument at `keys.first` is `numkeys`, as in EVAL.
  bool has_numbered_keys = false;
  /// The run time grows with the size of the values, even if the reply is short. Scripts are charged for it.
  bool goes_through_values = false;
  /// For a blocking command such as BLPOP, the TYPE of value that it waits for; otherwise empty. The keyspace
  /// itself never blocks: it replies null if there is no data.
  std::string_view waits_for{};
  /// The keys are the first half of the arguments after STREAMS, as in XREAD.
  bool has_keys_behind_streams = false;
  /// The command set version that introduced the command. It is rejected as unknown until all nodes support
  /// that version.
  std::uint32_t since = 1;
};

/// EVAL, EVALSHA, FCALL and their read-only variants.
constexpr bool runs_script(const command_info& command) {
  return command.has_numbered_keys && command.group == "scripting";
}
constexpr bool runs_writable_script(const command_info& command) {
  return runs_script(command) && changes_state(command.access);
}

/// The latest command set version, not yet released. Increment it for the first command added after a
/// release.
inline constexpr std::uint32_t newest_version = 3;

/// Marks a command as introduced in `version`.
constexpr command_info since(std::uint32_t version, command_info row) {
  row.since = version;
  return row;
}
/// Marks all commands of a table as introduced in `version`.
template <std::size_t n>
constexpr std::array<command_info, n> since(std::uint32_t version, const command_info (&rows)[n]) {
  auto all = std::to_array(rows);
  for (auto& row : all)
    row.since = version;
  return all;
}

} // namespace troupe::kv
