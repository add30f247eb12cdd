#pragma once
// Host names do not depend on case (RFC 4343). They still keep their spelling, which is part of stored data
// and of a cluster's name.

#include <algorithm>
#include <string_view>

namespace troupe {

/// Compares two hosts, or two addresses with their ports. The zone in `fe80::1%eth0` does depend on case.
inline bool is_same_host(std::string_view a, std::string_view b) {
  const auto lower = [](char letter) { return letter >= 'A' && letter <= 'Z' ? letter - 'A' + 'a' : letter; };
  return a.find('%') != a.npos ? a == b : std::ranges::equal(a, b, {}, lower, lower);
}

} // namespace troupe
