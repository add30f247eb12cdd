#pragma once

#include "actors/runtime/host.hpp"

#include <cstdint>

namespace troupe::testkit {

/// A machine's clocks. The monotonic one has a rate and an offset relative to true (simulation) time, and
/// starts with neither drift nor offset.
class virtual_clock : public actors::node_clock {
 public:
  instant to_local(instant now) const override;
  instant from_local(instant local) const override;

  /// Changes the rate at true time `now`. `rate` is in ppm of true time (1'000'000: no drift), and positive.
  void set_rate(std::int64_t rate, instant now);
  /// Steps the clock forward at true time `now`.
  void jump(duration amount, instant now);
  /// Returns the Unix time of the wall clock at true time `now`. Neither the rate nor a jump affects it.
  wall_time wall(instant now) const;

  std::chrono::milliseconds skew{0}; ///< how far the wall clock is ahead

 private:
  static constexpr std::int64_t nominal_rate = 1'000'000;
  instant base_true_time_{};  ///< true time of the last rate change or jump
  instant base_local_time_{}; ///< local time at that point
  std::int64_t rate_ = nominal_rate;
};

} // namespace troupe::testkit
