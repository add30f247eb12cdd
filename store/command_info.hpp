#pragma once
// Command metadata, used for dispatch, routing and the COMMAND replies.

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace troupe::store {

class command_context;

enum class access : unsigned char {
  read,            ///< reads the keyspace without modifying it
  write,           ///< replicated; rejected above `maxmemory` (Redis flags WRITE and DENYOOM)
  write_allow_oom, ///< replicated; accepted above `maxmemory`; for scripts see oom.hpp
  connection,      ///< handled by the connection or server, without the keyspace
};

constexpr bool changes_state(access mode) { return mode == access::write || mode == access::write_allow_oom; }

/// The positions of the key arguments, as in COMMAND INFO: `first`, `first + step`, and so on up to `last`.
/// Position 0 is the command name. A negative `last` counts from the end (-1 is the last argument). All
/// fields are 0 for a command without keys.
struct key_spec {
  int first = 0;
  int last = 0;
  int step = 0;
  bool has_destination = false; ///< argument 1 is a key in addition to these, as in ZUNIONSTORE
};

struct command_info {
  std::string_view name; ///< upper case; a subcommand includes its container: `OBJECT ENCODING`
  int arity;             ///< argument count including the name; -N means at least N
  store::access access;
  key_spec keys;
  std::string_view group;                      ///< `string`, `hash` and so on
  std::string_view arguments;                  ///< `key value [NX | XX] [GET]`: for help and fuzzing
  std::string_view summary;                    ///< one sentence
  void (*handler)(command_context&) = nullptr; ///< null if `actors/network/redis/` handles the command
  /// The argument at `keys.first` is `numkeys`, as in EVAL.
  bool has_numkeys = false;
  /// The run time grows with the size of the values, even if the reply is short. Scripts are charged for it.
  bool linear_cost = false;
  /// For a blocking command such as BLPOP, the TYPE of value that it waits for; otherwise empty. The keyspace
  /// itself never blocks: it replies null if there is no data.
  std::string_view blocks_on{};
  /// The keys are the first half of the arguments after STREAMS, as in XREAD.
  bool has_stream_keys = false;
  /// The command set version that introduced the command. It is rejected as unknown until all nodes support
  /// that version.
  std::uint32_t since = 1;
};

/// EVAL, EVALSHA, FCALL and their read-only variants.
constexpr bool runs_script(const command_info& command) {
  return command.has_numkeys && command.group == "scripting";
}
constexpr bool runs_writable_script(const command_info& command) {
  return runs_script(command) && changes_state(command.access);
}

/// The latest command set version, not yet released. Increment it for the first command added after a
/// release.
inline constexpr std::uint32_t latest_command_version = 3;

/// Marks a command as introduced in `version`.
constexpr command_info since(std::uint32_t version, command_info info) {
  info.since = version;
  return info;
}
/// Marks all commands of a table as introduced in `version`.
template <std::size_t n>
constexpr std::array<command_info, n> since(std::uint32_t version, const command_info (&commands)[n]) {
  auto result = std::to_array(commands);
  for (auto& info : result)
    info.since = version;
  return result;
}

} // namespace troupe::store
