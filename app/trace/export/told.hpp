#pragma once
// What clients were told, for those exports that are about nothing else.

#include "testkit/check/trace/history_of.hpp"

namespace troupe::trace {

/// All of it. Throws export_error where a history of reads and writes can't have everything that matters.
client_history take_whole_history(history_collector& clients);

} // namespace troupe::trace
