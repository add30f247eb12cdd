#pragma once
// Shared by the exporters that output a client history.

#include "testkit/check/trace/client_history.hpp"

namespace troupe::trace {

/// Finishes the collector. Throws export_error if the history is empty, contains unsupported commands, or
/// depends on truncated values.
client_history finish_history(history_collector& clients);

} // namespace troupe::trace
