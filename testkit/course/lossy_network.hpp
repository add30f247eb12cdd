#pragma once
// The simulated network between replicas.

#include "protocol/random_source.hpp"
#include "protocol/types.hpp"

#include <optional>
#include <set>
#include <vector>

namespace troupe::course {

/// Applies random loss and partitions. Client messages bypass it.
class lossy_network {
 public:
  enum class outcome { delivered, dropped, partitioned };

  /// `drops` is the probability that a message is lost, 0 to 1.
  lossy_network(double drops, random_source rng) : drops_(drops), rng_(std::move(rng)) {}

  /// Decides the outcome of one message.
  outcome decide(replica_id from, replica_id to);

  /// Separates these replicas from all others, replacing any earlier partition.
  void partition(const std::vector<replica_id>& inside) { inside_.emplace(inside.begin(), inside.end()); }
  void heal() { inside_.reset(); }
  bool partitioned() const { return inside_.has_value(); }
  /// True for all replicas if there is no partition.
  bool inside(replica_id id) const { return !inside_ || inside_->count(id) > 0; }

 private:
  double drops_;
  random_source rng_;
  std::optional<std::set<replica_id>> inside_;
};

} // namespace troupe::course
