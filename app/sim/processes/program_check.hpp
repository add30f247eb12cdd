#pragma once

#include "app/sim/processes/preload/shared_state.hpp"

#include <filesystem>

namespace troupe::sim {

/// Finds out how the preloaded library can intercept the system calls of a program, or of a script's
/// interpreter. Throws needs_real_time if it cannot.
preload::program_kind classify_program(const std::filesystem::path& program);

/// Throws needs_real_time for a static program that is more than a helper.
[[noreturn]] void refuse_static_program(const std::filesystem::path& program);

} // namespace troupe::sim
