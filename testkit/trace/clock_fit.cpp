// Like NTP, this assumes that the fastest messages take equally long in both directions. The best line is
// then the one that keeps the largest distance from the upper and from the lower bounds.

#include "testkit/trace/clock_fit.hpp"

#include <algorithm>
#include <cmath>
#include <span>

namespace troupe::trace {

namespace {

using bound_span = std::span<const offset_bound>;

/// NTP lets a clock be wrong by 500 ppm, so two clocks can differ by twice that. The rest is for noise.
constexpr double max_rate = 1.2e-3;
/// A rate that widens the corridor by less than this may be noise, and would grow into a large error in a
/// long period without messages.
constexpr double min_gain_ns = 50'000;

/// A bound, relative to the first one.
struct point {
  double x = 0, y = 0;
};

/// The bounds of one kind that a line can touch: their lower convex hull. Lower bounds are mirrored.
std::vector<point> hull_of(bound_span bounds, bool is_upper) {
  const auto is_hidden = [](point left, point middle, point right) {
    return (middle.y - left.y) * (right.x - left.x) >= (right.y - left.y) * (middle.x - left.x);
  };
  std::vector<point> hull;
  for (const auto& bound : bounds) {
    if (bound.is_upper != is_upper)
      continue;
    const point next{static_cast<double>(bound.at) - static_cast<double>(bounds.front().at),
                     (static_cast<double>(bound.offset) - static_cast<double>(bounds.front().offset)) *
                         (is_upper ? 1 : -1)};
    if (!hull.empty() && hull.back().x == next.x && hull.back().y <= next.y)
      continue;
    while (hull.size() > 1 && is_hidden(hull[hull.size() - 2], hull.back(), next))
      hull.pop_back();
    hull.push_back(next);
  }
  return hull;
}

/// The room between the upper and the lower bounds, for a line of one rate.
struct corridor {
  double rate = 0;
  double middle = 0;
  double width = 0; ///< negative if no line of this rate satisfies all bounds
  bool widens_with_rate = false;
};

corridor corridor_at(double rate, const std::vector<point>& upper, const std::vector<point>& lower) {
  const auto top = std::ranges::min(upper, {}, [&](point bound) { return bound.y - rate * bound.x; });
  const auto bottom = std::ranges::min(lower, {}, [&](point bound) { return bound.y + rate * bound.x; });
  const auto ceiling = top.y - rate * top.x, floor = -bottom.y - rate * bottom.x;
  return {rate, (ceiling + floor) / 2, ceiling - floor, bottom.x > top.x};
}

/// Returns nullopt unless there are bounds of both kinds. The width is a concave function of the rate.
std::optional<corridor> find_corridor(bound_span bounds) {
  constexpr int bisections = 48;
  const auto upper = hull_of(bounds, true), lower = hull_of(bounds, false);
  if (upper.empty() || lower.empty())
    return std::nullopt;
  const auto level = corridor_at(0, upper, lower);
  auto best = level;
  auto low = -max_rate, high = max_rate;
  for (int round = 0; round < bisections; ++round) {
    (best.widens_with_rate ? low : high) = best.rate;
    best = corridor_at((low + high) / 2, upper, lower);
  }
  return level.width >= std::max(best.width - min_gain_ns, best.width / 2) ? level : best;
}

std::optional<offset_line> fit_line(bound_span bounds) {
  return find_corridor(bounds).transform([&](const corridor& found) {
    return offset_line{bounds.front().at, bounds.front().offset + std::llround(found.middle), found.rate};
  });
}

/// The number of bounds at the front that one line can satisfy.
std::size_t count_consistent(bound_span bounds) {
  const auto is_consistent = [&](std::size_t count) {
    const auto found = find_corridor(bounds.first(count));
    return !found || found->width >= 0;
  };
  std::size_t good = 1, bad = 2;
  for (; bad <= bounds.size() && is_consistent(bad); bad *= 2)
    good = bad;
  if (bad > bounds.size() && is_consistent(bounds.size()))
    return bounds.size();
  for (bad = std::min(bad, bounds.size()); bad - good > 1;) {
    const auto middle = good + (bad - good) / 2;
    (is_consistent(middle) ? good : bad) = middle;
  }
  return good;
}

struct stretch {
  bound_span bounds;
  offset_line line;
};

/// After a step, the messages of one direction only seem slow, so they stay in the earlier stretch. This
/// moves them to the line that they are nearer to.
void move_late_bounds(stretch& earlier, stretch& later) {
  const auto distance = [](const offset_bound& bound, const offset_line& line) {
    return std::abs(static_cast<double>(bound.offset) - static_cast<double>(line.at(bound.at)));
  };
  auto kept = earlier.bounds;
  while (!kept.empty() && distance(kept.back(), later.line) < distance(kept.back(), earlier.line))
    kept = kept.first(kept.size() - 1);
  if (const auto line = fit_line(kept)) {
    earlier = {kept, *line};
    later.bounds = {kept.end(), later.bounds.end()};
  }
}

/// Bounds that fit no message of the other direction are skipped: two equal messages were mixed up.
std::vector<stretch> divide(bound_span rest) {
  std::vector<stretch> found;
  while (!rest.empty()) {
    const auto bounds = rest.first(count_consistent(rest));
    rest = rest.subspan(bounds.size());
    if (const auto line = fit_line(bounds))
      found.push_back({bounds, *line});
  }
  for (std::size_t i = 1; i < found.size(); ++i)
    if (found[i - 1].bounds.end() == found[i].bounds.begin())
      move_late_bounds(found[i - 1], found[i]);
  return found;
}

} // namespace

std::int64_t offset_line::at(std::int64_t time) const {
  return offset + std::llround(rate * (static_cast<double>(time) - static_cast<double>(anchor)));
}

std::optional<clock_map> clock_map::fit(std::vector<offset_bound> bounds,
                                        const silence_finder& find_silence) {
  std::ranges::stable_sort(bounds, {}, &offset_bound::at);
  const auto stretches = divide(bounds);
  if (stretches.empty())
    return std::nullopt;
  clock_map map(stretches.front().line);
  for (std::size_t i = 1; i < stretches.size(); ++i)
    map.add_step(find_silence(stretches[i - 1].bounds.back().at, stretches[i].bounds.front().at),
                 stretches[i].line);
  return map;
}

void clock_map::add_step(std::pair<std::int64_t, std::int64_t> silence, const offset_line& line) {
  const auto [from, to] = silence;
  const auto start = (*this)(from), wanted_end = to - line.at(to), end = std::max(start, wanted_end);
  squeezed_ns_ += end - wanted_end;
  const auto speed = to > from ? static_cast<double>(end - start) / static_cast<double>(to - from) : 1;
  pieces_.push_back({from, start, {from, from - start, 1 - speed}});
  pieces_.push_back({to, end, line});
}

std::int64_t clock_map::operator()(std::int64_t time) const {
  const auto& found = *std::prev(std::ranges::upper_bound(pieces_, time, {}, &piece::from));
  return std::max(found.earliest, time - found.line.at(time));
}

} // namespace troupe::trace
