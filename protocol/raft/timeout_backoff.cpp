#include "protocol/raft/timeout_backoff.hpp"

#include <algorithm>

namespace troupe::raft {

void recent_peak::add(duration sample, instant now) {
  if (is_stale(now)) {
    previous_ = now < window_start_ + 2 * window ? current_ : duration::zero();
    current_ = duration::zero();
    window_start_ = now;
  }
  current_ = std::max(current_, sample);
}

duration recent_peak::value() const { return std::max(current_, previous_); }

void timeout_backoff::on_stored(duration latency, instant now) {
  last_storage_latency_ = latency;
  storage_latency_.add(latency, now);
}

void timeout_backoff::on_vote(instant now) {
  constexpr int max_counted = 30; // keeps the shift in election_scale() within an int
  votes_without_leader_ = std::min(votes_without_leader_ + 1, max_counted);
  voted_at_ = now;
}

void timeout_backoff::on_elected(instant now) {
  votes_without_leader_ = 0;
  commit_latency_.add(now - voted_at_, now);
}

void timeout_backoff::track_commit(log_index last, log_index commit, instant now) {
  if (timed_entry_ && commit >= timed_entry_->index) {
    commit_latency_.add(now - timed_entry_->appended_at, now);
    timed_entry_.reset();
  }
  if (!timed_entry_ && last > commit)
    timed_entry_ = timed_entry{last, now};
}

int timeout_backoff::election_scale() const {
  const int failed_elections = std::max(votes_without_leader_ - 1, 0);
  return std::clamp(1 << failed_elections, scale_for(last_storage_latency_), max_scale_);
}

int timeout_backoff::replication_scale() const {
  return scale_for(std::max(storage_latency_.value(), commit_latency_.value()));
}

int timeout_backoff::scale_for(duration latency) const {
  // A write may wait for the sync in progress, and starting a log segment takes several syncs.
  constexpr int headroom = 4;
  return static_cast<int>(std::min<duration::rep>(1 + headroom * latency / election_timeout_, max_scale_));
}

} // namespace troupe::raft
