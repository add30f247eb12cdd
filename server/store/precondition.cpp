#include "server/store/precondition.hpp"

#include "protocol/invariant.hpp"

namespace troupe::store {

void fail_precondition(const char* file, int line) {
  throw invariant_violation(fmt::format("the precondition at {}:{} is violated", file, line));
}

} // namespace troupe::store
