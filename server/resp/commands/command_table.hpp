#pragma once
// Assembles the table of all commands that a client can send.

#include "server/resp/node/dispatch_table.hpp"
#include "server/store/dispatch/commands.hpp"

namespace troupe::resp {

/// The rows that only the Sentinel port has.
std::span<const store::command_info> sentinel_commands();

/// @param store_commands  tests pass a part of the store's table
port_commands
all_port_commands(std::span<const store::command_info* const> store_commands = store::all_commands());

} // namespace troupe::resp
