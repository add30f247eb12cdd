#pragma once
// A course's client retries at once after a redirect or a failure, with a new MID. No record links the two,
// so this infers the link. Private to requests.cpp.

#include "testkit/check/trace/requests.hpp"

namespace troupe::trace {

/// Returns for each request the position of the earlier one of which it is a retry, or else its own.
/// @param requests  one for each MID, in the order of their first records
std::vector<std::size_t> find_retries(const std::vector<request>& requests);

} // namespace troupe::trace
