#pragma once
// The registry of all store commands.

#include "server/store/dispatch/command_info.hpp"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::store {

/// Each file in commands/ defines its table next to its handlers.
std::span<const command_info> key_commands();
std::span<const command_info> acl_user_commands();
std::span<const command_info> expiry_commands();
std::span<const command_info> string_commands();
std::span<const command_info> bitmap_commands();
std::span<const command_info> hyperloglog_commands();
std::span<const command_info> list_commands();
std::span<const command_info> hash_commands();
std::span<const command_info> hash_expiry_commands();
std::span<const command_info> geo_commands();
std::span<const command_info> set_commands();
std::span<const command_info> sorted_set_commands();
std::span<const command_info> set_operation_commands();
std::span<const command_info> sort_commands();
std::span<const command_info> dump_commands();
std::span<const command_info> stream_commands();
std::span<const command_info> stream_read_commands();
std::span<const command_info> stream_group_commands();
std::span<const command_info> stream_info_commands();
std::span<const command_info> scripting_commands();
std::span<const command_info> function_commands();
std::span<const command_info> pubsub_commands();

/// All commands, sorted by name.
const std::vector<const command_info*>& all_commands();

/// Case-insensitive lookup. A subcommand includes its container: `OBJECT ENCODING`. Returns null if not
/// found.
const command_info* find_command(std::string_view name);
/// Lookup by request arguments. An unknown subcommand resolves to its container.
const command_info* find_command(std::span<const std::string_view> args);

/// Returns the key arguments, including shard channels. Precondition: `validate_command` accepts the
/// arguments.
std::vector<key_reference> find_keys(const command_info& info, std::span<const std::string_view> args);
/// Like `find_keys`, without the flags.
std::vector<std::size_t> key_positions(const command_info& info, std::span<const std::string_view> args);

/// Positions in the arguments of XREAD or XREADGROUP; 0 if the option is missing.
struct stream_read_layout {
  std::size_t timeout = 0;   ///< the value of the last BLOCK option
  std::size_t first_key = 0; ///< the argument after STREAMS
  std::size_t count = 0;     ///< the value of COUNT
  std::size_t group = 0;     ///< the name after GROUP
};
/// Skips the values of options, so a group may be named `block`. Validation is left to the command.
stream_read_layout locate_stream_options(std::span<const std::string_view> args);

/// The name that Redis uses in error messages: `get`, `object|encoding`.
std::string display_name(const command_info& info);
/// The lines of a container command's HELP reply. Precondition: the command exists.
std::vector<std::string> help_lines(std::string_view container);
/// Returns the error message for an unknown command (`info` is null) or a wrong argument count, or an empty
/// string if the request is valid.
std::string validate_command(const command_info* info, std::span<const std::string_view> args);

} // namespace troupe::store
