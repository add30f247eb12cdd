#pragma once
// What nodes send to each other. Each node dials every other one, and sends on that connection. It begins
// with a `hello`, and waits for a `welcome`. Afterwards only `echo` and `receipt` travel against its flow.

#include "protocol/cluster/bootstrap_messages.hpp"
#include "protocol/cluster/connection_monitor.hpp"
#include "protocol/messages.hpp"
#include "protocol/node_messages.hpp"

namespace troupe::actors::frames {

/// Increment it for a change that a running cluster could not follow.
inline constexpr std::uint32_t protocol_version = 1;

/// Large enough for a log entry with the largest command, or for the largest reply.
inline constexpr std::size_t max_bytes = 64 << 20;
inline constexpr std::size_t max_handshake_bytes = 4 << 10;

// The codes of the handshake differ from all of the server's, so neither takes the other for a peer.

struct hello {
  std::uint32_t version = protocol_version;
  std::string application;
  std::string cluster; ///< empty until the sender has founded it
  cluster::listed_member sender;
  std::string receiver; ///< the name of the node that the sender has dialed
  TROUPE_CODED_FIELDS("hello", 64, version, application, cluster, sender, receiver);
};

struct welcome {
  TROUPE_CODED_FIELDS("welcome", 65);
};

/// The other answer to a `hello`. Its receiver closes the connection.
struct refusal {
  std::string reason;
  TROUPE_CODED_FIELDS("refusal", 66, reason);
};

/// Shows that a connection works. The receiver sends it back.
struct echo {
  TROUPE_CODED_FIELDS("echo", 67);
};

struct for_raft {
  peer_message message;
  TROUPE_CODED_FIELDS("for_raft", 68, message);
};

struct for_node {
  node_message message;
  TROUPE_CODED_FIELDS("for_node", 69, message);
};

/// Its answer, a `bootstrap_response`, takes the connection in the other direction.
struct for_founding {
  cluster::bootstrap_request request;
  TROUPE_CODED_FIELDS("for_founding", 70, request);
};

using frame = std::variant<for_raft, for_node, hello, welcome, refusal, echo, cluster::receipt, for_founding,
                           cluster::bootstrap_response>;

/// Appends the frame, with its length.
void encode(std::string& out, const frame& message);
/// Decodes and validates a frame without its length. If it is invalid, returns nullopt and sets `error`.
std::optional<frame> decode(std::string_view bytes, std::string& error);

} // namespace troupe::actors::frames
