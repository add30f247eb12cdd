#pragma once

#include "app/sim/commands/chaos_session.hpp"
#include "testkit/cluster/chaos/replica_chaos.hpp"

namespace troupe::sim {

/// Executes a schedule of replicas. Tests substitute one that always fails.
using schedule_runner = std::function<testkit::chaos::run_result(
    const testkit::chaos::replica_schedule&, const testkit::chaos::event_logger&, trace::recorder*)>;

/// Adds the `chaos` subcommand, which runs during parsing and stores its exit status in `status`.
void add_chaos_command(
    CLI::App& app, int& status,
    const schedule_runner& runner = testkit::chaos::run_schedule<testkit::chaos::replica_schedule>);

} // namespace troupe::sim
