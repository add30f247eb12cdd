#pragma once
// Shows typed commands and replies with the names of their fields, without the user's code.

#include "troupe/protocol/command.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::typed {

/// After about so many bytes, a printed document is cut by default.
inline constexpr std::size_t max_printed_bytes = 512;

struct printed_document {
  /// One printable line, such as `{amount: 30, from: "ann"}`, `70`, `error(no_funds)` or `(refused)`.
  std::string line;
  /// The strings, numbers and enumerators that the line shows in full, at any depth. Strings are not quoted.
  std::vector<std::string> values;
  bool is_abridged = false; ///< the line lacks a part of the document
};

/// Returns nullopt if the bytes are no document. The time that it takes does not grow with the data.
/// @param limit  the line is cut after about so many bytes, and then ends in "...". A string or a container
///   is cut after half of that, so that the fields after it are still shown
/// @param is_whole  false for the first part of a document, which is printed as far as it goes
std::optional<printed_document>
print_with_values(std::string_view document, std::size_t limit = max_printed_bytes, bool is_whole = true);

/// The same, but returns only the line.
std::optional<std::string> print(std::string_view document, std::size_t limit = max_printed_bytes,
                                 bool is_whole = true);
/// The same for a command: `transfer{amount: 30, from: "ann", to: "bob"}`.
std::optional<std::string> print(const command& cmd, std::size_t limit = max_printed_bytes);

/// Returns a command for an error message. A typed one is printed, and any other is `printable` and short.
std::string describe_command(const command& cmd);
/// The same for a reply. One that is not typed is quoted.
std::string describe_reply(std::string_view reply);
/// For two typed replies that differ, but print alike: returns a remark, such as ` (they first differ at byte
/// 900)`. Otherwise it is empty.
std::string describe_hidden_difference(std::string_view first, std::string_view second);

} // namespace troupe::typed
