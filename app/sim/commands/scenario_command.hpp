#pragma once

#include "app/command_line.hpp"

namespace troupe::sim {

/// Adds the `scenario` subcommand, which runs during parsing and stores its exit status in `status`.
void add_scenario_command(CLI::App& app, int& status);

} // namespace troupe::sim
