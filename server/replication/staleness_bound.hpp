#pragma once
// Decides whether a node may serve stale reads. See server/docs/design/writes.md.

#include "protocol/types.hpp"

#include <algorithm>

namespace troupe::replication {

/// While stale reads are enabled, the node keeps confirming its state with a linearizable read. Once one has
/// succeeded, the state includes every write that was acknowledged before that read began. Times are on this
/// node's monotonic clock, except that `boot_time` also counts the time for which the machine was suspended.
class staleness_bound {
 public:
  explicit staleness_bound(duration max_age) : max_age_(max_age) {}

  /// Whether the state includes every write that was acknowledged at least `max_age` ago.
  bool holds(instant boot_time) const { return boot_time < holds_until_; }
  /// Whether no confirmation has succeeded for `max_age`, although the node has been trying.
  /// @param not_before  time before this does not count
  bool is_overdue(instant now, instant not_before = {}) const {
    return trying_since_ != never && now >= std::max(trying_since_, not_before) + max_age_;
  }

  /// Makes `holds` false until the next confirmation succeeds.
  void revoke() { holds_until_ = {}; }
  void set_enabled(bool is_enabled) {
    is_enabled_ = is_enabled;
    if (!is_enabled)
      trying_since_ = never;
  }
  /// When the caller must begin a confirmation.
  instant next_confirmation() const { return is_enabled_ && !is_confirming_ ? next_confirmation_ : never; }
  void begin_confirmation(instant now, instant boot_time) {
    is_confirming_ = true;
    began_at_ = boot_time;
    trying_since_ = std::min(trying_since_, now);
    next_confirmation_ = now + max_age_ / confirmations_per_max_age;
  }
  void end_confirmation(bool has_succeeded) {
    is_confirming_ = false;
    if (!has_succeeded)
      return;
    holds_until_ = began_at_ + max_age_;
    trying_since_ = never;
  }

 private:
  static constexpr int confirmations_per_max_age = 4;

  duration max_age_;
  bool is_enabled_ = false;
  bool is_confirming_ = false;
  instant began_at_; ///< the boot time of the latest confirmation
  instant next_confirmation_;
  instant holds_until_;          ///< in boot time
  instant trying_since_ = never; ///< when the first confirmation after the last successful one began
};

} // namespace troupe::replication
