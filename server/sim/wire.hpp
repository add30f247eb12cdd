#pragma once
// The client's side of RESP2 and RESP3, for simulated clients.

#include "protocol/command.hpp"
#include "server/store/reply.hpp"

#include <cstdint>
#include <string>
#include <string_view>

namespace troupe::testkit::wire {

std::string encode(const command& request);
std::string bulk(std::string_view text);

/// Parses the integer at the start of `text`; 0 if there is none.
std::int64_t leading_number(std::string_view text);
/// The string that ends a reply, or "" if that is null. Precondition: the string has no line break.
std::string_view last_bulk(std::string_view reply);

} // namespace troupe::testkit::wire
