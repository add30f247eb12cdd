#pragma once

#include "actors/trace/recorder.hpp"

#include <functional>
#include <map>
#include <set>

namespace troupe::testkit {

/// Returns a function that gives the thread which calls it the current test of this one.
std::function<void()> share_current_test();

/// Creates a new file in the directory `TROUPE_TRACE_DIR`, and returns its path; "" if that variable is not
/// set. Throws `usage_error` if the file cannot be created.
/// @param name  begins the file's name; by default, that of the current test or of the program
std::string create_trace_in_directory(std::uint64_t seed, std::string name = {});
/// Tells the reader of a failure how to see this trace or, if `path` is empty, how to record one.
std::string describe_trace(const std::string& path);

/// Records the faults and violations of a simulation where they take effect, so that no driver has to.
/// Without a recorder, its functions do nothing.
class cluster_trace {
 public:
  /// @param recorder  may be null
  cluster_trace(std::function<instant()> clock, trace::recorder* recorder)
      : now(std::move(clock)), recorder_(recorder) {}

  /// Records in a new file from now on. Throws `usage_error` if that cannot be created.
  void open(const std::string& path, std::uint64_t seed, std::size_t replicas);
  /// Writes what has been recorded to that file. Throws std::runtime_error if any write has failed.
  void flush();
  /// Ends the trace in that file.
  void close();

  trace::recorder* recorder() const { return recorder_; }
  /// Records an event of one node.
  void event(std::string_view kind, std::string_view node, std::string_view text = {});
  /// Records an event of the whole cluster.
  void note(std::string_view kind, std::string_view text) { event(kind, "", text); }
  /// Records a change of a fault that lasts. An empty state ends it.
  void condition(const std::string& subject, const std::string& state);
  /// Records those of the violations that the trace does not have yet.
  void violations(const std::vector<std::string>& found);

  const std::function<instant()> now;

 private:
  std::optional<trace::file_sink> file_;
  std::optional<trace::recorder> file_recorder_;
  trace::recorder* recorder_;
  std::map<std::string, std::string> conditions_; ///< by subject
  std::set<std::string> violations_;
};

} // namespace troupe::testkit
