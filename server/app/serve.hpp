#pragma once
#include "server/app/arguments.hpp"

namespace troupe::app {

/// Serves until SIGTERM or SIGINT. Returns the exit status.
int serve(const server_arguments& args);

} // namespace troupe::app
