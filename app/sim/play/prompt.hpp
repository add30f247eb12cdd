#pragma once

#include "testkit/cluster/drills/parsed_drill.hpp"

namespace troupe::sim {

/// Runs each line of standard input as it arrives, and returns the drill that they form. At a terminal, a
/// mistake changes nothing, and the result passes; it is nullopt if no replica was started. Other input ends
/// at the first statement that fails, and throws parse_error at an invalid one.
/// @param verbose  prints every message, instead of only replies and changes of role
std::optional<testkit::drills::parsed_drill> run_standard_input(bool verbose);

} // namespace troupe::sim
