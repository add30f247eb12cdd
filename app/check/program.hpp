#pragma once
// troupe-check: checks histories, traces and data directories. Each subcommand has its own source file.

namespace troupe::check {

/// The program's main function. Returns its exit status.
int run_checker(int argc, char** argv);

} // namespace troupe::check
