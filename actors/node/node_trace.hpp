#pragma once
// The trace file of a `troupe::node`.

#include "actors/node/options_check.hpp"
#include "actors/trace/recorder.hpp"
#include "protocol/state_machine.hpp"

namespace troupe::actors {

/// The file is created when the node has its id. Until then it has no actors, and so nothing to record.
class node_trace {
 public:
  /// @param options  with a trace path; must outlive this object
  /// @param machine  in its initial state
  /// @throws std::runtime_error if no file can be created there
  node_trace(const checked_options& options, state_machine& machine);

  /// Creates the file.
  /// @throws std::runtime_error if that fails
  trace::recorder& open(const disk::log_identity& member);
  /// Precondition: the file is open.
  const std::string& path() const { return file_->path(); }
  /// Records that the node has stopped, so that no tool shows it as leading, and records nothing later.
  void record_exit(const std::string& reason);
  /// Completes the file. Returns the first error in writing it, or an empty string.
  std::string finish();

 private:
  const checked_options& options_;
  std::string_view machine_note_; ///< empty for an empty key-value store
  std::string id_;
  std::optional<trace::file_sink> file_;
  std::optional<trace::recorder> recorder_;
};

} // namespace troupe::actors
