#pragma once
// The steps of a backup, which `recover` shares. They throw usage_error or disk_error.

#include "actors/disk/recover.hpp"
#include "app/command_line.hpp"
#include "server/store/replicated_store.hpp"

namespace troupe::admin {

void require_empty_target(const std::string& directory);

/// Reads the current log of a data directory, without modifying it. Throws if it is damaged.
raft::stored_state read_intact_log(disk::file_system& files, replica_id self);

/// Rebuilds the state from a snapshot and the entries that follow it.
class replayed_state {
 public:
  /// @param snapshot  null: the state before entry 1
  replayed_state(const std::string& directory, const disk::log_identity& owner,
                 const raft::snapshot_ptr& snapshot);
  /// @param max_writes  leaves out the later writes of a batch; no entry may follow then
  void apply(const raft::entry& entry, std::size_t max_writes = SIZE_MAX);
  /// The result must not outlive this object.
  store::backup_view take_backup();

 private:
  void apply_write(const raft::entry& entry, const cluster::log_payload* payload, std::size_t offset);

  store::replicated_store store_;
  disk::position applied_;
};

/// Tells the operator how to start a cluster from the directory.
void print_start_advice(const std::string& directory, const cluster::backup_header& header);

} // namespace troupe::admin
