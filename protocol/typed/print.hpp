#pragma once
// Shows typed commands and replies with the names of their fields, without the user's code.

#include "protocol/command.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::typed {

/// Returns a document as one printable line, such as `{amount: 30, from: "ann"}`, `70`, `error(no_funds)` or
/// `(refused)`. Returns nullopt if the bytes are no document.
/// @param limit  the line is cut after about so many bytes, and then ends in "..."
/// @param is_whole  false for the first part of a document, which is printed as far as it goes
std::optional<std::string> print(std::string_view document, std::size_t limit = 512, bool is_whole = true);

/// The same for a command: `transfer{amount: 30, from: "ann", to: "bob"}`.
std::optional<std::string> print(const command& cmd, std::size_t limit = 512);

/// Returns the first strings, numbers and enumerators of a document, at any depth. Strings are not quoted.
std::vector<std::string> values_of(std::string_view document, std::size_t limit = 64, bool is_whole = true);

} // namespace troupe::typed
