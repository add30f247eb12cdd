#pragma once
// What the supervisor knows of its node, from the messages of the other actors.

#include "actors/node/directory/founding.hpp"
#include "actors/node/messages.hpp"
#include "actors/node/supervisor/health_monitor.hpp"

namespace troupe::actors {

struct node_view {
  node_identity identity;
  replica_id self;
  session_id session;   ///< of this start
  node_members members; ///< as the applier has applied them
  connection_table connections = {};
  raft::soft_state raft = {};
  node_health health = {};
  room_level room = room_level::ample;
  snapshot_outcome last_snapshot = {};
  log_index stored_snapshot = {}; ///< it has durably replaced the log up to here
  replies_changed replies = {};
  restore_kind restore = restore_kind::none;

  bool leads() const { return raft.leader == self; }
  /// Whether the applier has applied the entry of this start, and so all earlier ones.
  bool has_started() const {
    const auto* const own = members.find_any(self);
    return own && own->session == session;
  }
  /// Like that of `members`, but also right before the applier has loaded the table, and for a table that
  /// does not record restores. If only the restored node remains of three or more there, it has shrunk.
  bool is_newly_restored() const {
    const auto last_id = members.last_id().value;
    const bool may_be_forming =
        members.configuration().voters.size() == 1 && (members.members().size() > 1 || last_id < 2);
    return members.is_newly_restored() || (restore != restore_kind::none && last_id == 0) ||
           (restore == restore_kind::unrecorded && may_be_forming);
  }
  /// Whether a write would be on the restored node's disk alone, although this node's list calls for more. Of
  /// two members, only one ever votes. Once a pair has lost a member, a list may name that one.
  bool holds_writes() const {
    const auto is_missing = [this](const endpoint& listed) { return members.find(listed.name) == nullptr; };
    return is_newly_restored() &&
           (identity.listed.size() > 2 ||
            (!members.has_lost_member() && std::ranges::any_of(identity.listed, is_missing)));
  }
  std::string name_of(replica_id id) const {
    return id == self ? identity.name : connections.name_of(id, members);
  }
};

} // namespace troupe::actors
