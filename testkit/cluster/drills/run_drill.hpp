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

/// An event, as a person would tell it.
struct narration {
  duration time{0}; ///< since the start
  std::string text;
  std::string reason = {}; ///< empty if the text has it
  /// The name of a difference from the Raft paper, if this is the first event that shows it.
  std::string_view difference = {};
  bool is_detail = false;  ///< it is no reply, crash, truncation or change of the leadership
  bool is_routine = false; ///< it only follows from another event of the same step, which matters more
};

/// A state that is worth drawing. The first is the one before all statements. Further statements only add
/// more.
struct moment {
  std::size_t line = 0; ///< of the statement; 0 for the first
  bool is_end = true;   ///< of that statement
  /// Within a statement: another one that ends in exactly this state.
  std::string shortened_statement = {};
};

struct run_options {
  event_logger logger = nullptr;
  std::function<void(const narration&)> narrator = nullptr;
  /// Needs a narrator. It may inspect the session, but check its `violations` only at the end of a statement.
  std::function<void(const moment&)> on_moment = nullptr;
  trace::recorder* recorder = nullptr;
  std::uint64_t max_steps = UINT64_MAX; ///< of all Raft cores; the statement that exceeds it fails
};

/// Runs the statements, then checks the Raft invariants and the linearizability of all replies. Returns the
/// first failure, or nullopt.
/// @param recorder  optional; gets a whole trace, with the statements and the failure
std::optional<failure> run_drill(const parsed_drill& parsed, const event_logger& logger = nullptr,
                                 trace::recorder* recorder = nullptr);

/// Whether the drill has neither an expectation nor a request that succeeds, so that its passing says
/// nothing. It may run the drill.
bool is_inconclusive(const parsed_drill& parsed);

} // namespace troupe::testkit::drills
