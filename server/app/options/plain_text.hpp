#pragma once
// Text that has passed through a word processor, a web page or another operating system looks right, but has
// other bytes. In the name of the data directory, they would make a server start empty.

#include "app/command_line.hpp"

#include <string>
#include <string_view>

namespace troupe::app {

/// Turns every kind of line end into a line feed.
std::string with_plain_lines(std::string_view text);

/// Describes the first character that is invisible or resembles ASCII punctuation, and the remedy. Empty if
/// there is none. The result does not repeat the text, which may be a password.
std::string describe_misleading_character(std::string_view text);

/// Whether the option names a file or a directory.
bool takes_path(const CLI::Option& option);

/// Throws an option_error if the value has a misleading character. A path that exists is taken as it is.
void require_plain_value(const CLI::Option& option, const std::string& value);

} // namespace troupe::app
