#pragma once
// What nodes send to each other. Each node dials every other one, and sends on that connection. It begins
// with a `hello`, and waits for a `welcome`. Afterwards only answers travel against its flow.

#include "protocol/cluster/bootstrap_messages.hpp"
#include "protocol/cluster/connection_monitor.hpp"
#include "protocol/cluster/position_report.hpp"
#include "protocol/messages.hpp"
#include "protocol/node_messages.hpp"

namespace troupe::actors {
/// A name, and the address at which that node is dialed.
using endpoint = cluster::listed_member;
} // namespace troupe::actors

namespace troupe::actors::frames {

/// Increment it for a change that a running cluster could not follow.
inline constexpr std::uint32_t protocol_version = 5;

/// Large enough for a log entry with the largest command.
inline constexpr std::size_t max_bytes = 64 << 20;
inline constexpr std::size_t max_handshake_bytes = 4 << 10;
/// Large enough for a `bootstrap_reply`.
inline constexpr std::size_t max_reply_bytes = 64 << 10;

// The codes of the handshake differ from all of the server's, so neither takes the other for a peer.

/// Which directory a node runs on.
struct credentials {
  cluster::directory_id directory = 0;
  replica_id id = no_replica; ///< until it is a member
  bool operator==(const credentials&) const = default;
  TROUPE_FIELDS("credentials", directory, id);
};

/// Returns the number by which a handshake tells a process from one on a copy of its directory. Its upper
/// half says that the sender reads `position_report`, `computed_replies` and added fields.
/// The first nodes with this `protocol_version` do not, so no added field could say that.
constexpr session_id handshake_session(session_id session) {
  return {std::uint64_t{0x5452'5036} << 32U | (session.value & UINT32_MAX)};
}
constexpr bool reads_additions(session_id in_handshake) {
  return handshake_session(in_handshake) == in_handshake;
}

/// `hello` and `refusal` change only by added fields, so that any version can say why it refuses.
struct hello {
  std::uint32_t version = protocol_version;
  std::string application;
  std::string cluster; ///< empty until the sender is a member
  endpoint sender;
  std::string receiver; ///< the name of the node that the sender has dialed
  encoding::added<1, frames::credentials> credentials;
  encoding::added<2, session_id> session = {}; ///< see `handshake_session`
  TROUPE_CODED_FIELDS("hello", 64, version, application, cluster, sender, receiver, credentials, session);
};

/// It is sent again when the receiver of the connection gets its id.
struct welcome {
  credentials receiver;
  session_id session;
  TROUPE_CODED_FIELDS("welcome", 65, receiver, session);
};

/// The other answer to a `hello`. Its receiver closes the connection.
struct refusal {
  std::string reason;
  encoding::added<1, bool> is_other_cluster = {};
  encoding::added<2, bool> has_left = {}; ///< the refused node is a former member, whose vote is not needed
  TROUPE_CODED_FIELDS("refusal", 66, reason, is_other_cluster, has_left);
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

struct for_founding {
  cluster::bootstrap_request request;
  TROUPE_CODED_FIELDS("for_founding", 70, request);
};

/// The answer to `for_founding`. Only a member sets more than `response`.
struct bootstrap_reply {
  cluster::bootstrap_response response;
  std::vector<cluster::initial_member> founders = {}; ///< the log begins with these members
  std::vector<endpoint> members = {};                 ///< so that a joining node finds the leader
  bool is_name_running = false; ///< it hears from a member with the name of the requester
  std::uint32_t cluster_version = 0;
  TROUPE_CODED_FIELDS("bootstrap_reply", 71, response, founders, members, is_name_running, cluster_version);
};

using frame = std::variant<for_raft, for_node, hello, welcome, refusal, echo, cluster::receipt, for_founding,
                           bootstrap_reply, cluster::position_report>;

/// Appends the frame, with its length.
void encode(std::string& out, const frame& message);
/// Decodes and validates a frame without its length. If it is invalid, returns nullopt and sets `error`.
std::optional<frame> decode(std::string_view bytes, std::string& error);

} // namespace troupe::actors::frames
