#pragma once
// Decides whether this node leaves a share of its time to a member that lags. Under a full load, that member
// would otherwise never catch up. It has no clock and no socket.

#include "protocol/types.hpp"

#include <algorithm>
#include <map>

namespace troupe::actors {

class laggard_watch {
 public:
  /// @param timeout  of the node's requests. A member's requests wait for as long as it lags
  explicit laggard_watch(duration timeout)
      : max_lag_(std::min<duration>(timeout / 4, std::chrono::milliseconds(250))) {}

  /// A member that is slower than this node, or hangs, would not catch up anyway.
  /// @param theirs  how far the member has applied the log; `own` is the same for this node
  void on_report(replica_id member, log_index theirs, log_index own, instant now) {
    auto& last = samples_.try_emplace(member, sample{now, theirs, own}).first->second;
    if (now < last.taken_at + period)
      return;
    const auto distance = [](log_index from, log_index to) {
      return static_cast<double>(to.value) - static_cast<double>(from.value);
    };
    const auto own_gain = distance(last.own, own);
    const bool lags =
        distance(theirs, own) * in_seconds(now - last.taken_at) > own_gain * in_seconds(max_lag_);
    if (own_gain > 0 && lags && distance(last.theirs, theirs) >= min_relative_speed * own_gain)
      wanted_until_ = now + period * 3 / 2;
    last = {now, theirs, own};
  }
  bool wants_share(instant now) const { return now < wanted_until_; }

 private:
  static constexpr duration period = std::chrono::seconds(1);
  static constexpr double min_relative_speed = 0.95;

  struct sample {
    instant taken_at;
    log_index theirs, own;
  };

  duration max_lag_;
  std::map<replica_id, sample> samples_;
  instant wanted_until_;
};

} // namespace troupe::actors
