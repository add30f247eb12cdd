#pragma once

#include "troupe/protocol/state_machine.hpp"

#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace troupe::replay {

/// One execution of a write or a read, in a replay of the log.
struct step {
  const troupe::command& command;
  std::string_view reply;
  state_machine& before; ///< two instances from `make_state`, which a check must not change
  state_machine& after;
  wall_time time; ///< that the command was given
};

/// Returns what is wrong with a step, or nullopt.
using step_check = std::function<std::optional<std::string>(const step&)>;

} // namespace troupe::replay
