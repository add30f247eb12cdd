#pragma once

#include "actors/node/router/write_window.hpp"

#include <algorithm>
#include <cmath>

namespace troupe::actors {

/// How many writes a `submit_stream` may have pending. Their timeouts run while they wait, so the limit
/// follows their latency, which also shows the load of other streams and callers.
class stream_window {
 public:
  explicit stream_window(duration timeout) : timeout_(timeout) {}

  std::size_t limit() const { return limit_; }

  /// @param pending  how many writes were pending once this one had been submitted
  void on_answer(std::size_t pending, duration latency) {
    latency = std::max<duration>(latency, std::chrono::microseconds(1));
    min_latency_ = std::min(min_latency_, latency);
    const auto queueing = std::min<duration>(timeout_ / 10, std::chrono::seconds(1));
    const auto target = std::min(min_latency_ + queueing, timeout_ / 4);
    const auto fitting =
        static_cast<double>(pending) * std::min(2.0, in_seconds(target) / in_seconds(latency));
    const auto rounded = static_cast<std::size_t>(latency < target ? std::ceil(fitting) : fitting);
    limit_ = std::clamp<std::size_t>(rounded, 1, 2 * write_window::max_writes);
  }

 private:
  duration timeout_;
  duration min_latency_ = duration::max();
  std::size_t limit_ = 1;
};

} // namespace troupe::actors
