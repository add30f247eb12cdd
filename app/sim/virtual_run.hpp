#pragma once
// Virtual mode: a discrete-event simulation with in-process replicas.

#include "actors/trace/recorder.hpp"
#include "app/sim/run_observer.hpp"
#include "app/sim/run_result.hpp"

namespace troupe::sim {

/// Runs one scenario deterministically: the same plan gives the same result and hash, with or without a
/// recorder. Several threads may call it concurrently.
run_result run_virtual(const run_plan& plan, run_observer& observer, trace::recorder* recorder = nullptr);

} // namespace troupe::sim
