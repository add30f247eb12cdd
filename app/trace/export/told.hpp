#pragma once
// Shared by the exporters that output a client history.

#include "testkit/check/trace/history_of.hpp"

namespace troupe::trace {

/// Finishes the collector. Throws export_error if the history is empty, contains unsupported commands, or
/// depends on truncated values.
client_history take_whole_history(history_collector& clients);

} // namespace troupe::trace
