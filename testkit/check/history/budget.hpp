#pragma once
// Tracks the time and memory limits of one check.

#include "testkit/check/history/linearizable.hpp"

#include <limits>

namespace troupe::history {

enum class limit { none, time, memory };

class budget {
 public:
  explicit budget(const check_limits& limits) : limits_(limits), deadline_(now() + limits.time) {}

  /// Called once per configuration. Reads the clock only periodically.
  limit reached(std::size_t memory_bytes) {
    if (memory_bytes > limits_.memory_bytes)
      return limit::memory;
    if (++configurations_ % clock_check_interval == 0)
      timed_out_ = timed_out_ || now() >= deadline_;
    return timed_out_ || configurations_ > max_configurations_ ? limit::time : limit::none;
  }
  /// Reports the time limit as reached after this many further configurations.
  void set_quota(std::uint64_t configurations) { max_configurations_ = configurations_ + configurations; }
  /// Unlike reached(), reads the clock on every call.
  bool timed_out() { return timed_out_ = timed_out_ || now() >= deadline_; }
  std::uint64_t configurations() const { return configurations_; }

 private:
  static constexpr std::uint64_t clock_check_interval = 1024;
  std::chrono::nanoseconds now() const {
    return limits_.now ? limits_.now() : std::chrono::steady_clock::now().time_since_epoch();
  }

  const check_limits& limits_;
  std::chrono::nanoseconds deadline_;
  std::uint64_t configurations_ = 0;
  std::uint64_t max_configurations_ = std::numeric_limits<std::uint64_t>::max();
  bool timed_out_ = false;
};

} // namespace troupe::history
