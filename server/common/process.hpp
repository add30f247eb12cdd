#pragma once

namespace troupe::app {

/// Sets the umask and the signal actions that both programs need. Call it first in main().
void prepare_process();

/// Sets the handler of SIGTERM and SIGINT.
void on_termination(void (*handler)(int));

} // namespace troupe::app
