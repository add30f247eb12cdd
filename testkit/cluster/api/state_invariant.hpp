#pragma once

#include "troupe/protocol/state_machine.hpp"
#include "troupe/testkit/check/replay/step.hpp"

#include <functional>
#include <optional>
#include <string>

namespace troupe::testkit {

/// Checks a state that `make_state` has created, initially and after each write and read. Returns what is
/// wrong with it, or nullopt. It must not change the state.
using state_invariant = std::function<std::optional<std::string>(state_machine&)>;

/// A check of a step sees more: each command with its reply, and the states before and after it.
using replay::step;
using replay::step_check;

} // namespace troupe::testkit
