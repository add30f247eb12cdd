#include "server/store/limits/meter.hpp"

#include "server/store/command_error.hpp"

#include <algorithm>
#include <utility>

namespace troupe::store {

meter::meter(const resource_gauges& gauges, const apply_limits& limits, std::uint64_t room_bytes)
    : gauges_(gauges), limits_(limits), is_running_(true), max_bytes_(limits.memory_bytes),
      room_bytes_(room_bytes), heap_origin_(gauges.heap_bytes()) {}

void meter::on_poll() {
  constexpr std::uint64_t polls_per_clock_reading = 16;
  ++polls_ % polls_per_clock_reading == 0 ? check() : announce(0);
}

void meter::check() {
  if (!is_running_)
    return;
  announce(0);
  const auto time = now();
  if (!time_origin_)
    time_origin_ = time;
  if (time - *time_origin_ > std::chrono::milliseconds(limits_.time_ms))
    exceed(time_limit);
}

void meter::announce(std::uint64_t bytes) {
  if (!is_running_)
    return;
  if (exceeded_ != nullptr)
    exceed(*exceeded_);
  const auto used =
      static_cast<std::uint64_t>(std::max<std::int64_t>(gauges_.heap_bytes() - heap_origin_, 0));
  if (used > max_bytes_ || bytes > max_bytes_ - used)
    exceed(memory_limit);
  check_budget(used, bytes);
}

void meter::check_budget(std::uint64_t used_bytes, std::uint64_t next_bytes) {
  constexpr std::uint64_t bytes_per_check = 256 << 10;
  if (!has_exceeded_budget_ && used_bytes + next_bytes >= budget_checked_at_ + bytes_per_check) {
    budget_checked_at_ = used_bytes;
    has_exceeded_budget_ = exceeds_budget(*gauges_.budget, used_bytes, next_bytes);
  }
  if (has_exceeded_budget_)
    throw command_error{std::string(no_memory_error), true};
}

void meter::allow_long_string(std::uint64_t bytes) {
  if (bytes <= room_bytes_) {
    room_bytes_ -= bytes;
    max_bytes_ += bytes;
  }
}

void meter::check_data_growth(std::uint64_t bytes) {
  if (is_running_ && bytes > max_bytes_)
    exceed(memory_limit);
}

void meter::pause() {
  if (!std::exchange(is_running_, false))
    return;
  is_paused_ = true;
  heap_origin_ -= gauges_.heap_bytes();
  if (time_origin_)
    *time_origin_ -= now();
}

void meter::resume() {
  if (!std::exchange(is_paused_, false))
    return;
  is_running_ = true;
  heap_origin_ += gauges_.heap_bytes();
  if (time_origin_)
    *time_origin_ += now();
}

std::chrono::nanoseconds meter::now() const {
  return gauges_.clock != nullptr ? gauges_.clock()
                                  : resource_gauges::poll_time * static_cast<std::int64_t>(polls_);
}

void meter::exceed(const named_limit& limit) {
  exceeded_ = &limit;
  throw_limit_error(limits_, limit);
}

} // namespace troupe::store
