#pragma once

#include <string>
#include <string_view>

namespace troupe::store::lua {

/// The SHA-1 digest as 40 lower-case hex digits, which identifies a script for EVALSHA.
std::string sha1_hex(std::string_view text);

} // namespace troupe::store::lua
