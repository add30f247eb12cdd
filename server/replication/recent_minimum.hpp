#pragma once

#include "protocol/types.hpp"

#include <algorithm>
#include <utility>

namespace troupe::replication {

/// The least of the recent samples of a delay, which is the one with the least queueing in it. Samples are
/// forgotten only when newer ones have arrived for some seconds.
class recent_minimum {
 public:
  void add(duration sample, instant now) {
    constexpr duration period = std::chrono::seconds(3);
    if (now >= period_ends_at_) {
      previous_ = std::exchange(current_, sample);
      period_ends_at_ = now + period;
    }
    add_upper_bound(sample);
  }
  /// Adds a sample that is known to include a queue. It makes no other sample obsolete.
  void add_upper_bound(duration sample) { current_ = std::min(current_, sample); }
  /// 0 before the first sample.
  duration value() const { return current_ == unknown ? duration(0) : std::min(previous_, current_); }

 private:
  static constexpr duration unknown = duration::max();

  duration previous_ = unknown;
  duration current_ = unknown;
  instant period_ends_at_;
};

} // namespace troupe::replication
