#pragma once

#include "app/command_line.hpp"

namespace troupe::app {

/// Adds the subcommands `import` and `compare`, which run during parsing and store their exit status in
/// `status`.
void add_import_commands(CLI::App& app, int& status);

} // namespace troupe::app
