#pragma once
// A backup has the files of a single-node cluster that has never run: one snapshot, an empty log and
// a manifest (server/docs/design/storage.md). All functions throw disk_error, and several threads may call
// them at once.

#include "protocol/state_machine.hpp"
#include "server/disk/backup_manifest.hpp"

#include <functional>
#include <memory>

namespace troupe::recovery {

/// Called after each chunk of the data.
struct progress_hooks {
  std::function<void(std::uint64_t bytes)> on_copied = [](std::uint64_t) {};
  std::function<void(std::uint64_t percent)> on_verified = [](std::uint64_t) {};
};

/// Writes the data into an empty directory, reads it back, and only then marks the backup as complete.
/// Propagates the exceptions of `data`.
disk::backup_manifest write_backup(disk::file_system& files, const cluster::backup_header& header,
                                   snapshot_writer& data, const progress_hooks& progress = {});

struct verified_backup {
  disk::backup_manifest manifest;
  std::unique_ptr<snapshot_writer> data; ///< reads the snapshot again
};
/// Checks all checksums, and parses the snapshot as a server would, but keeps only one key in memory.
verified_backup verify_backup(disk::file_system& files, const progress_hooks& progress = {});

} // namespace troupe::recovery
