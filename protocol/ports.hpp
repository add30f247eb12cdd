#pragma once
// The interfaces through which a replica reaches peers and clients. They hide the transport from the actors.

#include "protocol/client_messages.hpp"
#include "protocol/messages.hpp"

#include <string_view>
#include <variant>

namespace troupe {

/// Carries messages between replicas.
class peer_link {
 public:
  virtual ~peer_link() = default;
  /// Sends to one peer, or broadcasts if `to` is `no_replica`. Never blocks. May drop the message, since Raft
  /// retransmits.
  virtual void send(replica_id to, peer_message message) = 0;
};

/// A peer message and its sender.
struct peer_envelope {
  replica_id from;
  peer_message message;
};
/// A decoded datagram. `client_fail` is the reply to an invalid request; `monostate` means "ignore".
using inbound_message = std::variant<std::monostate, peer_envelope, client_request, client_fail>;

/// Connects a replica to its peers and its clients.
class replica_transport : public peer_link {
 public:
  /// Sends a reply to the client in its request id. Never blocks.
  virtual void send_reply(client_reply reply) = 0;
  /// Parses and validates a datagram.
  virtual inbound_message decode(std::string_view bytes) = 0;
  /// Announces this replica at startup, if the protocol requires it.
  virtual void send_hello() = 0;
  /// Sets the leader id that the course protocol includes in every message.
  virtual void set_leader(replica_id leader) = 0;
};

} // namespace troupe
