#include "actors/node/router/load_shedder.hpp"

#include <algorithm>

namespace troupe::actors {

namespace {

/// The length of a steady queue varies by this much, because a caller needs a moment to submit again.
constexpr std::int64_t steady_variation = 2;

} // namespace

void load_shedder::begin_trial(bool is_overloaded, instant now) {
  trial_ = trial{.settled_at = now + target_delay_ * 6 / 5, .is_overloaded = is_overloaded};
}

void load_shedder::on_overflow(instant now) {
  if (!trial_)
    begin_trial(false, now);
  else if (now >= trial_->settled_at)
    trial_->has_failed = true;
}

bool load_shedder::must_empty(const queue& current, instant now) {
  if (trial_ && now - target_delay_ / 2 >= trial_->empty_since)
    trial_.reset();
  if (!trial_)
    return false;
  auto& [settled_at, is_overloaded, settled_length, has_failed, empty_since] = *trial_;
  empty_since = current.first_wait ? never : std::min(empty_since, now);
  if (now < settled_at)
    return false;
  settled_length = settled_length.value_or(current.length);
  const auto change = static_cast<std::int64_t>(std::max(current.length, *settled_length) -
                                                std::min(current.length, *settled_length));
  has_failed |= is_overloaded && change > steady_variation && current.pace * change > target_delay_ / 2;
  if (has_failed && current.first_wait > target_delay_) {
    begin_trial(true, now);
    trial_->empty_since = now;
    return true;
  }
  if (now >= settled_at + 2 * target_delay_)
    has_failed ? begin_trial(is_overloaded, now) : trial_.reset();
  return false;
}

} // namespace troupe::actors
