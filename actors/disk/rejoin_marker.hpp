#pragma once
// Marks the directory of a node that has lost data and waits for a new id (server/docs/design/membership.md).

#include "actors/disk/disk_log.hpp"
#include "actors/disk/metadata_file.hpp"

namespace troupe::disk {

/// While this file exists, the node must not take part in Raft.
struct rejoin_marker {
  log_identity identity;          ///< the member to be replaced
  std::string evidence;           ///< describes the data loss, for the operator
  replica_id new_id = no_replica; ///< `no_replica` until the cluster has assigned one
  bool is_set_aside = false;      ///< all old files were moved: log files in the directory belong to `new_id`
  TROUPE_FIELDS("rejoin", identity, evidence, new_id, is_set_aside);
};

} // namespace troupe::disk
