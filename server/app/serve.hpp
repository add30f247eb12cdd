#pragma once
#include "server/app/options/arguments.hpp"

namespace troupe::app {

/// Founds, joins or reopens the node as needed, and serves until SIGTERM or SIGINT.
void run_node(server_arguments args, const actors::host& host);

} // namespace troupe::app
