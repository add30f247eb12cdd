#pragma once
#include "actors/runtime/host.hpp"

namespace troupe::app {

enum class log_format : unsigned char { text, json };

/// If the text is not valid UTF-8, which JSON requires, replaces its non-ASCII bytes with question marks.
std::string force_utf8(std::string text);

/// Returns a thread-safe function that logs messages at least as severe as `threshold` to standard error.
/// Write errors are ignored.
/// @param node  its name, which is part of each JSON record
std::function<void(actors::log_level, const std::string&)>
make_logger(actors::log_level threshold, log_format format, const std::string& node);

} // namespace troupe::app
