#pragma once
// The trace file of a `troupe::node`.

#include "actors/node/founding.hpp"
#include "actors/trace/recorder.hpp"
#include "protocol/state_machine.hpp"

namespace troupe::actors {

class node_trace {
 public:
  /// @param machine  in its initial state
  /// @throws std::runtime_error if the file cannot be created
  node_trace(const std::string& path, const node_identity& identity, state_machine& machine);

  trace::recorder& recorder() { return recorder_; }
  const std::string& path() const { return file_.path(); }
  /// Records that the node has stopped, so that no tool shows it as leading, and records nothing later.
  void record_exit(const std::string& reason);
  /// Completes the file. Returns the first error in writing it, or an empty string.
  std::string finish();

 private:
  std::string id_;
  trace::file_sink file_;
  trace::recorder recorder_{file_};
};

} // namespace troupe::actors
