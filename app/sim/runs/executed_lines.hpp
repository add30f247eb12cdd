#pragma once
// Finds the source lines that a Python replica ran when it broke a rule, by replaying the run with a tracer.

#include "app/sim/runs/process_run.hpp"

namespace troupe::sim {

struct source_line {
  std::string path;
  std::string function;
  std::size_t number = 0; ///< from 1
  std::string text;       ///< printable; empty if the file cannot be read
};

/// What a replica ran for one cited message, from waking up until it waited again.
struct executed_turn {
  diagnosis::evidence_item cited;
  std::vector<source_line> lines; ///< each once, in the order in which they first ran
};

/// Returns one turn for each cited message that shows code. Returns none if the replica is not written in
/// Python, or if the replay differs from `original`, or is interrupted.
/// @param settings  those of `original`
std::vector<executed_turn> find_executed_lines(const process_outcome& original, process_settings settings,
                                               const std::vector<diagnosis::evidence_item>& evidence);

/// The printable lines of a source file. Empty if it cannot be read, or is too large for one.
std::vector<std::string> read_source(const std::string& path);

/// The text of executed_lines.py.
std::string_view line_tracer();

} // namespace troupe::sim
