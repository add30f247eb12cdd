#pragma once
// Turns a command of the replication stream into commands that Troupe accepts from a client.

#include "server/app/import/command_stream.hpp"
#include "server/app/import/key_commands.hpp"

namespace troupe::app::migration {

/// Postpones expiry times by `expiry_delay`, removes options that only a replica accepts, and splits a
/// command that exceeds the size limit. Throws a std::runtime_error that names the command if it cannot.
void translate(replicated_command command, std::chrono::milliseconds expiry_delay, const command_sink& sink);

} // namespace troupe::app::migration
