#pragma once
#include "app/replica/arguments.hpp"

namespace troupe::app {

/// Runs a replica until SIGTERM or SIGINT, or until the simulator closes the connection.
/// @returns the exit status
int serve(const replica_arguments& arguments);

} // namespace troupe::app
