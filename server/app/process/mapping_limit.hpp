#pragma once

namespace troupe::app {

/// Keeps the calling thread's heap from using up the mappings that `vm.max_map_count` allows the process.
///
/// Under `ulimit -d`, jemalloc unmaps freed pages, and each gap splits a mapping in two. Once half of the
/// allowed mappings exist, further small gaps stay mapped: jemalloc returns their pages to the system, and
/// reuses their addresses. Does nothing without `ulimit -d`, or without jemalloc.
void limit_heap_mappings();

} // namespace troupe::app
