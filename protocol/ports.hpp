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
  virtual void send(replica_id to, peer_message m) = 0;
};

/// Carries replies to clients.
class client_port {
 public:
  virtual ~client_port() = default;
  /// Sends a reply to the client in its request id. Never blocks.
  virtual void answer(client_reply r) = 0;
};

/// A peer message and its sender.
struct peer_said {
  replica_id from;
  peer_message message;
};
/// A decoded datagram. `client_fail` is the reply to an invalid request; `monostate` means "ignore".
using heard = std::variant<std::monostate, peer_said, client_request, client_fail>;

/// A transport that carries both peer and client messages as datagrams.
class bytes_edge : public peer_link, public client_port {
 public:
  virtual heard understand(std::string_view bytes) = 0;
  /// Announces this replica at startup, if the protocol requires it.
  virtual void greet() {}
  /// Sets the leader id that the course protocol includes in every message.
  virtual void note_leader(replica_id) {}
};

} // namespace troupe
