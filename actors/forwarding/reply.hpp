#pragma once
// The answer to a command that was submitted at a `troupe::node`.

#include <string>
#include <string_view>

namespace troupe {

/// What has become of a command.
enum class outcome {
  ok,        ///< it was executed, once
  no_effect, ///< it was not executed and never will be, or it is a read that got no answer
  unknown ///< a write may have been executed, or may still be: once, and before any later write of its node
};

/// Returns the enumerator's name.
constexpr std::string_view to_string(outcome result) {
  return result == outcome::ok ? "ok" : result == outcome::no_effect ? "no_effect" : "unknown";
}

struct reply {
  troupe::outcome outcome = outcome::unknown;
  std::string value; ///< with `ok`, the state machine's reply; otherwise one sentence that says why not
};

} // namespace troupe
