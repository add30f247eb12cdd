#pragma once

#include "app/command_line.hpp"
#include "testkit/cluster/chaos/run.hpp"

#include <functional>

namespace troupe::sim {

/// Executes a chaos schedule. Tests substitute one that always fails.
using schedule_runner = std::function<testkit::chaos::run_result(
    const testkit::chaos::schedule&, const testkit::chaos::event_logger&, trace::recorder*)>;

/// Adds the `chaos` subcommand, which runs during parsing and stores its exit status in `status`.
/// @param server  what troupe-server-tools runs instead of course replicas; null in troupe-sim
void add_chaos_command(CLI::App& app, int& status, const testkit::chaos::target* server,
                       const schedule_runner& runner = testkit::chaos::run_schedule);

} // namespace troupe::sim
