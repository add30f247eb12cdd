#pragma once
#include "actors/runtime/environment.hpp"

namespace troupe::app {

/// Returns a thread-safe function that logs messages at least as severe as `threshold` to standard error.
/// Write errors are ignored.
std::function<void(actors::log_level, const std::string&)> make_logger(actors::log_level threshold);

} // namespace troupe::app
