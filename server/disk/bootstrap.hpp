#pragma once
// The durable state of a node that has no id yet (decision 32). While the file `bootstrap` exists, the
// directory has never been used by Raft.

#include "actors/disk/disk_log.hpp"
#include "server/cluster/bootstrap.hpp"

namespace troupe::disk {

/// Whether the directory is empty, or holds an unfinished bootstrap.
/// @throws disk_error
bool must_bootstrap(file_system& files);

/// Returns the stored state, after storing one with `unused_id` if there is none.
/// @throws disk_error
cluster::bootstrap_state open_bootstrap_state(file_system& files, cluster::directory_id unused_id);

/// Creates the log and removes the stored state, which must have an outcome. After a crash at any step, call
/// it again.
/// @param founders  empty for a node that has joined
/// @throws disk_error
void complete_bootstrap(file_system& files, const log_identity& identity,
                        const std::vector<cluster::initial_member>& founders, log_options options = {});

} // namespace troupe::disk
