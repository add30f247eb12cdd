#pragma once
// The subcommands of troupe-admin. Each runs during parsing, and stores its exit status in `status`.

#include "app/command_line.hpp"

namespace troupe::admin {

/// The exit status is 0 if the cluster is healthy, 1 if it is degraded, and 2 if it is unavailable through
/// the given node.
void add_status_command(CLI::App& app, int& status);
/// Adds `backup`, `verify` and `restore`.
void add_backup_commands(CLI::App& app, int& status);
void add_recover_command(CLI::App& app, int& status);
/// Adds `import` and `compare`.
void add_import_commands(CLI::App& app, int& status);
void add_certificates_command(CLI::App& app, int& status);

} // namespace troupe::admin
