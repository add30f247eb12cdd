#pragma once
// Runs a scenario against troupe-replica's actors, in this process and on virtual time.

#include "actors/trace/recorder.hpp"
#include "app/sim/runs/run_observer.hpp"
#include "app/sim/runs/run_result.hpp"

namespace troupe::sim {

/// Runs one scenario deterministically: the same plan gives the same result and hash, with or without a
/// recorder. Several threads may call it concurrently.
run_result run_actors(const run_plan& plan, run_observer& observer, trace::recorder* recorder = nullptr);

} // namespace troupe::sim
