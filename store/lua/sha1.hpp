#pragma once

#include <string>
#include <string_view>

namespace troupe::kv::script {

/// In 40 hexadecimal digits: the name of a script.
std::string sha1_hex(std::string_view text);

} // namespace troupe::kv::script
