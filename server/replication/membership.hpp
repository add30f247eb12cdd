#pragma once
// Answers the nodes that want to join or rejoin the cluster, turns away former members, and tells Raft and
// the peer network actor who the members in the applied state are.

#include "server/replication/write_forwarder.hpp"

#include <set>

namespace troupe::replication {

/// Answers requests to join without storing them: it proposes the change and reports what is committed so
/// far, and the joining node asks again.
class membership {
 public:
  membership(const context& node, const proposer& leader, write_forwarder& writes)
      : context_(node), leader_(leader), writes_(writes) {}

  /// @param is_name_running  a member with the sender's name is known to be running
  void on_request(const cluster::bootstrap_requested& request, bool is_name_running);
  void on_request(const cluster::rejoin_requested& request);
  /// Call when a peer reports its status.
  void notify_if_removed(replica_id peer);

  /// Tells Raft which configuration to aim for, if the members have changed. Only a leader that is ready does
  /// that, because only its list is current.
  void publish_members();
  /// Tells the peer network actor whom to connect to. Returns whether that has changed.
  bool publish_contacts();
  void on_leader_changed() { known_to_raft_.reset(); }

 private:
  const context& context_;
  const proposer& leader_;
  write_forwarder& writes_;
  std::set<replica_id> rejoining_; ///< nodes whose request has been logged
  // These two are revisions of the member list.
  std::optional<std::uint64_t> known_to_raft_;
  std::optional<std::uint64_t> known_to_network_;
  raft::configuration published_configuration_;
};

} // namespace troupe::replication
