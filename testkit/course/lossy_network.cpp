#include "testkit/course/lossy_network.hpp"

#include <algorithm>

namespace troupe::course {

namespace {

/// The share of messages that are held back while messages are reordered.
constexpr double reordered_share = 0.3;

} // namespace

lossy_network::outcome lossy_network::decide(replica_id from, replica_id to) {
  // The course simulator drops a message if exactly one distinct endpoint is inside, which includes a replica
  // sending to itself.
  const bool to_self = partitioned() && inside(from) && from == to;
  if (to_self || inside(from) != inside(to))
    return outcome::partitioned;
  if (rng_.bernoulli(faults.drops))
    return outcome::dropped;
  return faults.duplicates > 0 && rng_.bernoulli(faults.duplicates) ? outcome::duplicated
                                                                    : outcome::delivered;
}

instant lossy_network::arrival(replica_id from, replica_id to, instant now) {
  auto& last = last_arrival_[{from, to}];
  last = std::max(last, now + draw_up_to(faults.delay));
  const bool is_held = faults.reorder > duration::zero() && rng_.bernoulli(reordered_share);
  return is_held ? last + draw_up_to(faults.reorder) : last;
}

duration lossy_network::draw_up_to(duration limit) {
  return limit > duration::zero()
             ? duration(static_cast<duration::rep>(rng_.below(static_cast<std::uint64_t>(limit.count()))))
             : limit;
}

} // namespace troupe::course
