#pragma once
// The arguments of the commands that read traces.

#include "app/command_line.hpp"
#include "app/trace_input.hpp"

namespace troupe::app {

/// Adds the files as the last argument, and --run.
inline void add_trace_options(CLI::App& command, trace_input& input) {
  command
      .add_option_function<std::vector<std::string>>(
          "files", [&input](const std::vector<std::string>& names) { input.add_files(names); },
          "Trace files, or the value of TROUPE_TRACE; - reads standard input")
      ->required();
  command
      .add_option("--run", input.run,
                  "Which run to read, from 1, if the files are of several. Without it, they are listed")
      ->check(CLI::Range(1, 1'000'000));
}

} // namespace troupe::app
