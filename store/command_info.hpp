#pragma once
// All there is to know about a command. Whoever needs to know something about one asks its row in a table.

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace troupe::kv {

class call;

enum class access : unsigned char {
  reads,      ///< needs the state, and leaves it as it is
  writes,     ///< goes through the log
  frees,      ///< does, too, but is accepted beyond `maxmemory`; for scripts see oom.hpp
  connection, ///< is about the connection or the server, and never reaches the state
};

constexpr bool changes_state(access a) { return a == access::writes || a == access::frees; }

/// Which words are keys: those at `first`, `first + step` and so on up to `last`, counted from 0, which is
/// the command's name. A negative `last` counts from the end: -1 is the last word. No keys: all 0.
struct key_places {
  int first = 0;
  int last = 0;
  int step = 0;
  bool has_destination = false; ///< argument 1 is a key in addition to these, as in ZUNIONSTORE
};

struct command_info {
  std::string_view name; ///< in capitals; of a subcommand, both words: `OBJECT ENCODING`
  int arity;             ///< how many words, its name included; negative: at least so many
  kv::access access;
  key_places keys;
  std::string_view group;       ///< `string`, `hash` and so on
  std::string_view arguments;   ///< `key value [NX | XX] [GET]`: for people, and to make random commands
  std::string_view summary;     ///< one sentence
  void (*run)(call&) = nullptr; ///< null where `actors/network/redis/` carries it out
  /// As in EVAL: the word at `keys.first` says how many keys follow it.
  bool has_numbered_keys = false;
  /// It takes longer for larger values, even if its answer is short. Who counts what a script costs has to
  /// know.
  bool goes_through_values = false;
  /// As TYPE answers. A client waits until one of the keys holds such a collection, as with BLPOP. Empty: the
  /// command never waits. The keyspace itself always answers at once, and null if there is nothing.
  std::string_view waits_for{};
  /// As in XREAD: the keys are the first half of what follows the option STREAMS.
  bool has_keys_behind_streams = false;
  /// The version of the commands that it came with. Before all servers know that one, nobody knows the
  /// command.
  std::uint32_t since = 1;
};

/// EVAL, EVALSHA, FCALL and their read-only variants.
constexpr bool runs_script(const command_info& command) {
  return command.has_numbered_keys && command.group == "scripting";
}
constexpr bool runs_writable_script(const command_info& command) {
  return runs_script(command) && changes_state(command.access);
}

/// The newest version of the commands. It is not released yet: count it up for the first new command after
/// the release.
inline constexpr std::uint32_t newest_version = 3;

/// A row that came with this version.
constexpr command_info since(std::uint32_t version, command_info row) {
  row.since = version;
  return row;
}
/// Rows that all came with the same version.
template <std::size_t n>
constexpr std::array<command_info, n> since(std::uint32_t version, const command_info (&rows)[n]) {
  auto all = std::to_array(rows);
  for (auto& row : all)
    row.since = version;
  return all;
}

} // namespace troupe::kv
