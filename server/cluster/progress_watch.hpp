#pragma once
#include "protocol/types.hpp"

namespace troupe::cluster {

/// Detects a member that lags and makes no progress. Neither an idle cluster nor a slow member is a stall.
class progress_watch {
 public:
  /// Call once per report interval (one second).
  /// @param progress  the last index that the member has both stored and applied
  /// @param highest  the highest applied index of any member
  void observe(log_index progress, log_index highest) {
    stuck_intervals_ = progress == progress_ && progress < highest ? stuck_intervals_ + 1 : 0;
    progress_ = progress;
  }
  bool is_stalled() const { return stuck_intervals_ >= max_stuck_intervals; }

  static constexpr std::uint64_t max_stuck_intervals = 5;

 private:
  log_index progress_;
  std::uint64_t stuck_intervals_ = 0;
};

} // namespace troupe::cluster
