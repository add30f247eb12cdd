#pragma once
#include "actors/runtime/host.hpp"

namespace troupe::common {

enum class log_format : unsigned char { text, json };

/// Returns a thread-safe function that logs messages at least as severe as `threshold` to standard error.
/// It never blocks, because event loops call it: a separate thread writes the lines, and the oldest ones are
/// dropped if that thread falls behind. Very long messages are truncated, and write errors are ignored.
/// @param node  its name, which is part of each JSON record
std::function<void(actors::log_level, const std::string&)>
make_logger(actors::log_level threshold, log_format format, const std::string& node);

/// The number of lines that this process has dropped because standard error did not accept them in time.
std::uint64_t dropped_log_lines();

/// Waits until the lines logged so far are written, but at most for a second. Call it before the process
/// exits, and before it writes to standard error directly. Async-signal-safe.
void flush_log();

} // namespace troupe::common
