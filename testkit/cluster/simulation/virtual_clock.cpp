#include "testkit/cluster/simulation/virtual_clock.hpp"

namespace troupe::testkit {

namespace {

/// Computes value * numerator / denominator, rounded down, without intermediate overflow. Precondition: no
/// argument is negative.
std::int64_t mul_div(std::int64_t value, std::int64_t numerator, std::int64_t denominator) {
  __extension__ using wide = __int128;
  return static_cast<std::int64_t>(static_cast<wide>(value) * numerator / denominator);
}

} // namespace

instant virtual_clock::to_local(instant now) const {
  return base_local_time_ + duration(mul_div((now - base_true_time_).count(), rate_, nominal_rate));
}

instant virtual_clock::from_local(instant local) const {
  if (local <= base_local_time_)
    return base_true_time_ - (base_local_time_ - local); // in the past, so an approximation is enough
  const auto elapsed = duration(mul_div((local - base_local_time_).count(), nominal_rate, rate_));
  return base_true_time_ + elapsed +
         (to_local(base_true_time_ + elapsed) < local ? duration(1) : duration(0));
}

void virtual_clock::set_rate(std::int64_t rate, instant now) {
  base_local_time_ = to_local(now);
  base_true_time_ = now;
  rate_ = rate;
}

void virtual_clock::jump(duration amount, instant now) {
  base_local_time_ = to_local(now) + amount;
  base_true_time_ = now;
}

wall_time virtual_clock::wall(instant now) const {
  constexpr std::chrono::milliseconds epoch{1'700'000'000'000};
  return {(epoch + std::chrono::floor<std::chrono::milliseconds>(now.since_start) + skew).count()};
}

} // namespace troupe::testkit
