#pragma once
// Strong types for Raft's terms, indexes, ids and times.

#include "troupe/protocol/library_layout.hpp"

#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe {

/// An unsigned counter. Counters with different tags cannot be mixed.
template <class Tag>
struct strong_uint {
  std::uint64_t value = 0;

  constexpr auto operator<=>(const strong_uint&) const = default;
  constexpr strong_uint& operator++() {
    ++value;
    return *this;
  }
  friend constexpr strong_uint operator+(strong_uint base, std::uint64_t steps) {
    return {base.value + steps};
  }
  /// Precondition: the result is not negative.
  friend constexpr strong_uint operator-(strong_uint base, std::uint64_t steps) {
    return {base.value - steps};
  }
  /// The distance between two values. Precondition: a >= b.
  friend constexpr std::uint64_t operator-(strong_uint a, strong_uint b) { return a.value - b.value; }
};

/// An election term; 0 before the first election (section 5.1).
using term_number = strong_uint<struct term_tag>;
/// The position of a log entry, starting at 1; 0 means "before the first entry" (section 5.3).
using log_index = strong_uint<struct index_tag>;
/// Numbers the messages of a leader. Unique within a term.
using sequence_number = strong_uint<struct sequence_tag>;

/// Identifies a replica. Printed as four hexadecimal digits, as in the course simulators.
struct replica_id {
  std::uint16_t value = 0xFFFF;
  constexpr auto operator<=>(const replica_id&) const = default;
};

/// `FFFF`: none or unknown. As a destination, it means broadcast.
inline constexpr replica_id no_replica{0xFFFF};

using duration = std::chrono::nanoseconds;
constexpr double in_seconds(duration span) { return std::chrono::duration<double>(span).count(); }

/// A time point on one replica's monotonic clock. Not comparable across replicas.
struct instant {
  duration since_start{0};
  constexpr auto operator<=>(const instant&) const = default;
  friend constexpr instant operator+(instant time, duration span) { return {time.since_start + span}; }
  friend constexpr instant operator-(instant time, duration span) { return {time.since_start - span}; }
  friend constexpr duration operator-(instant a, instant b) { return a.since_start - b.since_start; }
};

/// A deadline that is never reached.
inline constexpr instant never{duration::max()};

/// A timestamp in milliseconds: Unix time, or log time, the monotonic clock that stamps log entries. They
/// differ by a replicated offset; see protocol/cluster/cluster_clock.hpp.
struct wall_time {
  std::int64_t ms = 0;
  constexpr auto operator<=>(const wall_time&) const = default;
};
inline constexpr wall_time max_wall_time{INT64_MAX};

/// Four upper-case hexadecimal digits.
std::string to_string(replica_id id);
/// Parses four hexadecimal digits in either case. Returns nullopt for any other input.
std::optional<replica_id> parse_replica_id(std::string_view text);

} // namespace troupe
