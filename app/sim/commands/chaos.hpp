#pragma once

#include "app/sim/commands/chaos_session.hpp"

namespace troupe::sim {

/// Adds the `chaos` subcommand, which runs during parsing and stores its exit status in `status`.
void add_chaos_command(CLI::App& app, int& status,
                       const schedule_runner& runner = testkit::chaos::run_schedule);

} // namespace troupe::sim
