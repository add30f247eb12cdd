#pragma once
// The table of all commands that the keyspace carries out.

#include "store/command_info.hpp"

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::kv {

/// Each data type has its rows beside its functions.
std::span<const command_info> internal_commands();
std::span<const command_info> key_commands();
std::span<const command_info> expiry_commands();
std::span<const command_info> string_commands();
std::span<const command_info> bitmap_commands();
std::span<const command_info> hyperloglog_commands();
std::span<const command_info> list_commands();
std::span<const command_info> hash_commands();
std::span<const command_info> set_commands();
std::span<const command_info> sorted_set_commands();
std::span<const command_info> combining_commands();
std::span<const command_info> sorting_commands();
std::span<const command_info> stream_commands();
std::span<const command_info> stream_read_commands();
std::span<const command_info> stream_group_commands();
std::span<const command_info> stream_info_commands();
std::span<const command_info> scripting_commands();
std::span<const command_info> function_commands();
std::span<const command_info> publishing_commands();

/// Every row, in the order of their names.
const std::vector<const command_info*>& all_commands();

/// A command's row, its name in any case; of a subcommand, both words: `OBJECT ENCODING`. Null: there is
/// none.
const command_info* find_command(std::string_view name);
/// The same, by the words that a client has sent. `OBJECT NOTHING` finds the row of OBJECT.
const command_info* find_command(std::span<const std::string_view> words);

/// Which of these words are keys. Precondition: there is no complaint about them.
std::vector<std::size_t> keys_of(const command_info& row, std::span<const std::string_view> words);

/// Positions in the arguments of XREAD or XREADGROUP; 0 if the option is missing.
struct stream_read_layout {
  std::size_t timeout = 0;   ///< the value of the last BLOCK option
  std::size_t first_key = 0; ///< the argument after STREAMS
};
/// Skips the values of options, so a group may be named `block`. Validation is left to the command.
stream_read_layout locate_stream_options(std::span<const std::string_view> args);

/// As Redis names it in error texts: `get`, `object|encoding`.
std::string shown_name(const command_info& row);
/// What `OBJECT HELP` answers, line by line.
std::vector<std::string> help(std::string_view container);
/// What is wrong with these words before anything is carried out, as the line of an error: an unknown
/// command, or a wrong number of arguments. Empty: nothing.
std::string complaint(const command_info* row, std::span<const std::string_view> words);

} // namespace troupe::kv
