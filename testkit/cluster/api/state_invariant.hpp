#pragma once

#include "troupe/protocol/state_machine.hpp"

#include <functional>
#include <optional>
#include <string>

namespace troupe::testkit {

/// Checks a state that `make_state` has created, initially and after each write and read. Returns what is
/// wrong with it, or nullopt. It must not change the state.
using state_invariant = std::function<std::optional<std::string>(state_machine&)>;

} // namespace troupe::testkit
