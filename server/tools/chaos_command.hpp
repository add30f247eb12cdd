#pragma once

#include "app/command_line.hpp"

namespace troupe::tools {

/// Adds the `chaos` subcommand for servers, which runs during parsing and stores its exit status in `status`.
void add_chaos_command(CLI::App& app, int& status);

} // namespace troupe::tools
