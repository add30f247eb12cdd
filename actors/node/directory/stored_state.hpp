#pragma once
// Reads the state out of a node's directory, or writes one into it, without a cluster.

#include "actors/disk/disk_log.hpp"
#include "actors/node/directory/founding.hpp"
#include "actors/node/types.hpp"
#include "protocol/state_machine.hpp"

namespace troupe::actors {

/// Implements `troupe::load_directory`.
loaded_state load_stored_state(disk::file_system& files, std::string_view application,
                               const state_machine_factory& make_state);

/// Returns the state with the position that a restored cluster begins at.
/// @throws std::invalid_argument if it has no state machine, a `problem`, an impossible position, or a later
///   version
loaded_state check_restorable(loaded_state loaded, std::uint32_t program_version = UINT32_MAX);

/// Implements `troupe::restore`. After a failure or a crash, no node starts on the directory, and the call
/// can be repeated.
/// @param files  locked by the caller
/// @param loaded  from `check_restorable`
void write_restored_directory(disk::file_system& files, const node_identity& identity,
                              const state_machine_factory& make_state, loaded_state loaded,
                              disk::log_options options = {});

} // namespace troupe::actors
