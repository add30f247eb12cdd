#pragma once
#include "app/command_line.hpp"

namespace troupe::app {

/// Adds `status`, which sets `status` to 0 if the cluster is healthy, 1 if it is degraded, and 2 if it is
/// unavailable through the given node.
void add_status_command(CLI::App& app, int& status);

} // namespace troupe::app
