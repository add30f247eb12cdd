#pragma once
// Decides when a leader commits too slowly, although its followers respond. See server/docs/design/links.md.

#include "protocol/types.hpp"

#include <cstddef>

namespace troupe::raft {

/// Times one entry at a time, from when the leader has stored it until it commits. Slow disks on all nodes
/// therefore do not count.
class backlog_detector {
 public:
  /// A smaller backlog does not fill a link, so something else delays it.
  static constexpr std::size_t min_bytes = 32 << 10;

  /// @param threshold  options::max_commit_delay; 0: disabled
  explicit backlog_detector(duration threshold) : base_threshold_(threshold) {}

  /// Chooses the threshold for a term. A replica that wins again soon after it has stepped down gets a longer
  /// one, because its successors have done no better. A leader that hands over has not failed.
  void on_elected(bool is_transfer, instant now);
  void on_committed(std::size_t bytes) { committed_bytes_ += bytes; }
  /// Call on the leader whenever one of these indexes may have changed.
  void track(log_index stored, log_index commit, instant now);
  /// When the entry that is being timed is too old; `never` if there is none.
  instant deadline() const { return timed_since_ == never ? never : timed_since_ + threshold_; }
  /// When that entry was stored, or its timing has restarted.
  instant timed_since() const { return timed_since_; }
  /// Whether a backlog of this size would take as long again, unlike the rest of a burst.
  bool is_lasting(std::size_t backlog_bytes) const { return backlog_bytes >= committed_bytes_; }
  /// Begins to time the newest stored entry instead.
  void restart(log_index stored, instant now);
  void on_step_down(instant now);
  /// Whether this replica has stepped down for a backlog, and has not been free of one for long.
  bool has_failed_recently(instant now) const { return now < failed_until_; }

 private:
  duration base_threshold_;
  duration threshold_ = base_threshold_;
  duration next_threshold_ = base_threshold_; ///< applies while `has_failed_recently`
  instant failed_until_;
  log_index timed_index_;
  instant timed_since_ = never;
  std::size_t committed_bytes_ = 0; ///< since then
};

} // namespace troupe::raft
