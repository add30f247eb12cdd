#pragma once

#include "protocol/types.hpp"

namespace troupe::actors {

/// Measures how much scripts and trials delay other requests.
class busy_meter {
 public:
  static constexpr duration max_time = std::chrono::milliseconds(10);

  /// The time spent since the router's last tick.
  duration time() const { return time_; }
  void set_time(duration time) { time_ = time; }
  /// If so, further trials and reads wait until the router has handled the messages in its mailbox.
  bool must_yield() const { return time_ >= max_time; }

  /// When slow work last delayed the requests, here or on the leader. Their timeout starts again then.
  instant last_delay() const { return last_delay_; }
  void record_delay(instant at) { last_delay_ = at; }

 private:
  duration time_{0};
  instant last_delay_;
};

} // namespace troupe::actors
