#pragma once
// Checks that a state machine keeps the contract of protocol/state_machine.hpp. It needs no faults, because
// it compares instances directly, and does not wait for two replicas to diverge.

#include "testkit/check/replay/replay.hpp"

#include <optional>

namespace troupe::replay {

/// Returns what is wrong with a state, or nullopt.
using state_check = std::function<std::optional<std::string>(state_machine&)>;

/// Replays the log and the reads, as `check` does, on three instances. The second must behave like the first,
/// and so must the third, which is repeatedly restored from its own snapshot. Returns the first violation.
/// Exceptions from `make_state`, or from saving the initial state, propagate.
/// @param invariant  optional; gets the first instance, initially and after each command. A bug in `apply` is
///                   thus found before an instance that has loaded a snapshot behaves differently
std::optional<violation> check_machine(const recorded_run& run, const state_check& invariant = {});

/// Like `check_machine`, but checks only the invariant. All exceptions propagate.
/// @param current  see `check`
std::optional<violation> check_invariant(const recorded_run& run, const state_check& invariant,
                                         request_id& current);

/// Finds a read whose reply a replay of the log gives in no state at all, as when it depends on the time of
/// day. It tries each read after each write, so call it only for a run that has failed.
std::optional<violation> find_irreproducible_read(const recorded_run& run);

} // namespace troupe::replay
