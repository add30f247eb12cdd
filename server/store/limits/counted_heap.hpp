#pragma once

// Counts each thread's heap by hooks, for programs that do not use jemalloc: tests, fuzzers, the simulator
// and sanitizer builds. Linking the library `troupe_counted_heap` installs the hooks.

#include <cstdint>

namespace troupe::store::counted_heap {

/// The bytes that the calling thread has requested, minus those that it has freed. Differences between two
/// readings are repeatable. Without a sanitizer, only `operator new` is counted.
std::int64_t bytes();

/// The highest value of `bytes` since the last call.
std::int64_t take_peak();

} // namespace troupe::store::counted_heap
