#pragma once
// Which nodes can exchange messages, according to their status reports.

#include "protocol/types.hpp"

#include <map>
#include <vector>

namespace troupe::cluster {

/// For this node and each peer that it hears: the nodes whose reports currently arrive there.
using reception_map = std::map<replica_id, std::vector<replica_id>>;

/// Whether `self` and the leader exchange messages, and `self` and every voter that the leader does. A node
/// that lacks such a link looks healthy, but may not form a majority once the leader has stopped.
bool is_linked_like_leader(const reception_map& reception, replica_id self, replica_id leader,
                           const std::vector<replica_id>& voters);

/// One direction between two nodes.
struct directed_link {
  replica_id from, to;
  auto operator<=>(const directed_link&) const = default;
};

/// Finds the links that carry nothing although both of their ends are running.
class link_monitor {
 public:
  /// Call once per report interval.
  void observe(const reception_map& reception, instant now);
  /// Omits recent ones, because the reports of a node that starts or stops disagree for a moment.
  const std::vector<directed_link>& broken_links() const { return broken_; }

 private:
  std::map<directed_link, instant> silent_since_;
  std::vector<directed_link> broken_;
};

} // namespace troupe::cluster
