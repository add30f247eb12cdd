#pragma once
// Helpers for the text that clients send, and the errors that several parts send back.

#include "server/store/text/ascii.hpp"

namespace troupe::resp {

using store::equals_ignore_case;

/// Case-insensitive glob match for the name of a command or parameter. A very long pattern matches nothing.
/// @param name  in lowercase
bool matches_ignore_case(std::string_view pattern, std::string_view name);

/// Allows printable ASCII except spaces, which separate the fields of CLIENT LIST.
constexpr bool is_valid_name(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c >= '!' && c <= '~'; });
}
inline constexpr std::string_view invalid_name_error =
    "ERR Client names cannot contain spaces, newlines or special characters.";

/// Whether `address`, with or without a port, is a loopback address.
bool is_loopback(std::string_view address);

} // namespace troupe::resp
