#pragma once

// How much memory this process may use, and how it measures what it uses.

#include "server/store/limits/meter.hpp"

#include <cstdint>
#include <filesystem>
#include <optional>

namespace troupe::app {

/// The lowest memory limit of this process's control group and its ancestors, in bytes. Knows both versions.
/// @param root  where `proc/` and `sys/` are
std::optional<std::uint64_t> cgroup_memory_limit(const std::filesystem::path& root = "/");

/// The lower of that and `ulimit -d`, in bytes, and at most the host's memory. Without either limit, half of
/// the host's memory.
std::uint64_t process_memory_limit();

/// The default of `maxmemory-clients`.
std::uint64_t default_client_memory(std::uint64_t process_bytes);

/// Read jemalloc's counters, or those of a sanitizer, and the steady clock.
store::resource_gauges process_gauges();

/// Call before starting a thread. Unused stack space counts against `ulimit -d`.
void use_small_thread_stacks();

} // namespace troupe::app
