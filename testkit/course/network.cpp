#include "testkit/course/network.hpp"

namespace troupe::course {

network::fate network::decide(replica_id from, replica_id to) {
  // The course simulator drops a message if exactly one distinct endpoint is inside, which includes a replica
  // sending to itself.
  const bool alone = partitioned() && inside(from) && from == to;
  if (alone || inside(from) != inside(to))
    return fate::cut;
  return random_.chance(drops_) ? fate::dropped : fate::arrives;
}

} // namespace troupe::course
