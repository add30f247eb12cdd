#pragma once

#include "server/store/limits/memory_budget.hpp"

namespace troupe::app {

/// Compares what each limit of this process counts with that limit: `ulimit -d`, the control group's, and the
/// host's memory. In a sanitizer build it is unlimited, because most of the memory is then the sanitizer's.
/// @param thread_heap_bytes  tells when to measure again; see `store::resource_gauges`
store::memory_budget& process_budget(std::int64_t (*thread_heap_bytes)());

} // namespace troupe::app
