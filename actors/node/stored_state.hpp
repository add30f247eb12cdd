#pragma once
// Reads the state out of a node's directory, without a cluster.

#include "actors/disk/file_system.hpp"
#include "actors/node/types.hpp"
#include "protocol/state_machine.hpp"

namespace troupe::actors {

/// Implements `troupe::load_directory`.
loaded_state load_stored_state(disk::file_system& files, std::string_view application,
                               const state_machine_factory& make_state);

} // namespace troupe::actors
