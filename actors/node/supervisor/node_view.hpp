#pragma once
// What the supervisor knows of its node, from the messages of the other actors.

#include "actors/node/directory/founding.hpp"
#include "actors/node/messages.hpp"
#include "actors/node/supervisor/health_monitor.hpp"

namespace troupe::actors {

struct node_view {
  node_identity identity;
  replica_id self;
  session_id session; ///< of this start
  bool is_restored = false;
  node_members members; ///< as the applier has applied them
  connection_table connections = {};
  raft::soft_state raft = {};
  node_health health = {};
  room_level room = room_level::ample;
  snapshot_outcome last_snapshot = {};
  log_index stored_snapshot = {}; ///< it has durably replaced the log up to here
  replies_changed replies = {};

  bool leads() const { return raft.leader == self; }
  /// Whether the applier has applied the entry of this start, and so all earlier ones.
  bool has_started() const {
    const auto* const own = members.find_any(self);
    return own && own->session == session;
  }
  /// Whether this node was restored, and is the only voter although its list calls for more. Its writes would
  /// be on one disk. Of two members only one ever votes, and a cluster that has shrunk to one may serve.
  bool holds_writes(const std::vector<replica_id>& voters) const {
    if (!is_restored || voters.size() != 1 || voters.front() != self)
      return false;
    if (members.members().size() > 1)
      return identity.listed.size() > 2;
    return identity.listed.size() > 1 && members.last_id() == self;
  }
  std::string name_of(replica_id id) const {
    return id == self ? identity.name : connections.name_of(id, members);
  }
};

} // namespace troupe::actors
