#pragma once
// The simulated network between replicas.

#include "protocol/random_source.hpp"
#include "protocol/types.hpp"

#include <map>
#include <optional>
#include <set>
#include <vector>

namespace troupe::course {

struct network_faults {
  double drops = 0;      ///< the probability that a message is lost
  double duplicates = 0; ///< the probability that a message arrives twice
  duration delay{0};     ///< the longest delay that keeps the order of a link's messages
  duration reorder{0};   ///< the longest delay of a message that others may overtake
};

/// Applies partitions and random faults. Client messages bypass it.
class lossy_network {
 public:
  enum class outcome { delivered, duplicated, dropped, partitioned };

  /// `drops` is the probability that a message is lost, 0 to 1.
  lossy_network(double drops, random_source rng) : faults{drops}, rng_(std::move(rng)) {}

  /// Decides the outcome of one message.
  outcome decide(replica_id from, replica_id to);
  /// Decides when a message that is not lost arrives.
  instant arrival(replica_id from, replica_id to, instant now);

  /// Separates these replicas from all others, replacing any earlier partition.
  void partition(const std::vector<replica_id>& inside) { inside_.emplace(inside.begin(), inside.end()); }
  void heal() { inside_.reset(); }
  bool partitioned() const { return inside_.has_value(); }
  /// True for all replicas if there is no partition.
  bool inside(replica_id id) const { return !inside_ || inside_->count(id) > 0; }

  network_faults faults;

 private:
  duration draw_up_to(duration limit);

  random_source rng_;
  std::optional<std::set<replica_id>> inside_;
  std::map<std::pair<replica_id, replica_id>, instant> last_arrival_; ///< by link
};

} // namespace troupe::course
