#pragma once
// Stretches the timeouts that wait for a disk or a round trip. See docs/design/raft.md.

#include "protocol/types.hpp"

#include <optional>

namespace troupe::raft {

/// The largest latency of the last one or two windows. Only a new sample expires old ones: an idle period is
/// no evidence that a disk has recovered.
class recent_peak {
 public:
  static constexpr duration window = std::chrono::seconds(10);

  void add(duration sample, instant now);
  duration value() const;
  /// Whether a sample taken now would start a new window.
  bool is_stale(instant now) const { return now >= window_start_ + window; }

 private:
  duration current_{0};
  duration previous_{0};
  instant window_start_;
};

/// Turns measured latencies and failed elections into multipliers for timeouts.
class timeout_backoff {
 public:
  /// @param election_timeout  options::election_timeout_min; positive
  /// @param max_scale         the largest multiplier; at least 1
  timeout_backoff(duration election_timeout, int max_scale)
      : election_timeout_(election_timeout), max_scale_(max_scale) {}

  /// A local write became durable `latency` after it was issued.
  void on_stored(duration latency, instant now);
  /// This replica has voted in a new term, for itself or for a peer.
  void on_vote(instant now);
  /// This replica has won an election. The duration of the election is the new leader's first estimate of a
  /// quorum's latency.
  void on_elected(instant now);
  void on_leader_contact() { votes_without_leader_ = 0; }
  /// Times one entry at a time from append to commit. Call after each step.
  void track_commit(log_index last, log_index commit, instant now);
  /// Abandons the entry being timed, so that an outage does not count as latency.
  void cancel_commit_sample() { timed_entry_.reset(); }

  /// The multiplier for the wait between a durable vote and the next election.
  int election_scale() const;
  /// The multiplier for timeouts that wait for replication.
  int replication_scale() const;
  /// Whether timeouts are stretched because of old measurements, which a write would refresh.
  bool needs_probe(instant now) const { return commit_latency_.is_stale(now) && replication_scale() > 1; }

 private:
  struct timed_entry {
    log_index index;
    instant appended_at;
  };

  int scale_for(duration latency) const;

  duration election_timeout_;
  int max_scale_;
  int votes_without_leader_ = 0;
  instant voted_at_;
  duration last_storage_latency_{0};
  recent_peak storage_latency_;
  recent_peak commit_latency_;
  std::optional<timed_entry> timed_entry_;
};

} // namespace troupe::raft
