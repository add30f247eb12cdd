#pragma once
// Converts between log time (the timestamps of log entries), which the keyspace stores, and Unix time, which
// clients send and receive. See server/docs/design/keyspace.md.

#include "protocol/types.hpp"
#include "server/store/types/member_format.hpp"

#include <algorithm>
#include <cstdint>

namespace troupe::store {

/// Unix time minus log time. Conversions saturate below `max_wall_time`, which means "no expiry".
struct unix_offset {
  std::int64_t ms = 0;

  /// Milliseconds since 1970; never negative.
  std::int64_t to_unix(wall_time log_time) const { return std::max<std::int64_t>(add(log_time.ms, ms), 0); }
  /// Negative for a time before log time 0.
  wall_time to_log(std::int64_t unix_ms) const { return {add(unix_ms, -ms)}; }

 private:
  static std::int64_t add(std::int64_t time, std::int64_t delta) {
    std::int64_t sum = 0;
    if (__builtin_add_overflow(time, delta, &sum))
      sum = delta > 0 ? INT64_MAX : INT64_MIN;
    return std::min(sum, max_stored_time.ms);
  }
};

} // namespace troupe::store
