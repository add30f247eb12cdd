// What the log carries instead of a script. See server/docs/design/scripts.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "protocol/command.hpp"
#include "protocol/fields.hpp"
#include "server/cluster/access.hpp"
#include "server/cluster/shards/slot_table.hpp"

namespace troupe::cluster {

/// The number that a client passes to SELECT.
using database_index = std::uint8_t;
inline constexpr database_index database_count = 16;

/// Selects between SCRIPT KILL and FUNCTION KILL.
enum class script_kind : std::uint8_t { script, function };

constexpr std::string_view to_string(script_kind kind) {
  return kind == script_kind::function ? "function" : "script";
}

/// A write or a PUBLISH that a script has executed.
struct replay_command {
  database_index database = 0;
  troupe::command command;
  TROUPE_CODED_FIELDS("replay_command", 1, database, command);
};

/// Adds a script to the script cache. A node compiles it when it first runs it.
struct cache_script {
  std::string sha1; ///< 40 lower-case hex digits
  std::string body;
  bool is_pinned = false; ///< loaded by SCRIPT LOAD, and so never evicted
  TROUPE_CODED_FIELDS("cache_script", 2, sha1, body, is_pinned);
};

/// Makes a cached script the last to be evicted.
struct touch_script {
  std::string sha1;
  TROUPE_CODED_FIELDS("touch_script", 11, sha1);
};

/// A function that a library registers with redis.register_function.
struct library_function {
  std::string name;
  std::optional<std::string> description;
  std::vector<std::string> flags;
  TROUPE_FIELDS("library_function", name, description, flags);
};

/// Adds a function library, or replaces the one with this name.
struct register_library {
  std::string name;
  std::string sha1; ///< of the source
  std::string source;
  std::vector<library_function> functions;
  TROUPE_CODED_FIELDS("register_library", 3, name, sha1, source, functions);
};

/// Which commands inside a script or transaction the client's node wants to learn about.
enum class command_report : std::uint8_t {
  none,
  reads, ///< for CLIENT TRACKING
  all,   ///< for MONITOR
};

constexpr std::string_view to_string(command_report report) {
  return report == command_report::none ? "none" : report == command_report::reads ? "reads" : "all";
}

/// A command that a script has called, if a `command_report` asks for it. It changes nothing. Its position
/// among the effects tells which writes it has seen.
struct reported_command {
  database_index database = 0;
  troupe::command command;
  TROUPE_CODED_FIELDS("reported_command", 8, database, command);
};

/// The script's further commands are too large to report.
struct report_truncated {
  TROUPE_CODED_FIELDS("report_truncated", 9);
};

/// The only effect of a request that has been rolled back, and is `outcomes::misdirected`.
struct unserved_slot {
  hash_slot slot = 0;
  bool retries_here = false;
  TROUPE_CODED_FIELDS("unserved_slot", 10, slot, retries_here);
};

using script_effect = std::variant<replay_command, cache_script, register_library, access_denied,
                                   reported_command, report_truncated, unserved_slot, touch_script>;

/// The part of an `outcome` that the log must carry.
enum class reply_status : std::uint8_t { succeeded, failed, transaction_aborted };

constexpr std::string_view to_string(reply_status status) {
  return status == reply_status::succeeded ? "succeeded"
         : status == reply_status::failed  ? "failed"
                                           : "transaction_aborted";
}

/// The outcome of a command that the leader has run in Lua, or the error of a write that it has refused.
/// Valid only at the log position and with the timestamp for which it was evaluated, unless it has no
/// effects.
struct script_effects {
  std::vector<script_effect> effects;
  std::string reply; ///< in the format of server/store/reply.hpp
  reply_status status = reply_status::succeeded;
  TROUPE_CODED_FIELDS("script_effects", 6, effects, reply, status);
};

/// The reply to a tried write that its origin has stopped retransmitting; see `outbox::on_leader_lost`.
inline constexpr std::string_view abandoned_script_error =
    "-ERR The leader changed twice while this request was pending; this command had no "
    "effect\r\n";

} // namespace troupe::cluster
