#pragma once
// troupe-check: checks histories, traces, data directories and running servers. Each subcommand has its own
// source file.

#include "app/check/command.hpp"

namespace troupe::check {

/// What only troupe-server-tools provides; see app/server_tools.hpp.
struct server_support {
  /// Adds the options and the action of `live` to that subcommand.
  void (*set_up_live_command)(CLI::App& command, exit_status& status) = nullptr;
  trace::entry_packer pack_entry = nullptr;
};

/// The program's main function. Returns its exit status.
int run_checker(int argc, char** argv, const server_support& server = {});

} // namespace troupe::check
