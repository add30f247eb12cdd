#pragma once
// Builds a drill's initial cluster state.

#include "testkit/cluster/clients/client_cluster.hpp"
#include "testkit/cluster/drills/parsed_drill.hpp"

#include <map>
#include <string>

namespace troupe::testkit::drills {

/// One-way latency between replicas during a `run` statement.
inline constexpr duration link_delay = std::chrono::microseconds(20);

/// Maps a drill's client names to ids.
class client_names {
 public:
  /// Assigns an id on first use.
  replica_id id_of(const std::string& name);
  /// Returns "" for the client of `propose`.
  std::string name_of(replica_id id) const;

 private:
  std::map<std::string, replica_id> ids_;
};

/// Returns cluster options with the drill's initial logs. Client entries use the MIDs of the cluster's
/// first requests, in the order of `config.entries`.
cluster_setup make_cluster_setup(const setup& config, client_names& clients, trace::recorder* recorder);

} // namespace troupe::testkit::drills
