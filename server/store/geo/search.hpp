#pragma once
// Distances, and the search for the members of a sorted set in an area. All lengths are in metres, on the
// sphere that Redis uses. Results are identical on all platforms.

#include "server/store/geo/geohash.hpp"
#include "server/store/limits/meter.hpp"
#include "server/store/types/sorted_set.hpp"

#include <vector>

namespace troupe::store::geo {

/// The great-circle distance.
double distance_between(position from, position to);

struct search_area {
  enum class shape { circle, box };

  position centre;
  shape kind = shape::circle;
  double half_width = 0; ///< both are the radius of a circle
  double half_height = 0;
};

struct search_match {
  scored_member element; ///< valid until the sorted set changes
  double distance;       ///< from the centre
};

/// Returns the first `max_matches` members in the area, in the order of Redis. Visits at most nine score
/// ranges, and charges `work` for each member in them.
std::vector<search_match> find_in_area(const sorted_set& members, const search_area& area,
                                       std::size_t max_matches, meter& usage);

} // namespace troupe::store::geo
