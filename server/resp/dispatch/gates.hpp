#pragma once
// The checks that a command passes before it runs or is queued. gates.cpp lists them in order.

#include "server/resp/dispatch/context.hpp"

namespace troupe::resp {

/// The gates of a command that is to run now.
verdict pass_gates_to_run(command_attempt& attempt);
/// The gates of a command that is to be queued until EXEC.
verdict pass_gates_to_queue(command_attempt& attempt);

} // namespace troupe::resp
