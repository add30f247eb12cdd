#pragma once

#include "testkit/check/replay/replay.hpp"
#include "testkit/check/replay/step.hpp"

namespace troupe::replay {

/// Replays the log and the reads, as `check` does, and returns the first step that `check_step` rejects. A
/// read is a step in each state that it may have seen. All exceptions propagate.
/// @param check_step  may be empty
/// @param current  see `check`
std::optional<violation> check_steps(const recorded_run& run, const step_check& check_step,
                                     request_id& current);

} // namespace troupe::replay
