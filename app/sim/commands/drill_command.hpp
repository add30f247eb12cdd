#pragma once

#include "actors/trace/fwd.hpp"
#include "app/program.hpp"

namespace troupe::testkit::drills {
struct parsed_drill;
}

namespace troupe::sim {

/// Adds the `drill` subcommand, which runs during parsing and stores its exit status in `status`.
void add_drill_command(CLI::App& app, int& status);

/// Returns the text of the trace that `run` records of a drill.
/// @param command  replays it
std::string trace_drill(const testkit::drills::parsed_drill& parsed, const std::string& command,
                        const std::function<void(trace::recorder&)>& run);

} // namespace troupe::sim
