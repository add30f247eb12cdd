#pragma once
// Recognizes the data of versions before 0.7.0. Its files have today's format, but its writes had other
// effects.

#include "actors/disk/file_system.hpp"

#include <cstdint>
#include <optional>

namespace troupe::disk {

/// Returns the cluster version for which a data directory or a backup must be refused, if there is one.
/// Changes nothing on disk. Damage that hides the version is left to whoever opens the log.
/// @throws disk_error if a file cannot be read, or has another format
std::optional<std::uint32_t> find_outdated_version(file_system& files);

} // namespace troupe::disk
