#pragma once

#include "app/check/command.hpp"

namespace troupe::tools {

/// Adds the `live` subcommand, which runs during parsing and stores its exit status in `status`.
void add_live_command(CLI::App& app, check::exit_status& status);

} // namespace troupe::tools
