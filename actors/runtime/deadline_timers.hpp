#pragma once

#include "protocol/types.hpp"

#include <vector>

namespace troupe::actors {

/// Tracks an actor's armed timers. CAF's timers cannot be cancelled, and deadlines usually move later, so
/// only a deadline earlier than all armed timers needs a new one. The actor checks its deadlines whenever one
/// fires.
class deadline_timers {
 public:
  /// Returns true if the caller must arm a timer for `deadline`.
  /// @param tolerance  how much later than `deadline` an armed timer may fire
  bool add(instant deadline, duration tolerance = {}) {
    if (deadline == never || (!armed_.empty() && armed_.back() <= deadline + tolerance))
      return false;
    armed_.push_back(deadline);
    return true;
  }
  /// Forgets the timer for `deadline`. Timers can fire out of order if the process was paused while arming
  /// one, so this erases by value. A stale element would prevent timers for all later deadlines.
  void on_fired(instant deadline) { std::erase(armed_, deadline); }

 private:
  std::vector<instant> armed_; ///< latest first
};

} // namespace troupe::actors
