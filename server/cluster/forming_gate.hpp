#pragma once

#include "protocol/raft/entry.hpp"
#include "server/cluster/cluster_state.hpp"

namespace troupe::cluster {

/// Keeps a node from accepting writes while its cluster has a single voter and still waits for the nodes in
/// `--initial-cluster` (server/docs/design/membership.md). The default, for a node without a list, is always
/// open.
struct forming_gate {
  std::size_t listed_members = 0; ///< the length of `--initial-cluster`
  /// This node was restored from a backup, and its cluster has not had a second voter yet.
  bool is_restored = false;
  /// For a lone node that grows: the listed nodes that have not shown yet that their directories are empty.
  /// Any of them may belong to another cluster.
  std::vector<std::string> unseen = {};

  /// The node with this name has an empty directory.
  void on_empty_node(const std::string& name) { std::erase(unseen, name); }
  void on_configuration(const raft::configuration& applied) {
    is_restored = is_restored && applied.voters.size() == 1;
  }

  /// If so, this node admits no member either, since members would accept writes in its place. A second
  /// member therefore proves that the wait ended before a restart.
  bool awaits_empty_nodes(const cluster_state& cluster) const {
    return !unseen.empty() && cluster.members().size() == 1;
  }

  bool is_closed(replica_id self, const raft::configuration& applied, const cluster_state& cluster) const {
    if (applied.voters.size() != 1)
      return false;
    if (awaits_empty_nodes(cluster))
      return true;
    // A sole voter that was not restored is being joined or has shrunk, and stays available.
    if (applied.voters.front() == self && !is_restored)
      return false;
    // The second of two members stays a learner.
    return listed_members > 2 || cluster.members().size() < listed_members;
  }
};

} // namespace troupe::cluster
