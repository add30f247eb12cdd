#include "protocol/raft/backlog_detector.hpp"

#include <algorithm>

namespace troupe::raft {

namespace {

constexpr int backlog_backoff = 4;
/// A server's threshold then outlasts its largest backlog, at the lowest rate that counts as progress.
constexpr int max_backlog_scale = 4'096;

/// How long a failure counts: until the other voters can have had their turns, and for some minutes more.
duration failure_memory(duration threshold) { return std::chrono::minutes(10) + 4 * threshold; }

} // namespace

void backlog_detector::on_elected(bool is_transfer, instant now) {
  threshold_ = has_failed_recently(now) && !is_transfer ? next_threshold_ : base_threshold_;
  timed_since_ = never;
}

void backlog_detector::track(log_index stored, log_index commit, instant now) {
  if (timed_since_ != never && commit >= timed_index_) {
    if (!has_failed_recently(now))
      threshold_ = base_threshold_;
    else if (now - timed_since_ > base_threshold_)
      failed_until_ = now + failure_memory(threshold_);
    timed_since_ = never;
  }
  if (timed_since_ == never && stored > commit && base_threshold_ > duration::zero())
    restart(stored, now);
}

void backlog_detector::restart(log_index stored, instant now) {
  timed_index_ = stored;
  timed_since_ = now;
  committed_bytes_ = 0;
}

void backlog_detector::on_step_down(instant now) {
  next_threshold_ =
      std::clamp(backlog_backoff * threshold_, has_failed_recently(now) ? next_threshold_ : base_threshold_,
                 max_backlog_scale * base_threshold_);
  failed_until_ = now + failure_memory(next_threshold_);
}

} // namespace troupe::raft
