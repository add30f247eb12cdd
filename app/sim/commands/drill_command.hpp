#pragma once

#include "app/command_line.hpp"

namespace troupe::sim {

/// Adds the `drill` subcommand, which runs during parsing and stores its exit status in `status`.
void add_drill_command(CLI::App& app, int& status);

} // namespace troupe::sim
