#pragma once

#include "actors/runtime/surroundings.hpp"

#include <cstdint>

namespace troupe {

/// A replica's local clock, with a rate and offset relative to true (simulation) time.
class virtual_clock : public actors::timepiece {
 public:
  /// Starts without drift or offset.
  virtual_clock() = default;
  instant shown_at(instant t) const override;
  instant when_shown(instant shown) const override;

  /// Changes the rate at true time `now`. `rate` is in ppm of true time (1'000'000: no drift), and positive.
  void set_rate(std::int64_t rate, instant t);
  /// Steps the clock forward at true time `now`.
  void jump(duration d, instant t);

 private:
  static constexpr std::int64_t true_rate = 1'000'000;
  instant since_{}; ///< true time of the last rate change or jump
  instant shown_{}; ///< local time at that point
  std::int64_t rate_ = true_rate;
};

} // namespace troupe
