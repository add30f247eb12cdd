#pragma once

#include "actors/disk/disk_log.hpp"
#include "actors/disk/memory_storage.hpp"
#include "testkit/cluster/api/usage_checks.hpp"
#include "testkit/cluster/simulation/virtual_disk.hpp"

namespace troupe::testkit {

/// Small sizes, so that a run covers segment rotation, snapshots with several syncs, and replay from disk.
inline constexpr disk::log_options small_segments{4'096, 512, 2'000};

/// Returns the one write that stores all of a state.
raft::storage_write as_write(const raft::stored_state& state);
/// Returns what the files hold. Throws `usage_error` unless they are an intact log of this member.
raft::stored_state read_stored_log(virtual_disk& files, replica_id member, call_name call = {});

/// What survives the crash of a machine, and its injected faults. `virtual_log` writes to it.
struct machine_storage {
  /// Replaces the disk. It gets a log with the contents of `durable`, unless the owner is `no_replica`.
  void format(std::uint64_t seed, replica_id host, const disk::log_identity& owner);
  /// Returns the disk. Throws `usage_error` if there is none.
  virtual_disk& files(call_name call = {});
  /// Returns what was durable, and leaves the model empty.
  actors::memory_storage forget();
  /// Loses what the end of a process loses.
  void end_process();
  /// Whether the process has seen an injected error.
  bool has_failed() const { return disk ? disk->has_failed() : fault == write_fault::has_failed; }
  bool has_lost_power() const { return disk && disk->is_interrupted(); }
  bool is_small() const { return disk && disk->capacity() != disk::unlimited_bytes; }

  // ---- damage. It needs an intact log of this member, and sets `undo_damage`.

  /// Corrupts one durable bit in any file, and returns the file's name. The last batch is excluded, because
  /// corruption there looks like a torn write.
  /// @param selector  any value; selects the file, byte and bit
  std::optional<std::string> flip_bit(replica_id member, std::uint64_t selector);
  /// Zeroes the last batch of a log that was closed cleanly. Returns whether it has.
  bool zero_log_tail(replica_id member);

  actors::memory_storage durable; ///< with a disk: the model of what the disk must contain
  std::optional<virtual_disk> disk;
  std::vector<raft::storage_write> unsynced; ///< writes since the last sync
  bool was_full = false;                     ///< the last sync did not fit
  /// Fault injection when there is no disk.
  enum class write_fault { none, next_fails, has_failed } fault = write_fault::none;
  std::uint64_t disk_count = 0;      ///< disks created so far
  std::function<void()> undo_damage; ///< set while the disk has injected damage
  duration latency{0};
};

} // namespace troupe::testkit
