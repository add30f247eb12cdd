#pragma once
// The wire format between nodes: a 4-byte length, then a `frame` in the binary encoding that the log uses. A
// connection starts with an `introduction` and an `acceptance` in each direction. The golden bytes are in
// server/test/net/frames_test.cpp.

#include "protocol/added_field.hpp"
#include "protocol/cluster/connection_monitor.hpp"
#include "protocol/cluster/framing.hpp"
#include "protocol/messages.hpp"
#include "protocol/validation.hpp"
#include "server/cluster/cluster_link.hpp"
#include "server/cluster/identity_guard.hpp"
#include "server/cluster/messages.hpp"
#include "server/cluster/rejoin.hpp"
#include "server/cluster/shards/shard_messages.hpp"
#include "server/cluster/status_report.hpp"

#include <fmt/format.h>

#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace troupe::peer {

inline constexpr std::uint32_t peer_protocol_version = 8;

/// Begins each kind of handshake. It is nested in those frames, so it cannot take an added field.
struct hello {
  std::uint32_t version = 0;
  std::string cluster;
  replica_id id;
  std::string name;
  std::uint16_t port = 0;      ///< of the sender's advertised peer address
  std::string host = {};       ///< likewise; empty: the address that the connection comes from
  std::uint32_t group = 0;     ///< reserved for several Raft groups in one cluster; other values are rejected
  std::string bound_host = {}; ///< the IP address that the sender listens on; empty for a wildcard
  replica_id receiver = no_replica; ///< any other node rejects the hello; `no_replica`: any member may accept
  std::string receiver_name = {};   ///< decides instead for a sender that knows no ids yet; may be empty
  bool operator==(const hello&) const = default;
  TROUPE_FIELDS("hello", version, cluster, id, name, port, host, group, bound_host, receiver, receiver_name);
};
/// The `hello` of a member, and the reply to an `identify_request`.
struct introduction {
  hello sender;
  encoding::added<1, cluster::incarnation_id> incarnation = {};
  encoding::added<2, duration> uptime = {};
  TROUPE_CODED_FIELDS("introduction", 1, sender, incarnation, uptime);
};
struct raft_frame {
  peer_message message;
  TROUPE_CODED_FIELDS("raft_frame", 2, message);
};
struct router_frame {
  cluster::message message;
  TROUPE_CODED_FIELDS("router_frame", 3, message);
};
/// Accepts a `hello`. Its sender may have dialed several addresses at once, so it replies in kind on the one
/// connection that it keeps. Only then does that connection replace the previous one.
struct acceptance {
  encoding::added<1, cluster::incarnation_id> incarnation = {}; ///< of the node that was dialed
  // Tag 2 is retired.
  encoding::added<3, bool> reads_positions = {}; ///< that node can be sent a `position_report`
  TROUPE_CODED_FIELDS("acceptance", 14, incarnation, reads_positions);
};
/// Rejects a `hello`. It is the last frame on the connection.
struct rejection {
  std::string reason;
  bool is_final = false; ///< the receiver must not retry
  /// Set if another process is running with the receiver's identity. The one that started later is the copy.
  encoding::added<1, duration> rival_uptime = {};
  encoding::added<2, bool> is_about_identity = {}; ///< the receiver has reached the node that it wanted
  TROUPE_CODED_FIELDS("rejection", 4, reason, is_final, rival_uptime, is_about_identity);
};
/// Sent against the flow of a connection when another process claims the identity of its sender, which proves
/// that it is running by sending the frame back.
struct identity_challenge {
  cluster::incarnation_id claimant = 0;
  duration uptime{0}; ///< filled in by the node that answers
  TROUPE_CODED_FIELDS("identity_challenge", 29, claimant, uptime);
};
/// Where the sender is connected to a third node. Both addresses are HOST:PORT, or empty if unknown.
struct peer_location {
  replica_id id;
  std::string address; ///< the one that the node advertises
  std::string hint;    ///< the IP address at which it has accepted the sender's connection
  TROUPE_FIELDS("peer_location", id, address, hint);
};
/// Sent every second. Without it, two nodes that have both moved might never reconnect.
struct peer_addresses {
  std::vector<peer_location> peers;
  TROUPE_CODED_FIELDS("peer_addresses", 6, peers);
};
/// Measures the round-trip time, and shows that a connection works. The receiver sends it back unchanged on
/// the same connection.
struct echo {
  instant sent_at; ///< on the sender's clock
  TROUPE_CODED_FIELDS("echo", 7, sent_at);
};
/// Sent instead of `hello` by a node that has lost data. The receiver sends one `rejoin_response` and closes.
struct rejoin_request {
  hello sender; ///< with its old id
  encoding::added<1, cluster::incarnation_id> incarnation = {};
  TROUPE_CODED_FIELDS("rejoin_request", 11, sender, incarnation);
};
/// The reply to a `hello` from a node that was rolled back to before its last change of id.
struct superseded {
  replica_id current_id;
  TROUPE_CODED_FIELDS("superseded", 13, current_id);
};
/// Sent instead of `hello` by a node that has no id yet. The receiver sends one `bootstrap_response` and
/// closes.
struct bootstrap_hello {
  hello sender; ///< without a cluster and an id
  cluster::bootstrap_request request;
  TROUPE_CODED_FIELDS("bootstrap_hello", 20, sender, request);
};
/// Sent instead of `hello` to learn who listens at an address. The receiver sends its `introduction` and
/// closes.
struct identify_request {
  hello sender;
  TROUPE_CODED_FIELDS("identify_request", 26, sender);
};
/// Sent instead of `hello` by a node of another shard. The receiver replies in kind, or with a `rejection`.
/// The connection then carries a `shard_message` in each frame, and an empty frame as a receipt.
struct shard_hello {
  hello sender; ///< its cluster is its shard
  cluster::incarnation_id incarnation = 0;
  std::string receiver_shard = {}; ///< a node of any other shard rejects the hello; empty: any may accept
  // Tag 1 is retired.
  TROUPE_CODED_FIELDS("shard_hello", 28, sender, incarnation, receiver_shard);
};
/// Replaces the `raft_frame` of a snapshot chunk whose data compresses. Raft sees only uncompressed chunks
/// and offsets.
struct compressed_chunk {
  /// Its data is one Zstandard frame that states its content size, followed by any padding.
  snapshot_chunk chunk;
  TROUPE_CODED_FIELDS("compressed_chunk", 27, chunk);
};
using frame =
    std::variant<introduction, raft_frame, router_frame, acceptance, rejection, cluster::status_report,
                 cluster::record_request, cluster::record_response, peer_addresses, echo, state_checksum,
                 rejoin_request, cluster::rejoin_response, superseded, bootstrap_hello,
                 cluster::bootstrap_response, identify_request, compressed_chunk, shard_hello,
                 identity_challenge, cluster::receipt, cluster::position_report>;

/// Large enough for a log entry with the largest command.
inline constexpr std::size_t max_frame_bytes = 64 << 20;
inline constexpr std::size_t max_handshake_frame_bytes = 4 << 10;

/// These two limits bound the memory and time that a peer can make a receiver spend, for each frame and for
/// each byte sent. The sender pads data that compresses better.
inline constexpr std::size_t max_decompressed_bytes = 1 << 20;
inline constexpr std::size_t max_compression_ratio = 16;

/// Returns nullopt if the data does not get smaller, or exceeds `max_decompressed_bytes`.
std::optional<compressed_chunk> compress_chunk(const snapshot_chunk& chunk);
/// Returns nullopt if the data is corrupt or exceeds a limit. The limits are checked before any allocation.
std::optional<snapshot_chunk> decompress_chunk(compressed_chunk compressed);

/// Encodes a frame with its length. A snapshot chunk becomes a `compressed_chunk` if that is smaller.
void append_frame(std::string& out, const frame& message);

/// Decodes and validates a frame without its length. If it is invalid, returns nullopt and sets `error`. A
/// `compressed_chunk` comes back as the `raft_frame` that it stands for.
std::optional<frame> decode_frame(std::string_view bytes, std::string& error);

/// The same two for the connections between shards, after a `shard_hello` in each direction.
void append_shard_frame(std::string& out, const cluster::shard_message& message);
std::optional<cluster::shard_message> decode_shard_frame(std::string_view bytes, std::string& error);

} // namespace troupe::peer
