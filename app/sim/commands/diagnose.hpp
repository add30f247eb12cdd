#pragma once
// `troupe-sim diagnose`: finds out which of Raft's rules a replica breaks.

#include "app/program.hpp"

namespace troupe::sim {

/// @param status  receives the exit status if the subcommand runs
void add_diagnose_command(CLI::App& app, int& status);

} // namespace troupe::sim
