#pragma once
// The subcommands that troupe-server had until 0.3.0. They still work, by running troupe-admin.

#include <array>

namespace troupe::app {

inline constexpr std::array admin_commands{"status",  "backup", "verify",  "restore",
                                           "recover", "import", "compare", "certificates"};

/// If the first argument is one of these, prints a notice and replaces this process with troupe-admin, from
/// this program's directory or else from PATH. Throws usage_error if that fails.
void forward_admin_command(int argc, char** argv);

} // namespace troupe::app
