#pragma once
// What replicas find when a story begins.

#include "testkit/cluster/cluster.hpp"
#include "testkit/cluster/scenarios/story.hpp"

#include <map>
#include <string>

namespace troupe::script {

/// Between replicas, while a script lets messages travel by themselves.
inline constexpr duration link_delay = std::chrono::microseconds(20);

/// The ids of clients, which scripts call by names.
class client_names {
 public:
  /// Gives an id to a name that is new.
  replica_id id_of(const std::string& name);

 private:
  std::map<std::string, replica_id> ids_;
};

/// A cluster whose logs are as the script says. Clients' entries in them are those of the first requests of
/// the cluster, in the order of `s.entries`.
cluster_setup setup_of(const setup& s, client_names& clients);

} // namespace troupe::script
