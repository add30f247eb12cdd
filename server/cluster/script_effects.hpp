// What the log carries instead of a script. See docs/decisions/0021-script-effects.md.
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
  static constexpr std::string_view type_name = "replay_command";
  static constexpr std::uint8_t code = 1;
  database_index database = 0;
  troupe::command command;
  static constexpr auto fields() {
    return std::tuple{field{"database", &replay_command::database},
                      field{"command", &replay_command::command}};
  }
};

/// Adds a script to the script cache. A node compiles it when it first runs it.
struct cache_script {
  static constexpr std::string_view type_name = "cache_script";
  static constexpr std::uint8_t code = 2;
  std::string sha1; ///< 40 lower-case hex digits
  std::string body;
  bool is_pinned = false; ///< loaded by SCRIPT LOAD, and so never evicted
  static constexpr auto fields() {
    return std::tuple{field{"sha1", &cache_script::sha1}, field{"body", &cache_script::body},
                      field{"is_pinned", &cache_script::is_pinned}};
  }
};

/// A function that a library registers with redis.register_function.
struct library_function {
  static constexpr std::string_view type_name = "library_function";
  std::string name;
  std::optional<std::string> description;
  std::vector<std::string> flags;
  static constexpr auto fields() {
    return std::tuple{field{"name", &library_function::name},
                      field{"description", &library_function::description},
                      field{"flags", &library_function::flags}};
  }
};

/// Adds a function library, or replaces the one with this name.
struct register_library {
  static constexpr std::string_view type_name = "register_library";
  static constexpr std::uint8_t code = 3;
  std::string name;
  std::string sha1; ///< of the source
  std::string source;
  std::vector<library_function> functions;
  static constexpr auto fields() {
    return std::tuple{field{"name", &register_library::name}, field{"sha1", &register_library::sha1},
                      field{"source", &register_library::source},
                      field{"functions", &register_library::functions}};
  }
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
  static constexpr std::string_view type_name = "reported_command";
  static constexpr std::uint8_t code = 8;
  database_index database = 0;
  troupe::command command;
  static constexpr auto fields() {
    return std::tuple{field{"database", &reported_command::database},
                      field{"command", &reported_command::command}};
  }
};

/// The script's further commands are too large to report.
struct report_truncated {
  static constexpr std::string_view type_name = "report_truncated";
  static constexpr std::uint8_t code = 9;
  static constexpr auto fields() { return std::tuple{}; }
};

/// The only effect of a request that has been rolled back, and is `outcomes::misdirected`.
struct unserved_slot {
  static constexpr std::string_view type_name = "unserved_slot";
  static constexpr std::uint8_t code = 10;
  hash_slot slot = 0;
  bool retries_here = false;
  static constexpr auto fields() {
    return std::tuple{field{"slot", &unserved_slot::slot},
                      field{"retries_here", &unserved_slot::retries_here}};
  }
};

using script_effect = std::variant<replay_command, cache_script, register_library, access_denied,
                                   reported_command, report_truncated, unserved_slot>;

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
  static constexpr std::string_view type_name = "script_effects";
  static constexpr std::uint8_t code = 6;
  std::vector<script_effect> effects;
  std::string reply; ///< in the format of server/store/reply.hpp
  reply_status status = reply_status::succeeded;
  static constexpr auto fields() {
    return std::tuple{field{"effects", &script_effects::effects}, field{"reply", &script_effects::reply},
                      field{"status", &script_effects::status}};
  }
};

/// The reply to a tried write that its origin has stopped retransmitting; see `outbox::on_leader_lost`.
inline constexpr std::string_view abandoned_script_error =
    "-ERR The leader changed twice while this request was pending; this command had no "
    "effect\r\n";

} // namespace troupe::cluster
