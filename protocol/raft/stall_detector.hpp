#pragma once
// Decides when a leader has stalled, although its heartbeats continue. See
// docs/design/raft.md.

#include "protocol/raft/step.hpp"

namespace troupe::raft {

class stall_detector {
 public:
  /// @param margin     options::stall_margin; 0: disabled
  /// @param max_scale  the largest multiplier of the threshold; at least 1
  stall_detector(duration margin, int max_scale, instant now)
      : margin_(margin), max_scale_(max_scale), progress_at_(now) {}

  bool is_enabled() const { return margin_ > duration::zero(); }
  /// @param commit  this replica's commit index when the report arrives
  void on_report(const apply_progress& report, log_index commit, instant now);
  /// Gives a new leader the whole threshold, even if it has already stalled.
  void on_elected(instant now) { elected_at_ = now; }
  /// Doubles the threshold. If all replicas are slow, each leads longer than before, until one keeps up.
  void on_step_down(instant now);

  /// How long a leader may make no progress; 0 if disabled.
  duration threshold() const { return base_threshold() * scale_; }
  /// When a leader must step down unless its state machine makes progress; `never` if disabled.
  instant state_machine_deadline() const;
  /// Whether other replicas should campaign first: this one is stalled, or has just stepped down for a stall.
  bool should_defer_campaign(instant now) const;

 private:
  duration base_threshold() const { return is_enabled() ? max_pause_ + margin_ : duration::zero(); }
  bool is_state_machine_slow(instant now) const { return now >= progress_at_ + base_threshold(); }

  duration margin_;
  int max_scale_;
  int scale_ = 1;
  // As of the latest report.
  duration max_pause_{0};
  log_index applied_;
  log_index commit_;

  instant progress_at_;
  instant elected_at_;
  instant last_slow_at_;
  instant deferred_until_;
};

} // namespace troupe::raft
