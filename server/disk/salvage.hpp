#pragma once
#include "actors/disk/recover.hpp"

namespace troupe::disk {

/// For forced recovery: the newest intact snapshot, and the entries that follow it up to the first missing
/// one. Acknowledged entries may be absent, and uncommitted ones present. Changes nothing on disk.
/// @throws disk_error if a file cannot be read, or if there is neither a snapshot nor a first entry
raft::stored_state salvage(file_system& files);

} // namespace troupe::disk
