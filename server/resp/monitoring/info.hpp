#pragma once
// The output of INFO.

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace troupe::resp {

class server_state;
struct node_status;

/// Formats `name:value` lines under section headings, as Redis does.
/// @param sections  case-insensitive names, or `all`, `everything` or `default`; empty means `default`
std::string format_info(server_state& server, std::span<const std::string_view> sections);

/// Like `format_info`, without the fields about connections and settings, which a script cannot access.
std::string format_script_info(const node_status& status, std::span<const std::string_view> sections);

/// Formats a size such as `1.91M`.
std::string human_bytes(std::uint64_t bytes);

} // namespace troupe::resp
