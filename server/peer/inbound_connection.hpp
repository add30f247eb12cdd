#pragma once
// A connection accepted from a peer. This node receives the peer's messages on it.

#include "server/cluster/versions.hpp"
#include "server/peer/exchange.hpp"
#include "server/peer/outbound_connection.hpp"
#include "server/peer/shard_link.hpp"

#include <fmt/format.h>

namespace troupe::peer {

class tcp_transport::inbound_connection : public net::framed_connection<inbound_connection> {
 public:
  inbound_connection(tcp_transport& transport, std::unique_ptr<net::stream> peer)
      : framed_connection(std::move(peer)), transport_(transport), deadline_timer_(transport.io_) {}
  inbound_connection(const inbound_connection&) = delete;
  inbound_connection& operator=(const inbound_connection&) = delete;

  void start() {
    deadline_timer_.expires_after(10s);
    deadline_timer_.async_wait([self = weak_from_this()](boost::system::error_code cancelled) {
      if (const auto connection = cancelled ? nullptr : self.lock())
        connection->close();
    });
    read();
  }
  void close() {
    is_closed_ = true;
    if (stream_) // the `shard_link` may have taken it
      stream_->close();
    if (probe_)
      probe_->cancel();
    if (check_)
      check_->cancel();
  }
  bool is_unauthenticated() const { return peer_id_ == no_replica; }
  cluster::incarnation_id incarnation() const { return incarnation_; }

  void reply_and_close(const frame& reply) {
    is_closed_ = true;
    send(reply);
  }

  /// A host that has restarted resets the connection instead of answering.
  void challenge(cluster::incarnation_id claimant) {
    if (send_queue_.empty())
      send(identity_challenge{claimant});
  }

 private:
  friend framed_connection;

  bool on_read(boost::system::error_code error, std::size_t bytes) {
    const bool was_authenticated = !is_unauthenticated();
    std::uint64_t messages = 0;
    for (; !is_closed_ && !check_; ++messages) {
      auto message =
          frames_.next(is_unauthenticated() ? max_handshake_frame_bytes : max_frame_bytes, decode_frame);
      if (!message)
        break;
      std::visit(
          [this](auto& payload) { is_unauthenticated() ? on_handshake(payload) : on_message(payload); },
          *message);
    }
    auto* const outbound = transport_.find_outbound(peer_id_);
    if (outbound)
      outbound->record_received(messages, bytes);
    if (outbound && bytes > 0 && was_authenticated && !is_closed_)
      on_bytes(outbound->monitor(), bytes, frames_.unread_bytes());
    if (!events_.empty())
      transport_.callbacks_.on_events(std::exchange(events_, {}));
    if (!frames_.error().empty() && !is_closed_) {
      log("closed", frames_.error());
      close();
    }
    if (error || is_closed_)
      on_closed(is_end_of_stream(error));
    return !is_closed_ && !check_;
  }
  /// Accounts for bytes that follow the handshake. Skipping the receipt during a write bounds the send
  /// buffer.
  void on_bytes(cluster::connection_monitor& monitor, std::size_t bytes, std::size_t partial_bytes) {
    const auto now = steady_now();
    guard_->on_heard(now);
    const auto [reply, is_progress] = monitor.on_read(bytes, partial_bytes, now);
    if (reply && !is_writing())
      send(*reply);
    if (is_progress)
      events_.emplace_back(raft::link_progress{peer_id_, raft::progress_kind::arriving});
  }
  /// The IP address that the connection comes from; empty if it has closed.
  std::string source_host() const {
    boost::system::error_code error;
    const auto source = stream_->socket().remote_endpoint(error);
    return error ? std::string() : host_part(net::format_endpoint(source));
  }
  /// The sender retries every second, so the same line appears only once in a while.
  void log(std::string_view action, const std::string& reason) {
    const auto sender = sender_ ? describe_node(sender_->id, sender_->name) + " at " : "";
    const auto line = fmt::format("{} connection from {}{}: {}", action, sender, source_host(), reason);
    transport_.log_rarely(line, line);
  }

  /// Closes the connection and returns false unless the sender speaks this protocol and owns its name.
  bool verify_sender(const hello& sender) {
    if (sender.version != peer_protocol_version)
      reject(fmt::format("peer protocol version mismatch: expected {}, got {}", peer_protocol_version,
                         sender.version));
    else if (sender.group != 0)
      reject(fmt::format("unknown Raft group {}", sender.group));
    else if (!sender.host.empty() && (host_part(sender.host) != sender.host || is_wildcard_host(sender.host)))
      reject("invalid advertised address");
    else if (const auto common_name = stream_->peer_common_name(); common_name && *common_name != sender.name)
      reject(
          fmt::format("certificate name mismatch: issued to {}, presented by {}", *common_name, sender.name));
    return !is_closed_;
  }
  /// Closes the connection and returns false unless the sender is another node of this cluster.
  bool authenticate(const hello& sender) {
    if (!verify_sender(sender))
      return false;
    if (transport_.on_member_seen_)
      report_member(sender);
    else if (sender.cluster != transport_.self_.cluster)
      reject(fmt::format("cluster name mismatch: expected {}, got {}", transport_.self_.cluster,
                         sender.cluster));
    else if (sender.id == transport_.self_.id)
      reject(fmt::format("wrong node: the address leads back to {} itself", describe_self()));
    return !is_closed_;
  }
  /// Closes the connection and returns false if the sender wants another node.
  bool verify_receiver(const hello& sender) {
    const auto& self = transport_.self_;
    if (sender.receiver != no_replica ? sender.receiver != self.id
                                      : !sender.receiver_name.empty() && sender.receiver_name != self.name)
      reject(fmt::format("wrong node: this is {}, not {}", describe_self(),
                         describe_node(sender.receiver, sender.receiver_name)));
    return !is_closed_;
  }
  std::string describe_self() const { return describe_node(transport_.self_.id, transport_.self_.name); }
  /// After this reply, unlike after a rejection, the sender retries soon. It then also finds a restarted
  /// node.
  void report_member(const hello& sender) {
    if (auto address = peer_address(sender); !address.empty())
      transport_.on_member_seen_({sender.name, std::move(address)});
    reply_and_close(cluster::bootstrap_response{});
  }
  /// The address that the sender advertises; empty if the connection has closed.
  std::string peer_address(const hello& sender) const {
    const auto source = source_host();
    return source.empty() ? source : to_string(host_port{sender.host, sender.port}.with_defaults({source}));
  }
  /// Where the sender probably listens, whatever DNS says. Empty unless it advertises a name.
  std::string address_hint(const hello& sender) const {
    if (sender.host.empty() || is_ip_address(sender.host))
      return {};
    const auto host = sender.bound_host.empty() ? source_host() : host_part(sender.bound_host);
    return host.empty() ? host : to_string(host_port{host, sender.port});
  }
  /// Checks that the sender answers at `address_`. A member that has lost its directory has passed that check
  /// before, and need not wait for DNS again.
  /// @param on_done  receives an error message for the sender's operator, or an empty string
  void connect_back(const hello& sender, const std::function<void(std::string)>& on_done) {
    // Both timeouts together are within this connection's deadline.
    static constexpr auto hint_timeout = 1s, timeout = 8s;
    const auto address = parse_host_port(address_);
    if (!address)
      return reject("invalid advertised address");
    const auto check_address = [this, sender, address, on_done] {
      probe(sender, *address, timeout, [this, on_done](const std::string& error) {
        on_done(
            error.empty()
                ? error
                : fmt::format("{} cannot connect back to the peer address {} ({}): check --advertise-peer, "
                              "--bind and the firewall",
                              transport_.self_.name, address_, error));
      });
    };
    const auto hint = parse_host_port(address_hint(sender));
    if (!hint || std::ranges::none_of(transport_.members_, [&](const auto& member) {
          return member.name == sender.name && member.address == address_;
        }))
      return check_address();
    probe(sender, *hint, hint_timeout, [on_done, check_address](const std::string& error) {
      error.empty() ? on_done({}) : check_address();
    });
  }
  /// @param on_done  receives why the sender does not answer at `address`, or an empty string
  void probe(hello sender, const host_port& address, std::chrono::seconds timeout,
             std::function<void(const std::string&)> on_done) {
    sender.receiver_name.clear(); // as in its reply
    probe_ = transport_.make_exchange({address, sender.name}, timeout);
    probe_->start<introduction>(
        identify_request{transport_.make_hello()},
        [self = shared_from_this(), sender, done = std::move(on_done)](const auto& result) {
          const auto* const found = std::get_if<introduction>(&result);
          if (found == nullptr)
            return done(std::get<std::string>(result));
          const auto& other = found->sender;
          done(other == sender ? "" : fmt::format("another node, {}, answers there", other.name));
        });
  }
  /// Continues with `on_admitted`, unless another process may have the sender's identity. Nothing is read
  /// until that is decided.
  void admit(identity_claim claim, std::function<void()> on_admitted) {
    guard_ = claim.guard;
    incarnation_ = claim.claim.incarnation;
    if (claim.is_admitted())
      return on_admitted();
    check_ = std::make_shared<identity_check>(
        std::move(claim),
        [this, self = shared_from_this(), next = std::move(on_admitted)](std::optional<rejection> rejected) {
          check_ = nullptr;
          rejected ? reject(std::move(*rejected)) : next();
          if (!events_.empty())
            transport_.callbacks_.on_events(std::exchange(events_, {}));
          if (!is_closed_)
            read();
        });
    check_->start(transport_);
  }
  /// Like `admit`, for a node of this cluster.
  void admit_member(const hello& sender, cluster::incarnation_id incarnation,
                    std::function<void()> on_admitted) {
    if (const auto* const reason = transport_.find_refusal(sender.id, incarnation))
      return reject(*reason);
    auto claim = transport_.claim_of(sender, incarnation, address_);
    if (!claim.is_admitted() && claim.guard->can_challenge())
      transport_.inbound_.at(sender.id)->challenge(incarnation);
    admit(std::move(claim), [this, id = sender.id, next = std::move(on_admitted)] {
      if (const auto previous = transport_.inbound_.find(id);
          previous != transport_.inbound_.end() && previous->second->incarnation_ != incarnation_)
        previous->second->close();
      next();
    });
  }
  /// A sender that has a successor was restarted from a stale data directory, or replaced by a join request
  /// from a time when its volume was missing.
  void reject_former_member(const hello& sender) {
    if (const auto* const successor =
            cluster::find_successor(transport_.members_, {sender.id, sender.name, peer_address(sender)}))
      return reply_and_close(superseded{successor->id});
    reject(rejection{"this node was removed from the cluster", true});
  }

  // ---- the frames of the handshake. Any other one closes the connection.

  void on_handshake(const auto&) { close(); }
  /// Returns false if this is not the first frame, or if the connection has closed.
  bool learn_address(const hello& sender) {
    if (!address_.empty())
      return false;
    address_ = peer_address(sender);
    return !address_.empty();
  }

  void on_handshake(const rejoin_request& request) {
    const auto& sender = request.sender;
    if (!learn_address(sender))
      return close();
    if (!authenticate(sender))
      return;
    admit_member(sender, request.incarnation.value, [this, sender] {
      transport_.rejoining_[sender.id] = weak_from_this();
      events_.emplace_back(cluster::rejoin_requested{{sender.id, sender.name, address_}});
    });
  }

  void on_handshake(const bootstrap_hello& received) {
    if (!learn_address(received.sender) || received.request.directory == 0)
      return close();
    if (!verify_sender(received.sender))
      return;
    if (cluster::is_outdated_peer(received.request.version))
      return reject(cluster::outdated_peer_error(received.sender.name));
    cluster::bootstrap_requested event{{received.sender.name, address_}, received.request};
    transport_.bootstrapping_[received.request.directory] = weak_from_this();
    if (transport_.on_member_seen_ || transport_.on_rejoin_response_) // this node admits no members
      return void(events_.emplace_back(std::move(event)));
    if (!verify_receiver(received.sender)) // or it could join a cluster that it has not listed
      return;
    connect_back(received.sender, [this, event](std::string error) {
      if (error.empty())
        return transport_.report(event);
      transport_.respond_to_bootstrap(
          {event.request.directory, event.request.epoch,
           cluster::cluster_exists{.cluster = transport_.self_.cluster, .refusal = std::move(error)}});
    });
  }

  void on_handshake(const identify_request& request) {
    if (verify_sender(request.sender))
      reply_and_close(transport_.make_introduction());
  }

  void on_handshake(const shard_hello& received) {
    if (!learn_address(received.sender))
      return close();
    sender_ = received.sender;
    sender_->id = no_replica; // in the log, it would look like a member of this shard
    if (!verify_sender(received.sender))
      return;
    if (transport_.on_member_seen_ || transport_.on_rejoin_response_)
      return reject(transport_.self_.name + " is still waiting for its own cluster");
    if (!transport_.shards_)
      return reject(transport_.self_.name + " does not run with --topology sharded");
    if (auto reason = transport_.shards_->refusal(received); !reason.empty())
      return reject(std::move(reason));
    admit(transport_.shards_->claim_of(received, address_), [this, received] {
      is_closed_ = true;
      transport_.shards_->accept(received, address_, std::move(stream_));
    });
  }

  void on_handshake(const introduction& received) {
    const auto& sender = received.sender;
    if (!learn_address(sender) || sender.id == no_replica)
      return close();
    sender_ = sender;
    if (!authenticate(sender))
      return;
    if (transport_.is_former_member(sender.id))
      return reject_former_member(sender);
    admit_member(sender, received.incarnation.value, [this, sender] {
      if (transport_.is_former_member(sender.id)) // removed during the check
        return reject_former_member(sender);
      // Also if it wants another node: this may be the only way to learn where the sender has moved.
      transport_.outbound_to(sender.id).on_hello(sender.name, address_, address_hint(sender));
      if (verify_receiver(sender))
        send(acceptance{{transport_.incarnation_}, {true}});
    });
  }
  void on_handshake(const acceptance&) {
    if (!sender_ || transport_.is_former_member(sender_->id) || !guard_->is_admitted(incarnation_))
      return close();
    peer_id_ = sender_->id;
    transport_.close_seed_connections();
    deadline_timer_.cancel();
    if (const auto previous = std::exchange(transport_.inbound_[peer_id_], shared_from_this()))
      previous->close(); // any frames left on the old connection are stale
    guard_->on_connected();
    auto& outbound = transport_.outbound_to(peer_id_);
    outbound.on_peer_connected(incarnation_);
    outbound.monitor().on_accepted();
    on_bytes(outbound.monitor(), frames_.unread_bytes(), 0); // the rest of this read
    transport_.check_majority();
  }

  // ---- the frames after the handshake. Any other one closes the connection.

  void on_message(const auto&) { close(); }
  void on_message(const peer_addresses& gossip) {
    for (const auto& peer : gossip.peers)
      if (auto* const outbound = transport_.find_outbound(peer.id)) {
        outbound->add_address(peer.address, address_kind::advertised);
        outbound->add_address(peer.hint, address_kind::hint);
      }
  }
  void on_message(raft_frame& received) {
    events_.emplace_back(raft::received{peer_id_, std::move(received.message)});
  }
  void on_message(router_frame& received) {
    events_.emplace_back(cluster::from_peer{peer_id_, std::move(received.message)});
  }
  void on_message(cluster::position_report& position) {
    events_.emplace_back(cluster::position_received{peer_id_, std::move(position)});
  }
  void on_message(cluster::status_report& notice) { on_notice(std::move(notice)); }
  void on_message(cluster::record_request& notice) { on_notice(notice); }
  void on_message(cluster::record_response& notice) { on_notice(std::move(notice)); }
  void on_message(state_checksum& notice) { on_notice(notice); }
  void on_notice(cluster::notice notice) {
    events_.emplace_back(cluster::notice_received{peer_id_, address_, std::move(notice)});
  }
  /// The peer measures the round-trip time. Skipping the echo behind another frame that waits bounds the send
  /// buffer.
  void on_message(const echo& probe) {
    if (send_queue_.empty())
      send(probe);
  }

  void on_message(const identity_challenge& answer) {
    const auto now = steady_now();
    guard_->on_challenge_answered(answer.claimant, now - bounded_uptime(answer.uptime), now);
  }

  void reject(std::string reason) { reject(rejection{std::move(reason)}); }
  void reject(rejection reply) {
    log("rejected", reply.is_final ? "it was removed from the cluster" : reply.reason);
    reply_and_close(std::move(reply));
  }
  void send(const frame& message) {
    append_frame(send_queue_, message);
    flush();
  }
  void on_written(boost::system::error_code error, std::size_t) {
    if (!error && !send_queue_.empty())
      flush();
    else if (is_closed_)
      stream_->close();
  }
  /// @param has_ended  see `identity_guard::on_disconnected`
  void on_closed(bool has_ended) {
    close();
    deadline_timer_.cancel();
    const auto connection = transport_.inbound_.find(peer_id_);
    if (connection == transport_.inbound_.end() || connection->second.get() != this)
      return;
    transport_.inbound_.erase(connection);
    if (guard_->is_admitted(incarnation_))
      guard_->on_disconnected(has_ended);
    transport_.report(cluster::peer_disconnected{peer_id_});
  }

  tcp_transport& transport_;
  std::optional<hello> sender_;                    ///< the hello; verified unless the connection is closed
  replica_id peer_id_ = no_replica;                ///< set once the sender has chosen this connection
  std::string address_;                            ///< the peer's advertised address
  std::shared_ptr<peer_exchange> probe_;           ///< null unless this node has connected back
  std::shared_ptr<identity_check> check_;          ///< null unless the sender waits to be admitted
  std::shared_ptr<cluster::identity_guard> guard_; ///< of the sender's identity; null until it is verified
  cluster::incarnation_id incarnation_ = 0;        ///< the sender's
  std::vector<cluster::link_event> events_;        ///< from the current read
  bool is_closed_ = false;
  asio::steady_timer deadline_timer_;
};

} // namespace troupe::peer
