#pragma once
// Crash recovery: reads and validates a data directory without modifying it.

#include "actors/disk/file_system.hpp"
#include "actors/disk/record.hpp"
#include "actors/disk/segment_index.hpp"

#include <optional>
#include <string>
#include <vector>

namespace troupe::disk {

/// Durable data is missing or corrupt. The remedy depends on the program, so each adds its own advice.
struct log_damaged : disk_error {
  using disk_error::disk_error;
  /// Which file is damaged, and where.
  std::string evidence() const { return what(); }
};

/// The contents of the identity file, which keeps a replica from opening another replica's directory.
struct log_identity {
  replica_id self;
  std::vector<replica_id> cluster; ///< the initial members, sorted
  std::string cluster_name = {};   ///< contains no spaces; may be empty
  TROUPE_FIELDS("log_identity", self, cluster, cluster_name);
};

/// A file is written under this suffix and renamed when it is complete.
inline constexpr std::string_view temporary_suffix = ".new";

inline constexpr const char* identity_name = "identity";
std::string format_members(const std::vector<replica_id>& cluster);
std::string format_identity(const log_identity& identity);
/// @throws log_damaged if the file is corrupt, disk_error if it has another format version
log_identity read_identity(file_system& files);

struct segment_info {
  std::uint64_t number = 0;
  std::size_t bytes = 0;   ///< up to the end of the last complete record
  std::size_t records = 0; ///< excluding batch records
  std::size_t batches = 0;
  std::size_t last_batch_offset =
      0; ///< the offset of the last batch record; everything before it was durable
  std::size_t entries = 0;
  log_index last_entry = {}; ///< the highest entry index; 0 if none
  std::uint64_t key = 0;     ///< see batch_record
  std::size_t file_bytes = 0;
};

struct recovery_result {
  raft::stored_state state;
  position base; ///< the snapshot's position; (0, 0) if there is none
  std::vector<segment_info> segments;
  std::shared_ptr<segment_index> index; ///< also `state.source`
  /// The offset of the torn write that a crash left in the last segment, if any.
  std::optional<std::size_t> torn_at;
  std::size_t torn_bytes = 0; ///< from `torn_at` to the last non-zero byte
  /// Temporary files, and snapshots that are superseded or not referenced by the log.
  std::vector<std::string> obsolete_files;

  /// Whether no Raft state was ever written.
  bool is_unused() const {
    return state.entries.empty() && base == position{} && state.hard_state == raft::hard_state{};
  }
};

/// Reads the log and its snapshot. A torn tail is dropped, because it was never acknowledged.
///
/// @param self  the expected replica; `no_replica` accepts any
/// @param max_cached_bytes  committed entries beyond this `raft::memory_bytes` are evicted
/// @throws log_damaged, with file and offset, if durable data is corrupt or missing; disk_error if a
///   file cannot be read
recovery_result recover(file_system& files, replica_id self, std::size_t max_cached_bytes = SIZE_MAX);

/// Like recover(), but requires an existing log, and tolerates a replica that is writing to it.
recovery_result recover_existing(file_system& files, replica_id self);

/// The offset of the first intact batch record at or after `offset`. Everything before it was durable.
/// @param key  the segment's key; without one, a record that a client has forged matches too
std::optional<std::size_t> find_batch(std::string_view segment, std::optional<std::uint64_t> key,
                                      std::size_t offset);

/// Throws log_damaged for a missing file. `detail` explains why it should exist.
[[noreturn]] void throw_missing(const file_system& files, const std::string& name, std::string_view detail);

} // namespace troupe::disk
