#pragma once
// Strong types for Raft's terms, indexes, ids and times.

#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace troupe {

/// An unsigned counter. Counters with different tags cannot be mixed.
template <class Meaning>
struct number {
  std::uint64_t value = 0;

  constexpr auto operator<=>(const number&) const = default;
  constexpr number& operator++() {
    ++value;
    return *this;
  }
  friend constexpr number operator+(number n, std::uint64_t steps) { return {n.value + steps}; }
  /// Precondition: the result is not negative.
  friend constexpr number operator-(number n, std::uint64_t steps) { return {n.value - steps}; }
  /// The distance between two values. Precondition: a >= b.
  friend constexpr std::uint64_t operator-(number a, number b) { return a.value - b.value; }
};

/// An election term; 0 before the first election (section 5.1).
using term_number = number<struct term_meaning>;
/// The position of a log entry, starting at 1; 0 means "before the first entry" (section 5.3).
using log_index = number<struct index_meaning>;
/// Numbers the messages of a leader. Unique within a term.
using sequence_number = number<struct sequence_meaning>;

/// Identifies a replica. Printed as four hexadecimal digits, as in the course simulators.
struct replica_id {
  std::uint16_t value = 0xFFFF;
  constexpr auto operator<=>(const replica_id&) const = default;
};

/// `FFFF`: none or unknown. As a destination, it means broadcast.
inline constexpr replica_id nobody{0xFFFF};

using duration = std::chrono::nanoseconds;
constexpr double in_seconds(duration d) { return std::chrono::duration<double>(d).count(); }

/// A time point on one replica's monotonic clock. Not comparable across replicas.
struct instant {
  duration since_start{0};
  constexpr auto operator<=>(const instant&) const = default;
  friend constexpr instant operator+(instant t, duration d) { return {t.since_start + d}; }
  friend constexpr instant operator-(instant t, duration d) { return {t.since_start - d}; }
  friend constexpr duration operator-(instant a, instant b) { return a.since_start - b.since_start; }
};

/// A deadline that is never reached.
inline constexpr instant never{duration::max()};

/// A timestamp in milliseconds: Unix time, or log time, which differs from it by an offset (decision 12).
struct wall_time {
  std::int64_t ms = 0;
  constexpr auto operator<=>(const wall_time&) const = default;
};
inline constexpr wall_time end_of_time{INT64_MAX};

/// Four upper-case hexadecimal digits.
std::string to_string(replica_id id);
/// Parses four hexadecimal digits in either case. Returns nullopt for any other input.
std::optional<replica_id> parse_replica_id(std::string_view text);

} // namespace troupe
