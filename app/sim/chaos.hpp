#pragma once

#include "app/command_line.hpp"
#include "testkit/cluster/chaos/run.hpp"

#include <functional>

namespace troupe::sim {

/// Executes a chaos schedule. Tests substitute one that always fails.
using player = std::function<chaos::outcome(const chaos::schedule&, const chaos::teller&, trace::recorder*)>;

/// Adds the `chaos` subcommand, which runs during parsing and stores its exit status in `status`.
void add_chaos_command(CLI::App& app, int& status, const player& play = chaos::play);

} // namespace troupe::sim
