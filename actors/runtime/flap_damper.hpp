#pragma once

#include "protocol/types.hpp"

#include <optional>

namespace troupe::actors {

/// Decides when to log that a problem has begun or ended, so that one that comes and goes takes few lines.
/// Both are reported at once, unless the problem has returned within `quiet_period` of its last end. It then
/// counts as present until it has been absent for that long.
class flap_damper {
 public:
  enum class change : unsigned char { none, began, ended };

  explicit flap_damper(duration quiet_period) : quiet_period_(quiet_period) {}

  /// Returns what to log. Call at every change, and periodically.
  change update(bool is_present, instant now) {
    if (is_present) {
      absent_since_.reset();
      if (is_reported_)
        return change::none;
      is_reported_ = true;
      is_flapping_ = ended_at_ && now < *ended_at_ + quiet_period_;
      return change::began;
    }
    absent_since_ = absent_since_.value_or(now);
    if (!is_reported_ || (is_flapping_ && now < *absent_since_ + quiet_period_))
      return change::none;
    is_reported_ = false;
    ended_at_ = now;
    return change::ended;
  }

 private:
  duration quiet_period_;
  bool is_reported_ = false; ///< the last report was `began`
  bool is_flapping_ = false;
  std::optional<instant> absent_since_;
  std::optional<instant> ended_at_; ///< the time of the last `ended`
};

} // namespace troupe::actors
