#pragma once
// Completes a node's calls of `snapshot`. It has no clock and no socket.

#include "actors/node/submission.hpp"

namespace troupe::actors {

class snapshot_requests {
 public:
  void add(const submission& call) { pending_.push_back({call.caller, call.deadline}); }
  /// Returns whether there are new calls. They need a snapshot up to this index.
  bool on_commit(log_index commit);
  void on_failure(const std::string& problem);
  /// Answers the calls that are complete, or whose time is up.
  /// @param stored  the index of the snapshot that has durably replaced the log
  void poll(log_index stored, instant now);

 private:
  struct pending_call {
    caller_ptr caller;
    instant deadline;
    std::optional<log_index> index = std::nullopt;
  };

  std::vector<pending_call> pending_;
};

} // namespace troupe::actors
