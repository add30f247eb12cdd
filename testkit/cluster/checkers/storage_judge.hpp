#pragma once
#include "testkit/cluster/checkers/replica_view.hpp"

#include <utility>
#include <vector>

namespace troupe {

/// What replicas promise and how long they lead, compared with what their storages hold (figure 2).
class storage_judge {
 public:
  /// @param patience  how long a leader waits for its own storage
  storage_judge(std::size_t replicas, duration patience, report_violation report)
      : stalls_(replicas), patience_(patience), report_(std::move(report)) {}

  /// A replica runs again.
  void started(const replica_view& r) const;
  /// It has taken a step.
  void stepped(const replica_view& r);
  /// It sends a message: what that promises has to be stored, or a crash breaks the promise.
  void sent(const replica_view& r, replica_id to, const peer_message& message) const;

 private:
  /// Of a leader that waits for its own storage.
  struct stall {
    instant since = never; ///< by its clock: the storage has not gone on
    log_index at;          ///< how far the storage is
  };

  void judge_vote(const replica_view& r, replica_id to, term_number term, replica_id candidate) const;
  void judge_match(const replica_view& r, replica_id to, term_number term, log_index match) const;
  void report_promise(const replica_view& r, replica_id to, term_number term, const std::string& what) const;

  std::vector<stall> stalls_; ///< by replica
  duration patience_;
  report_violation report_;
};

} // namespace troupe
