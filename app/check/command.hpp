#pragma once
// Declarations shared by the troupe-check subcommands.

#include "actors/trace/fwd.hpp"
#include "app/program.hpp"

namespace troupe::check {

/// With several input files, the highest status wins.
enum exit_status { check_passed = 0, check_failed = 1, check_unknown = 2, bad_input = 3 };

using app::usage_error;

/// Each function registers a subcommand, which runs during parsing and stores its exit status in `status`.
/// `app` and `status` must outlive the parsing.
void add_history_command(CLI::App& app, exit_status& status);
void add_trace_command(CLI::App& app, exit_status& status);
/// @param pack_entry  prints the entries of a server; null in troupe-check
void add_log_command(CLI::App& app, exit_status& status, trace::entry_packer pack_entry);

} // namespace troupe::check
