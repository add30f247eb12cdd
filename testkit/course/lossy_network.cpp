#include "testkit/course/lossy_network.hpp"

namespace troupe::course {

lossy_network::outcome lossy_network::decide(replica_id from, replica_id to) {
  // The course simulator drops a message if exactly one distinct endpoint is inside, which includes a replica
  // sending to itself.
  const bool to_self = partitioned() && inside(from) && from == to;
  if (to_self || inside(from) != inside(to))
    return outcome::partitioned;
  return rng_.bernoulli(drops_) ? outcome::dropped : outcome::delivered;
}

} // namespace troupe::course
