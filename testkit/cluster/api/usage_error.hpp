#pragma once

#include <stdexcept>

namespace troupe::testkit {

/// Reports a wrong argument or option, or a call that the cluster's state does not allow. The message begins
/// with the name of the call or the option. The call has had no effect, and the cluster remains usable.
class usage_error : public std::invalid_argument {
 public:
  using std::invalid_argument::invalid_argument;
};

} // namespace troupe::testkit
