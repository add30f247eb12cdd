#include "protocol/raft/stall_detector.hpp"

#include <algorithm>

namespace troupe::raft {

void stall_detector::on_report(const apply_progress& report, log_index commit, instant now) {
  constexpr duration recovery_time = std::chrono::minutes(1);
  if (is_state_machine_slow(now))
    last_slow_at_ = now;
  else if (now >= last_slow_at_ + recovery_time)
    scale_ = 1;
  // The entries committed since the previous report may still be on their way to the state machine.
  if (report.applied > applied_ || report.applied >= commit_)
    progress_at_ = now;
  max_pause_ = report.max_pause;
  applied_ = report.applied;
  commit_ = commit;
}

void stall_detector::on_step_down(instant now) {
  last_slow_at_ = now;
  deferred_until_ = now + base_threshold();
  scale_ = std::min(2 * scale_, max_scale_);
}

instant stall_detector::state_machine_deadline() const {
  return is_enabled() ? std::max(progress_at_, elected_at_) + threshold() : never;
}

bool stall_detector::should_defer_campaign(instant now) const {
  return is_enabled() && (now < deferred_until_ || is_state_machine_slow(now));
}

} // namespace troupe::raft
