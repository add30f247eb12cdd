#pragma once
// Helpers shared by the subcommands of troupe-trace.

#include "app/trace_input.hpp"
#include "testkit/trace/reader.hpp"

#include <string>
#include <vector>

namespace troupe::trace_app {

enum exit_status { success = 0, not_found = 1, bad_input = 2 };

using app::usage_error;

/// Formats a time since the start of the run in seconds: `1.234567`.
std::string format_seconds(std::int64_t ns);
/// Formats a duration with a suitable unit: `12.3 us`, `4.56 ms`.
std::string format_duration(std::int64_t ns);
/// The actor or link of a record: `0001/raft`, `0001->0002`.
std::string location_of(const trace::trace_record& record);
/// Formats a record as one line, without its timestamp.
std::string describe(const trace::trace_record& record);
/// Truncates UTF-8 text to `max_bytes` and appends an ellipsis if it was longer.
std::string ellipsize(std::string text, std::size_t max_bytes);

/// Returns a line for each of the record's decisions. Each begins with a newline and `indent` spaces.
std::string format_decisions(const trace::trace_record& record, std::size_t indent);

/// Calls real nodes by their names, as their logs do, and all other replicas by their ids.
trace::replica_namer namer_of_nodes(const trace::timeline& timeline);
/// Prints which id belongs to which member, if the trace has names.
void print_member_names(const trace::timeline& timeline);

/// Each function registers a subcommand, which stores its exit status in `status` when it runs.
void add_show(CLI::App& app, exit_status& status);
void add_explain(CLI::App& app, exit_status& status);
void add_stats(CLI::App& app, exit_status& status);
void add_diff(CLI::App& app, exit_status& status);
void add_html(CLI::App& app, exit_status& status);
void add_export(CLI::App& app, exit_status& status);

} // namespace troupe::trace_app
