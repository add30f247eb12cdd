#pragma once
// The trace files that a command of troupe-trace or troupe-check reads.

#include "app/program.hpp"
#include "testkit/trace/reader.hpp"

#include <cstdio>

namespace troupe::app {

/// Prints a line if the file is damaged, or lacks its end.
void warn_if_incomplete(const trace::recording& file, std::FILE* warnings);

struct trace_input {
  std::vector<std::string> files;
  std::size_t run = 0; ///< from 1; 0: the files must be of one run

  /// A name that is only the prefix of replicas' files stands for those. No output of the command can replace
  /// them; see output_file.hpp.
  void add_files(const std::vector<std::string>& names);
  /// Reads the files, and merges those of the run. Throws usage_error; if a run must be chosen, it first
  /// lists them on standard error.
  /// @param warnings  gets a line for each incomplete file of the run
  /// @returns a timeline that is never destroyed, because that would take a tenth of a command's time
  const trace::timeline& read(std::FILE* warnings = stderr) const;
};

} // namespace troupe::app
