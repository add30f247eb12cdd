#pragma once
// A node's connections to its peers: the handshake, reconnecting, and replacing a connection that has gone
// silent. It has no socket. actors/node/process/tcp_connector.hpp provides real connections, and the testkit
// simulated ones.
//
// A peer is a name at an address. Each end of a connection announces its id, so a message for one directory
// never reaches its successor. A node dials back whoever connects, and so can answer a leader that is not yet
// among the members that it knows.

#include "actors/node/directory/founding.hpp"
#include "actors/node/messages.hpp"
#include "actors/node/network/frames.hpp"

#include <functional>
#include <list>
#include <memory>

namespace troupe::actors {

/// An ordered stream of frames in both directions. No function calls `peer_connections` before it returns.
class connection {
 public:
  virtual ~connection() = default;
  /// Queues a frame, and returns its size in bytes.
  virtual std::size_t send(const frames::frame& message) = 0;
  /// Like `send`, but the frame may wait for about a millisecond, to share a write with the next one.
  virtual std::size_t send_with_next(const frames::frame& message) { return send(message); }
  /// Sends against the flow of an inbound connection, whose other end may never read.
  void send_back(const frames::frame& message) {
    if (queued_bytes() < frames::max_handshake_bytes)
      send(message);
  }
  /// What has not left this node yet.
  virtual std::size_t queued_bytes() const = 0;
  /// Discards what is queued. Nothing more is reported about this connection.
  virtual void close() = 0;
  /// Like `close`, but also discards what the operating system has not sent yet.
  virtual void abort() = 0;
  /// The IP address of the other end.
  virtual std::string remote_host() const = 0;
  /// The common name in the other end's certificate; nullopt without TLS.
  virtual std::optional<std::string> certificate_name() const = 0;

  /// A larger frame is an error. It rises after the handshake.
  std::size_t max_frame_bytes = frames::max_handshake_bytes;
};
using connection_ptr = std::shared_ptr<connection>;

/// Helps to find a peer whose host name has several addresses, or leads nowhere.
struct dial_hints {
  std::string last_host{};  ///< the IP address at which it was last seen; empty if there is none
  std::size_t failures = 0; ///< since its last `welcome`. Each attempt begins with another address
};

/// What `peer_connections` needs from the node's host.
class connection_host {
 public:
  virtual ~connection_host() = default;
  /// The node's monotonic clock.
  virtual instant now() = 0;
  /// Calls `action` later on the node's thread, unless the node has been destroyed.
  virtual void schedule(duration delay, std::function<void()> action) = 0;
  /// Starts to connect. Later, the host must call `on_dialed` or `on_dial_failed`.
  virtual void dial(const endpoint& peer, const dial_hints& hints) = 0;
};

/// What `peer_connections` reports. The functions may call it.
class connection_listener {
 public:
  virtual ~connection_listener() = default;
  /// These two are called only for members of this node's cluster, once it has one.
  virtual void on_events(peer_events events) = 0;
  virtual void on_messages(from_node messages) = 0;
  /// Pass the answer to `peer_connections::send_reply`.
  virtual void on_bootstrap_request(const endpoint& from, const cluster::bootstrap_request& request) = 0;
  virtual void on_bootstrap_reply(const endpoint& from, frames::bootstrap_reply reply) = 0;
  /// A member of some cluster has connected to this node, which has none.
  virtual void on_member_seen(const endpoint& member) = 0;
  /// The connection to the peer has been established, or its `failure` has a new reason.
  virtual void on_peer_changed(const endpoint& peer) = 0;
  /// Anything else in `peer_connections::table` may have changed.
  virtual void on_table_changed() = 0;
  /// A member has refused this node, because it has left the cluster.
  virtual void on_removed() = 0;
  /// Receives why a connection from another host was refused or closed.
  virtual void on_rejected(const std::string& line) = 0;
};

class peer_connections {
 public:
  /// Above this, frames are dropped. Raft and the forwarder send them again.
  static constexpr std::size_t max_queued_bytes = 64 << 20;
  /// A connection on which nothing comes back for this long is replaced.
  static constexpr std::chrono::seconds peer_timeout{4};

  /// The references must outlive this object.
  peer_connections(const node_identity& identity, cluster::directory_id directory, session_id session,
                   connection_host& host, connection_listener& listener);

  /// Dials these, and forgets the others unless they are connected.
  void set_peers(const std::vector<endpoint>& wanted);
  /// Dials the members and the listed nodes, and turns away those that have left.
  void set_members(node_members members);
  /// Empty until this node has an id.
  const node_members& members() const { return members_; }
  /// Tells all peers that this node has become a member.
  void announce(std::string cluster_name, replica_id id);
  /// Sends this to all peers, and from now on first on each new connection.
  void announce(const cluster::position_report& position);
  /// Discards all that this node has queued for its peers, and connects again.
  void reconnect();
  /// Closes all connections for good.
  void close();

  // These drop the frame unless the connection is open and has room.
  /// @param to  `no_replica` for all members
  /// @returns whether it was queued
  bool send(replica_id to, const frames::frame& message);
  void send_request(const endpoint& to, const cluster::bootstrap_request& request);
  void send_reply(const endpoint& to, const frames::bootstrap_reply& reply);

  /// Whether the connection to this member is established, and whether it then takes a further frame.
  bool is_open(replica_id to) const;
  bool has_room(replica_id to) const;
  /// A number that rises with each `peer_connected` about this member.
  std::uint64_t connection_to(replica_id to) const;
  connection_table table() const;
  /// Call once per second.
  void check();

  // ---- from the host

  void on_dialed(const endpoint& other, connection_ptr established);
  void on_dial_failed(const endpoint& other, std::string reason);
  void on_accepted(connection_ptr accepted);
  /// @param bytes  how many have arrived, including those of an incomplete frame
  /// @param partial_bytes  how much has arrived of that frame in all
  void on_read(connection& source, std::vector<frames::frame> received, std::size_t bytes,
               std::size_t partial_bytes);
  /// @param violation  empty unless the other end has broken the protocol
  void on_closed(connection& source, const std::string& violation);

 private:
  enum class outbound_state { idle, dialing, handshaking, open };
  struct peer {
    actors::endpoint endpoint;
    bool is_wanted = false; ///< otherwise it is dialed only while it has an inbound connection

    outbound_state state = outbound_state::idle;
    bool is_suppressed = false; ///< it was an alias when it was last to be dialed
    connection_ptr outbound{};
    frames::credentials receiver{}; ///< these two are from its `welcome`
    session_id receiver_session{};
    std::uint64_t connection = 0; ///< see `connection_to`
    dial_hints hints{};
    instant hello_sent_at{};
    duration backoff{0};
    std::string failure = peer_state{}.failure;
    bool is_in_other_cluster = false; ///< according to its last refusal

    connection_ptr inbound{};
    frames::credentials sender{}; ///< these three are from its `hello`
    session_id sender_session{};
    std::string inbound_cluster{};
    unsigned idle_checks = 0; ///< since the last read
    /// Because it has sent a write, or a member asks for the hashes of replies.
    instant awaits_commits_until{};
    cluster::connection_monitor monitor{};
  };
  /// An inbound connection that has not been welcomed.
  struct pending_handshake {
    connection_ptr link;
    instant accepted_at;
    bool is_refused = false;
  };
  using handshake_list = std::list<pending_handshake>;

  void dial(peer& to);
  bool is_alias(const peer& to) const;
  void fail(peer& to, std::string reason);
  bool send(peer& to, const frames::frame& message);
  void on_outbound_frame(peer& to, frames::frame received);
  void on_welcome(peer& to, const frames::welcome& welcome);
  void on_refusal(peer& to, const frames::refusal& refusal);

  void on_hello(handshake_list::iterator source, const frames::frame& received);
  std::expected<void, std::string> check_hello(const frames::hello& hello, const connection& source) const;
  std::optional<frames::refusal> check_membership(const frames::hello& hello) const;
  std::optional<frames::refusal> check_for_copy(const frames::hello& hello);
  void admit(const frames::hello& hello, const connection_ptr& link);
  void on_inbound_read(peer& from, std::vector<frames::frame> received, std::size_t bytes,
                       std::size_t partial_bytes);
  void note_waiting(peer& from, const std::vector<node_message>& messages, instant now);
  void close_inbound(peer& from);

  static bool has_recently_sent(const peer& from);
  bool is_in_cluster(const peer& from) const { return !cluster_.empty() && from.inbound_cluster == cluster_; }
  void report(replica_id about, peer_events::event event) const;
  peer& find_or_add(const endpoint& other);
  const peer* find(const endpoint& other) const;
  peer* find(const endpoint& other) { return const_cast<peer*>(std::as_const(*this).find(other)); }
  peer* find(connection_ptr peer::*end, const connection& source);
  handshake_list::iterator find_handshake(const connection& source);

  const node_identity& identity_;
  node_members members_;
  connection_host& host_;
  connection_listener& listener_;
  std::string cluster_;
  frames::credentials own_;
  session_id session_;
  std::uint64_t welcomes_ = 0;
  std::optional<cluster::position_report> position_; ///< the last that was announced
  std::list<peer> peers_;                            ///< only `check` erases any
  handshake_list handshakes_;                        ///< oldest first
  bool is_closed_ = false;
};

} // namespace troupe::actors
