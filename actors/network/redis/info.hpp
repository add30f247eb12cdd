#pragma once
// What INFO says.

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace troupe::redis {

class server;

/// Lines `name:value` under headings, as Redis writes them.
/// @param sections  names in any case, or `all`, `everything`, `default`; none: what most want to see
std::string describe(server& s, std::span<const std::string_view> sections);

/// `1.91M`
std::string human_bytes(std::uint64_t bytes);

} // namespace troupe::redis
