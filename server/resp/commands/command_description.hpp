#pragma once
// Encodes rows of the command table for COMMAND, with the names and the order of Redis 7.0.

#include "server/store/dispatch/command_info.hpp"
#include "server/store/reply.hpp"

#include <span>
#include <string_view>

namespace troupe::resp {

/// Appends one element of the reply to COMMAND INFO.
void describe_command(store::reply& out, const store::command_info& command,
                      std::span<const store::command_info* const> subcommands);

/// Appends the set of the flags' names.
void describe_key_flags(store::reply& out, store::key_flag flags);

} // namespace troupe::resp
