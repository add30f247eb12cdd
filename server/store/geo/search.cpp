#include "server/store/geo/search.hpp"

#include "server/store/geo/trigonometry.hpp"

#include <algorithm>
#include <cmath>
#include <numbers>

namespace troupe::store::geo {

namespace {

constexpr double earth_radius = 6372797.560856;
constexpr double radians_per_degree = std::numbers::pi / 180;

double meridian_distance(double from_latitude, double to_latitude) {
  return earth_radius * std::abs(to_latitude * radians_per_degree - from_latitude * radians_per_degree);
}

/// In degrees. Points that differ more from the centre are outside the area, and need no trigonometry. By the
/// haversine formula, sin(distance / 2) is at least sin(difference / 2) times the cosine of the highest
/// latitude. The added metres keep this from deciding a case that depends on rounding.
double max_longitude_difference(const search_area& area) {
  constexpr double any = 180;
  const auto highest =
      std::abs(area.centre.latitude) * radians_per_degree + (area.half_height + 1) / earth_radius;
  const auto half_angle = (area.half_width + 1) / earth_radius / 2;
  if (!(highest < 1.5 && half_angle < 1))
    return any;
  const auto ratio = sine(half_angle) / cosine(highest);
  return ratio < 0.9 ? 2 * arcsine(ratio) / radians_per_degree : any;
}

/// Returns nullopt if the point is outside the area.
std::optional<double> distance_within(const search_area& area, position point) {
  const bool is_box = area.kind == search_area::shape::box;
  // For a circle this only saves time, and must not decide a case that depends on rounding.
  const auto max_north_south = is_box ? area.half_height : area.half_height + 1;
  if (meridian_distance(point.latitude, area.centre.latitude) > max_north_south ||
      (is_box && distance_between(point, {area.centre.longitude, point.latitude}) > area.half_width))
    return std::nullopt;
  const auto distance = distance_between(area.centre, point);
  return is_box || distance <= area.half_width ? std::optional(distance) : std::nullopt;
}

/// Not limited to valid positions.
struct bounding_box {
  double west, east, south, north;
};

bounding_box bounds_of(const search_area& area) {
  const auto [longitude, latitude] = area.centre;
  const auto height = area.half_height / earth_radius / radians_per_degree;
  const auto poleward_latitude = latitude < 0 ? latitude - height : latitude + height;
  const auto width =
      area.half_width / earth_radius / cosine(poleward_latitude * radians_per_degree) / radians_per_degree;
  return {longitude - width, longitude + width, latitude - height, latitude + height};
}

/// The precision at which a cell and its neighbours usually cover the area. It decides the order of the
/// results, so the thresholds are those of Redis.
int estimate_precision(const search_area& area) {
  constexpr double half_circumference = 20037726.37;
  const auto radius =
      area.kind == search_area::shape::circle
          ? area.half_width
          : std::sqrt(area.half_width * area.half_width + area.half_height * area.half_height);
  if (radius == 0)
    return cell::max_precision;
  int doublings = 0;
  while (doublings < 2 * cell::max_precision && std::ldexp(radius, doublings) < half_circumference)
    ++doublings;
  const auto latitude = std::abs(area.centre.latitude);
  const int polar_margin = latitude > 80 ? 2 : latitude > 66 ? 1 : 0; // cells narrow towards the poles
  return std::clamp(doublings - 1 - polar_margin, 1, cell::max_precision);
}

cell central_cell(const search_area& area, const bounding_box& bounds) {
  const auto precision = estimate_precision(area);
  const auto centre = cell::containing(area.centre, precision);
  const auto low = centre.moved(-1, -1).south_west();
  const auto high = centre.moved(1, 1).north_east();
  const bool is_too_small = low.longitude > bounds.west || high.longitude < bounds.east ||
                            low.latitude > bounds.south || high.latitude < bounds.north;
  return is_too_small && precision > 1 ? cell::containing(area.centre, precision - 1) : centre;
}

/// The central cell, and those of its neighbours into which the area extends.
std::vector<cell> covering_cells(const search_area& area) {
  constexpr std::pair<int, int> offsets[] = {{0, 0}, {0, 1},  {0, -1}, {1, 0},  {-1, 0},
                                             {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};
  const auto bounds = bounds_of(area);
  const auto centre = central_cell(area, bounds);
  const auto low = centre.south_west();
  const auto high = centre.north_east();
  std::vector<cell> cells;
  for (const auto& [east, north] : offsets) {
    const bool is_outside =
        (east < 0 && low.longitude < bounds.west) || (east > 0 && high.longitude > bounds.east) ||
        (north < 0 && low.latitude < bounds.south) || (north > 0 && high.latitude > bounds.north);
    // In the coarsest grid, opposite neighbours are the same cell.
    if (const auto neighbour = centre.moved(east, north);
        (!is_outside || centre.precision == 1) && std::ranges::find(cells, neighbour) == cells.end())
      cells.push_back(neighbour);
  }
  return cells;
}

} // namespace

/// The haversine formula.
double distance_between(position from, position to) {
  const auto across = sine((to.longitude * radians_per_degree - from.longitude * radians_per_degree) / 2);
  if (across == 0)
    return meridian_distance(from.latitude, to.latitude);
  const auto from_latitude = from.latitude * radians_per_degree;
  const auto to_latitude = to.latitude * radians_per_degree;
  const auto along = sine((to_latitude - from_latitude) / 2);
  const auto haversine = along * along + cosine(from_latitude) * cosine(to_latitude) * across * across;
  return 2 * earth_radius * arcsine(std::min(std::sqrt(haversine), 1.0));
}

std::vector<search_match> find_in_area(const sorted_set& members, const search_area& area,
                                       std::size_t max_matches, meter& usage) {
  constexpr std::size_t bytes_per_match = 96; // includes spare capacity and a buffer for sorting
  constexpr std::size_t members_per_poll = 32;
  const auto max_difference = max_longitude_difference(area);
  std::vector<search_match> matches;
  const auto visit = [&](const scored_member& element) {
    const auto point = from_score(element.score);
    const auto difference = std::abs(point.longitude - area.centre.longitude);
    if (matches.size() == max_matches || std::min(difference, 360 - difference) > max_difference)
      return;
    if (const auto distance = distance_within(area, point)) {
      if (matches.size() == matches.capacity())
        usage.announce(matches.size() * bytes_per_match);
      matches.push_back({element, *distance});
    }
  };
  for (const auto& covering : covering_cells(area)) {
    const auto end = members.count_less(scored_member{covering.end_score(), {}});
    for (auto rank = members.count_less(scored_member{covering.min_score(), {}});
         rank < end && matches.size() < max_matches; rank += members_per_poll) {
      usage.poll();
      members.for_each(rank, std::min(members_per_poll, end - rank), false, visit);
    }
  }
  return matches;
}

} // namespace troupe::store::geo
