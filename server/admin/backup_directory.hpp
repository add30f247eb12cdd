#pragma once
// Backups by their paths, and their descriptions. All functions throw disk_error.

#include "server/admin/slot_coverage.hpp"
#include "server/recovery/backup_files.hpp"

#include <string>

namespace troupe::admin {

using disk::backup_manifest;
using recovery::verified_backup;

/// Null unless it is the backup of a shard.
const slot_list* slots_of_backup(const cluster::backup_header& header);

/// `index 7 (2026-01-31 12:00:00 UTC)`
std::string describe_end(const cluster::backup_header& header);
/// The end, the number of keys, a shard's slots and the checksum.
std::string describe_backup(const backup_manifest& manifest);

/// Writes the data, reads it back to verify it, and only then gives the directory its name. Reports its
/// progress on standard error. Propagates the exceptions of `data`.
/// Several threads may call it at once.
/// @param directory  absent or empty
backup_manifest write_backup(const cluster::backup_header& header, snapshot_writer& data,
                             std::string directory);

/// Like `write_backup`, but the result is a data directory, on which a server can start.
backup_manifest restore_backup(const verified_backup& source, std::string directory);

/// See `recovery::verify_backup`.
verified_backup verify_backup(const std::string& directory);

} // namespace troupe::admin
