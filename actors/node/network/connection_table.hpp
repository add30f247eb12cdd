#pragma once
// What a node knows of its connections at one moment.

#include "actors/node/applier/node_members.hpp"
#include "actors/node/network/frames.hpp"

#include <algorithm>

namespace troupe::actors {

struct peer_state {
  actors::endpoint endpoint;
  std::string failure = "not connected yet";    ///< why it cannot be reached; empty if it can
  std::optional<frames::credentials> reached{}; ///< the directory that this node reaches there
  std::optional<frames::credentials> heard{};   ///< the directory that has recently sent from there
  replica_id member = no_replica;               ///< the id that it has last announced in this cluster
  bool is_responsive = false;                   ///< it has sent anything within the last second or two
  bool is_in_other_cluster = false;             ///< according to its last refusal
};

struct connection_table {
  std::vector<peer_state> peers;

  /// An unknown peer counts as not connected yet.
  peer_state at(const endpoint& other) const {
    const auto found = std::ranges::find(peers, other, &peer_state::endpoint);
    return found == peers.end() ? peer_state{other} : *found;
  }
  /// A peer may be a member that the table does not have yet.
  std::string name_of(replica_id id, const node_members& members) const {
    if (const auto* const member = members.find_any(id))
      return member->name;
    const auto peer = std::ranges::find(peers, id, &peer_state::member);
    return peer == peers.end() ? to_string(id) : peer->endpoint.name;
  }
};

} // namespace troupe::actors
