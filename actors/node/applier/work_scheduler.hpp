#pragma once
// Shares the time of the state machine's thread between the kinds of the applier's work. It has no clock.

#include "actors/node/messages.hpp"

#include <array>
#include <bitset>

namespace troupe::actors {

/// The kind that has had the least time goes next. One that has had nothing to do gains no credit from that,
/// but goes first once.
class work_scheduler {
 public:
  static constexpr std::size_t kind_count = 6;
  using kind_set = std::bitset<kind_count>;
  /// However long a read has taken, the next one gives way for at most so long.
  static constexpr duration max_read_debt = std::chrono::milliseconds(50);

  /// Returns nullopt if no work is ready.
  std::optional<work_kind> pick(kind_set ready);
  /// Call after each step.
  void charge(work_kind kind, duration time);

 private:
  std::array<duration, kind_count> debts_{}; ///< how far each kind is ahead of the last one that was picked
};

} // namespace troupe::actors
