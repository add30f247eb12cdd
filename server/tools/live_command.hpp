#pragma once

#include "app/check/command.hpp"

namespace troupe::check {

/// See `server_support`.
void set_up_live_command(CLI::App& command, exit_status& status);

} // namespace troupe::check
