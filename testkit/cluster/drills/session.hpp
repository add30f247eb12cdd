#pragma once
// Runs a drill that a person is still writing.

#include "actors/json/writer.hpp"
#include "testkit/cluster/drills/parser.hpp"
#include "testkit/cluster/drills/run_drill.hpp"

#include <memory>

namespace troupe::testkit::drills {

class runner;

/// Runs each line as it is added. The text is the whole state: to go back, run a shorter one in a new
/// session. All functions throw parse_error for an invalid line or setup. After that or a failure, the
/// session is unusable.
class session {
 public:
  session(const std::string& file_name, run_options options);
  ~session();
  session(const session&) = delete;
  session& operator=(const session&) = delete;

  /// Runs the lines, up to the first that fails. A violated invariant is no failure.
  std::optional<failure> add(std::string_view lines);
  /// Starts the replicas, unless a statement has done that.
  void start() { started(); }
  const std::string& text() const { return text_; }
  const parsed_drill& drill() const { return parser_.drill(); }

  /// One line per replica, and the messages in flight.
  std::string describe_state();
  /// The first violation of each invariant so far, also of those about replies.
  std::vector<std::string> violations();
  /// Writes the members of a `Frame` (app/web/src/play/frame.ts) that describe the cluster.
  void write_state(json::json_writer& out);
  /// The text with a title, and with expectations of the current state. It passes as a drill.
  std::string saved_text();
  /// The text without its last statement other than `expect`, or with one event less if that is `step N`.
  std::string previous_text() const;

 private:
  runner& started();

  run_options options_;
  parser parser_;
  std::string text_;
  std::unique_ptr<runner> runner_; ///< null until the setup is needed
};

} // namespace troupe::testkit::drills
