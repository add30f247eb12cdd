#pragma once
// Runs a drill against the production actors on virtual time.

#include "testkit/cluster/drills/parsed_drill.hpp"

#include <functional>
#include <optional>
#include <string>

namespace troupe::testkit::drills {

/// A failed statement or expectation.
struct failure {
  std::size_t line = 0;
  std::string statement; ///< source text
  std::string expected;
  std::string actual;
  std::string state; ///< one line per replica, then the in-flight messages
};

/// Formats a multi-line report that begins with `FILE:LINE: statement`.
std::string describe(const failure& error, const std::string& file_name);

/// Receives one line per event: statements, messages and role changes.
using event_logger = std::function<void(const std::string&)>;

struct run_options {
  event_logger logger = nullptr;
  event_logger narrator = nullptr; ///< gets only the replies, and the changes of role
  trace::recorder* recorder = nullptr;
  std::uint64_t max_steps = UINT64_MAX; ///< of all Raft cores; the statement that exceeds it fails
};

/// Runs the statements, then checks the Raft invariants and the linearizability of all replies. Returns the
/// first failure, or nullopt.
/// @param recorder  optional; gets a whole trace, with the statements and the failure
std::optional<failure> run_drill(const parsed_drill& parsed, const event_logger& logger = nullptr,
                                 trace::recorder* recorder = nullptr);

} // namespace troupe::testkit::drills
