#pragma once
// Base64 with padding (RFC 4648, section 4), for binary data in JSON and HTML.

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace troupe {

/// The length of `bytes` bytes in base64.
constexpr std::size_t base64_size(std::size_t bytes) { return (bytes + 2) / 3 * 4; }

std::string to_base64(std::string_view bytes);

/// Returns nullopt for any text that `to_base64` cannot produce.
std::optional<std::string> parse_base64(std::string_view text);

} // namespace troupe
