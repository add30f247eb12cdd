#pragma once
// The interface between a server's peer network actor and its connections, which may be real or simulated.

#include "protocol/cluster/bootstrap_messages.hpp"
#include "protocol/cluster/position_report.hpp"
#include "protocol/ports.hpp"
#include "protocol/raft/step.hpp"
#include "protocol/state_checksum.hpp"
#include "server/cluster/messages.hpp"
#include "server/cluster/rejoin.hpp"
#include "server/cluster/shards/shard_messages.hpp"
#include "server/cluster/status_report.hpp"

#include <map>
#include <string>
#include <variant>
#include <vector>

namespace troupe::cluster {

/// A node's identity and peer address.
struct peer_info {
  replica_id id;
  std::string name;
  std::string address; ///< such as `192.168.1.7:16379`; empty if unknown
  bool operator==(const peer_info&) const = default;
  TROUPE_FIELDS("peer_info", id, name, address);
};

/// The member that has taken the place of a former one, with its name and address; null if there is none.
inline const peer_info* find_successor(const std::vector<peer_info>& members, const peer_info& former) {
  for (const auto& member : members)
    if (member.id > former.id && member.name == former.name && member.address == former.address)
      return &member;
  return nullptr;
}

/// A message from a peer's router or client network actor.
struct from_peer {
  replica_id from;
  cluster::message message;
  TROUPE_FIELDS("from_peer", from, message);
};

/// A monitoring message from a peer.
struct notice_received {
  replica_id from;
  std::string address; ///< the sender's peer address: advertised, or else as this node sees it
  cluster::notice notice;
  TROUPE_FIELDS("notice_received", from, notice);
};

/// The connection on which a peer sends to this node has closed.
struct peer_disconnected {
  replica_id peer;
  TROUPE_FIELDS("peer_disconnected", peer);
};

/// An authenticated peer has lost data and requests a new id; see `cluster_link::respond_to_rejoin`.
struct rejoin_requested {
  peer_info requester; ///< with its old id
  TROUPE_FIELDS("rejoin_requested", requester);
};

/// The cluster knows this node under a newer id than the one in its data directory.
struct id_superseded {
  replica_id current_id;
};

/// What a link reports. A Raft message has passed `validate_message`.
using link_event = std::variant<raft::received, from_peer, notice_received, peer_disconnected,
                                rejoin_requested, id_superseded, bootstrap_requested, from_shard,
                                shard_unreachable, raft::link_progress, position_received>;

/// Carries messages between nodes. Messages to one peer may be lost, but not reordered. No function blocks.
class cluster_link : public peer_link {
 public:
  using peer_link::send;
  virtual void send(replica_id to, message message) = 0;
  virtual void send(replica_id to, notice notice) = 0;
  /// Sends to a node of another shard, and connects to it first if necessary.
  virtual void send(to_shard envelope) = 0;
  /// Sends to all peers. Called once per second.
  /// @param checksum  not sent while its index is 0
  virtual void broadcast(const status_report& status, const state_checksum& checksum) = 0;
  /// Sends to all peers, and from now on first on each new connection.
  virtual void announce(const position_report& position) = 0;
  /// Answers the pending request of `requester`, if there is one.
  virtual void respond_to_rejoin(replica_id requester, const rejoin_response& response) = 0;
  /// Answers the pending request of `response.requester`, if there is one.
  virtual void respond_to_bootstrap(const bootstrap_response& response) = 0;
  /// Replaces the member list, which includes this node. A former member that connects must be sent a
  /// `removed_notice`, or `id_superseded` if it has a successor; see `find_successor`.
  virtual void set_peers(const std::vector<peer_info>& peers) = 0;
  /// Replaces the connections on which this node sends to the members, and discards what they still hold.
  virtual void reset_connections() = 0;
  virtual std::map<replica_id, traffic_stats> traffic() const = 0;
};

} // namespace troupe::cluster
