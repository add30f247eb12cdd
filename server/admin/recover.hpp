#pragma once

#include "app/command_line.hpp"

namespace troupe::app {

/// Adds the `recover` subcommand, which runs during parsing and stores its exit status in `status`.
void add_recover_command(CLI::App& app, int& status);

} // namespace troupe::app
