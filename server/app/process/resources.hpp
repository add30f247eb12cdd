#pragma once

// How much memory this process may use, and how it measures what it uses.

#include "server/store/limits/meter.hpp"

#include <cstdint>

namespace troupe::app {

/// In bytes.
std::uint64_t host_memory();

/// The memory from which the default limits follow, in bytes: the lower of the control group's limit and
/// `ulimit -d`, and at most the host's memory. Without either limit, half of the host's memory.
std::uint64_t process_memory_limit();

/// The default of `maxmemory-clients`.
std::uint64_t default_client_memory(std::uint64_t process_bytes);

/// Read jemalloc's counters, or those of a sanitizer, and the steady clock. The budget is `process_budget`.
store::resource_gauges process_gauges();

/// Returns the pages that jemalloc has kept from freed memory to the system. It would otherwise keep them for
/// about ten seconds, and they count against every limit. Does not allocate.
void purge_freed_pages();

/// Makes a failed `new` call `purge_freed_pages` and try again, before it calls the current new-handler,
/// which must be set. Only the router's thread watches the budget, so another one can reach `ulimit -d`
/// between two looks.
void purge_when_new_fails();

/// Call before starting a thread. Unused stack space counts against `ulimit -d`.
void use_small_thread_stacks();

} // namespace troupe::app
