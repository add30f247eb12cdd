#pragma once
// Assertions that stay enabled in release builds.

#include <fmt/format.h>

#include <stdexcept>
#include <string>

namespace troupe {

/// Thrown when a protocol invariant is violated. The replica must stop, because continuing could corrupt
/// data. `what()` describes the invariant and the state.
class invariant_violation : public std::logic_error {
 public:
  using std::logic_error::logic_error;
};

/// Throws `invariant_violation` with the formatted message if `condition` is false.
template <class... Args>
void require(bool condition, fmt::format_string<Args...> text, Args&&... args) {
  if (!condition) [[unlikely]]
    throw invariant_violation(fmt::format(text, std::forward<Args>(args)...));
}

} // namespace troupe
