#pragma once

#include "actors/disk/memory_storage.hpp"

#include <string>
#include <vector>

namespace troupe::testkit {

/// Checks that the state recovered after a crash is the durable state plus a prefix of the unsynced writes. A
/// locally taken snapshot may be missing if the entries it covers are still present. Returns a description of
/// the mismatch, or "".
///
/// @param durable  the state as of the last completed sync
/// @param unsynced  the later writes, in order
/// @param was_full  they did not fit, so a hard state and a snapshot among them may precede earlier entries
std::string check_recovered_state(actors::memory_storage durable,
                                  const std::vector<raft::storage_write>& unsynced,
                                  const raft::stored_state& recovered, bool was_full = false);

/// Copies that do not depend on the disk: with the snapshot's data, and with the evicted entries.
raft::snapshot_ptr read_into_memory(const raft::snapshot_ptr& snapshot);
raft::stored_state read_into_memory(const raft::stored_state& state);

} // namespace troupe::testkit
