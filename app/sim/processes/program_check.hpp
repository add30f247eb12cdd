#pragma once

#include <filesystem>

namespace troupe::sim {

/// Throws needs_real_time if the file is a program whose system calls the preloaded library cannot intercept,
/// or a script with such an interpreter.
void require_interceptable(const std::filesystem::path& program);

} // namespace troupe::sim
