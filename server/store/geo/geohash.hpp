#pragma once
// Positions as sorted set scores. A score is a 52-bit geohash: the interleaved bits of a column and a row in
// a grid over the Mercator range. The scores and the decoded positions equal those of Redis.

#include <cstdint>
#include <string>

namespace troupe::store::geo {

/// In degrees.
struct position {
  double longitude = 0;
  double latitude = 0;
};

inline constexpr double max_longitude = 180;
inline constexpr double max_latitude = 85.05112878;
/// Whether the position is within the grid.
bool is_valid(position point);

/// A cell of a grid with 2^precision columns and rows.
struct cell {
  static constexpr int max_precision = 26;

  std::uint32_t column = 0;
  std::uint32_t row = 0;
  int precision = max_precision;

  /// As in Redis, the eastern and northern edges of the grid are in an extra column and row. Precondition:
  /// the position is valid.
  static cell containing(position point, int precision);

  position south_west() const;
  position north_east() const;
  /// Wraps around at the edges.
  cell moved(int east, int north) const;
  /// The positions in this cell have the scores [min_score, end_score).
  double min_score() const;
  double end_score() const;

  friend bool operator==(const cell&, const cell&) = default;
};

/// Precondition: the position is valid.
inline double to_score(position point) { return cell::containing(point, cell::max_precision).min_score(); }
/// The centre of the score's cell. Every score gives a valid position.
position from_score(double score);
/// The standard geohash, whose latitudes reach the poles, in 11 characters. Precondition: the position is
/// valid.
std::string to_standard_geohash(position point);

} // namespace troupe::store::geo
