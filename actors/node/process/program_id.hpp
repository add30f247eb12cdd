#pragma once
// Tells whether two nodes run the same code; see `node_options::program`.

#include "protocol/state_machine.hpp"

#include <optional>
#include <string_view>

namespace troupe::actors {

/// Hashes the version and the name, or if that is empty the executable and the type of the state machine.
/// Returns nullopt if the executable cannot be found, or if the state machine is in a shared library.
std::optional<std::uint64_t> program_id(std::string_view name, std::uint32_t version,
                                        const state_machine& state);

} // namespace troupe::actors
