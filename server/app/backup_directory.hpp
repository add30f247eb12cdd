#pragma once
// A backup is the data directory of a single-node cluster that has never run: one snapshot, an empty log and
// a manifest (decision 34). All functions throw disk_error.

#include "protocol/raft/snapshot.hpp"
#include "protocol/state_machine.hpp"
#include "server/cluster/backup_stream.hpp"

#include <memory>
#include <string>

namespace troupe::disk {
class file_system;
}

namespace troupe::app {

/// Exists from before the log is created until a server first opens the directory.
struct backup_manifest {
  static constexpr std::string_view type_name = "backup";
  bool is_complete = false;
  cluster::backup_header header{};
  std::uint64_t checksum = 0; ///< of the snapshot's data, by `stable_hasher`
  static constexpr auto fields() {
    return std::tuple{field{"is_complete", &backup_manifest::is_complete},
                      field{"header", &backup_manifest::header},
                      field{"checksum", &backup_manifest::checksum}};
  }
};

/// `index 7 (2026-01-31 12:00:00 UTC)`
std::string describe_end(const cluster::backup_header& header);
/// The end, the number of keys and the checksum.
std::string describe_backup(const backup_manifest& manifest);

/// Writes the data, reads it back to verify it, and only then gives the directory its name. Reports its
/// progress on standard error. Propagates the exceptions of `data`.
/// @param directory  absent or empty
backup_manifest write_backup(const cluster::backup_header& header, snapshot_writer& data,
                             std::string directory);

struct verified_backup {
  backup_manifest manifest;
  std::unique_ptr<snapshot_writer> data; ///< reads the snapshot again
};
/// Checks all checksums, and parses the snapshot as a server would, but keeps only one key in memory.
verified_backup verify_backup(const std::string& directory);

/// Whether the directory has a manifest. Throws if the backup is incomplete.
bool is_backup(disk::file_system& files);

/// Turns a backup into an ordinary data directory with a new cluster name, so that copies of one backup never
/// belong to the same cluster. Returns false, and changes nothing, if the directory is not a backup.
bool adopt_backup(const std::string& directory);

/// Whether `adopt_backup` has marked the directory, and `clear_restored_marker` has not been called since.
bool has_restored_marker(const std::string& directory);
/// Ignores errors: the next start tries again.
void clear_restored_marker(const std::string& directory);

} // namespace troupe::app
