#pragma once
// What a command of the replication stream does to which keys.

#include "server/admin/import/command_stream.hpp"

#include <initializer_list>

namespace troupe::admin {

struct command_keys {
  std::vector<key_name> read; ///< and not written
  std::vector<key_name> written;
};

/// Ignores case.
bool is_one_of(std::string_view word, std::initializer_list<std::string_view> choices);

/// Whether an error reply concerns only its command, which has had no effect. Other errors, such as OOM,
/// NOPERM and TIMEOUT, would hit the next command as well.
bool is_rejection(std::string_view error);

/// Returns nullopt if Troupe does not have the command.
std::optional<command_keys> keys_of(const replicated_command& command);
/// False for what a master replicates although it changes no key and no library, such as PUBLISH.
bool is_write(const arg_list& args);
/// Whether the effect of the command is independent of what its keys held before.
/// @param args  as `translate` produces them
bool replaces_keys(const arg_list& args);
/// Where RENAME, RENAMENX, COPY or MOVE puts its key; nullopt for other commands.
std::optional<key_name> destination_of(const replicated_command& command);
/// The arguments of SWAPDB; nullopt for other commands.
std::optional<std::pair<std::uint64_t, std::uint64_t>> swapped_databases(const arg_list& args);

} // namespace troupe::admin
