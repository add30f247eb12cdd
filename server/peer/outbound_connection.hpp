#pragma once
// The connection on which this node sends to a peer. It reconnects by itself.

#include "actors/net/framed_connection.hpp"
#include "actors/runtime/asio.hpp"
#include "protocol/cluster/connection_monitor.hpp"
#include "server/peer/connector.hpp"
#include "server/peer/identity_check.hpp"
#include "server/peer/tcp_transport.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace troupe::peer {

using namespace std::chrono_literals;

/// Above it, even small frames are dropped.
inline constexpr std::size_t max_send_queue_bytes = 64 << 20;
inline constexpr std::size_t large_frame_bytes = 64 << 10;

class tcp_transport::outbound_connection final : public net::framed_connection<outbound_connection>,
                                                 private connector::owner {
 public:
  /// @param to  `no_replica` for a contact, where any member may answer
  outbound_connection(tcp_transport& transport, replica_id to)
      : framed_connection(nullptr, {.writes_inline = true}), transport_(transport), peer_id_(to),
        connector_(transport.io_, *this) {}

  /// Adds a candidate address, and connects if necessary.
  void add_address(const std::string& address, address_kind kind) { connector_.add(address, kind); }
  /// Records what the peer's hello says, which is newer than the log if the peer was renamed or has moved.
  /// @param hint  may be empty
  void on_hello(const std::string& name, const std::string& address, const std::string& hint) {
    announced_name_ = name;
    announced_address_ = address;
    connector_.add(address, address_kind::advertised);
    connector_.add(hint, address_kind::hint);
  }
  /// Stops dialing an address, unless the peer itself has announced it.
  void forget_address(const std::string& address) {
    connector_.forget_unless(
        [&](const auto& known) { return known != address || known == announced_address_; });
  }
  /// A peer that has restarted must wait neither for the backoff, nor for an attempt at its old address, nor
  /// for a connection to its previous process to time out.
  void on_peer_connected(cluster::incarnation_id incarnation) {
    if (incarnation != receiver_incarnation_)
      disconnect(); // the pending read fails, and reconnects
    connector_.retry_now();
  }
  /// Empty until the peer has connected to this node.
  const std::string& announced_address() const { return announced_address_; }
  /// The IP address and port at which the peer has accepted this connection; empty while it is closed.
  std::string endpoint() const { return is_open_ ? last_endpoint_ : std::string(); }
  /// The same, but it outlasts the connection.
  const std::string& last_endpoint() const { return last_endpoint_; }

  void send(const frame& message) {
    const auto bytes = encoding::encoded_size(message);
    const bool is_large = bytes >= large_frame_bytes;
    if (!is_open_ || send_queue_.size() > (is_large ? transport_.send_queue_limit_ : max_send_queue_bytes)) {
      ++traffic_.dropped_messages;
      return;
    }
    if (is_large) // otherwise the next heartbeat would double the queue's capacity
      send_queue_.reserve(send_queue_.size() + bytes + large_frame_bytes);
    const auto size_before = send_queue_.size();
    append_frame(send_queue_, message);
    monitor_.on_queued(send_queue_.size() - size_before);
    ++queued_messages_;
    write();
  }
  void send_position() {
    if (is_open_ && reads_positions_ && transport_.position_)
      send(*transport_.position_);
  }
  /// Sends an echo, or replaces the connection if it has gone silent. Call once per second.
  void probe() {
    const auto now = steady_now();
    if (!is_open_ || !monitor_.check_silence(now, transport_.peer_timeout_))
      return send(echo{now});
    const auto line =
        fmt::format("replacing the connection to {}: it is open, but no echo comes back", describe_peer());
    transport_.log_rarely(line, line);
    replace();
  }
  /// Discards what has not been sent, and connects again.
  void replace() {
    if (!is_open_)
      return;
    reset_socket();
    disconnect(); // the pending read fails, and reconnects
  }
  /// Watches both directions, so the inbound connection uses it too.
  cluster::connection_monitor& monitor() { return monitor_; }

  /// Counters for both directions. The inbound connection updates them through `record_received`.
  const cluster::traffic_stats& traffic() const { return traffic_; }
  void record_received(std::uint64_t messages, std::size_t bytes) {
    traffic_.received_messages += messages;
    traffic_.received_bytes += bytes;
  }
  void close() {
    is_closed_ = true;
    connector_.stop();
    disconnect();
  }

 private:
  friend framed_connection;

  std::shared_ptr<peer_exchange> make_exchange(const host_port& address, std::size_t attempt) override {
    const auto timeout = transport_.peer_timeout_;
    return transport_.make_exchange({address, expected_name(), timeout - 1s, attempt,
                                     std::bind_front(&tcp_transport::on_member_found, &transport_)},
                                    timeout + 15s);
  }
  frame make_request() const override {
    auto self = transport_.make_introduction();
    self.sender.receiver = peer_id_;
    self.sender.receiver_name = expected_name();
    return transport_.on_rejoin_response_ ? frame(rejoin_request{self.sender, self.incarnation})
                                          : frame(self);
  }
  bool is_peer_connected() const { return transport_.inbound_.contains(peer_id_); }
  bool is_peer(const acceptance& reply) const override {
    if (transport_.find_refusal(peer_id_, reply.incarnation.value) != nullptr)
      return false;
    return !is_peer_connected() || transport_.guard_of(peer_id_)->is_admitted(reply.incarnation.value);
  }
  void on_connected(const candidate& reached, const acceptance& reply,
                    std::unique_ptr<net::stream> established) override {
    receiver_incarnation_ = reply.incarnation.value;
    reads_positions_ = reply.reads_positions.value;
    boost::system::error_code ignored; // the first read reports it
    last_endpoint_ = net::format_endpoint(established->socket().remote_endpoint(ignored));
    if (reached.kind == address_kind::hint)
      log_hint(reached.address);
    connector_.forget_unless([&](const std::string& address) {
      return address == reached.address || address == announced_address_ ||
             transport_.is_listed_address(address);
    });
    stream_ = std::move(established);
    net::enable_keepalive(stream_->socket(), transport_.peer_timeout_);
    frames_ = {}; // not in disconnect(): a pending read still uses the buffer then
    is_open_ = true;
    logged_errors_.clear();
    send(acceptance{});
    monitor_.on_connected();
    send_position();
    transport_.gossip_addresses();
    read();
  }
  void on_declined(const candidate& reached, const frame& reply) override {
    const auto* const rejected = std::get_if<rejection>(&reply);
    if (rejected && !rejected->is_final)
      on_failure(reached, "rejected: " + rejected->reason);
    if (const auto* const response = std::get_if<cluster::rejoin_response>(&reply);
        response && transport_.on_rejoin_response_)
      return transport_.on_rejoin_response_(*response);
    // A peer that turns this node away does not send to it. While it does, a copy of it has answered.
    if (is_peer_connected())
      return;
    if (rejected && rejected->is_final)
      transport_.report(cluster::from_peer{peer_id_, cluster::removed_notice{rejected->reason}});
    else if (rejected)
      transport_.on_rejected(*rejected);
    else if (const auto* const notice = std::get_if<superseded>(&reply))
      transport_.report(cluster::id_superseded{notice->current_id});
  }
  /// Hints are expected to go out of date, so only the failures of advertised addresses are logged.
  void on_failure(const candidate& tried, const std::string& error) override {
    constexpr std::size_t max_logged_errors = 16;
    if (tried.kind == address_kind::hint)
      return;
    const auto line = fmt::format("failed to connect to {} at {}: {}", describe_peer(), tried.address, error);
    if (logged_errors_.contains(line))
      return;
    if (logged_errors_.size() == max_logged_errors)
      return transport_.log_rarely(describe_peer(), line);
    logged_errors_.insert(line);
    transport_.callbacks_.log(line);
  }

  void log_hint(const std::string& hint) {
    const auto* const member = transport_.find_member(peer_id_);
    const auto& advertised = announced_address_.empty() && member ? member->address : announced_address_;
    const auto line = fmt::format("connected to {} at {}, because its address {} has not led to it: DNS may "
                                  "be out of date",
                                  describe_peer(), hint, advertised);
    if (hint != advertised && !is_ip_address(host_part(advertised)))
      transport_.log_rarely(line, line);
  }
  /// The name that the peer's certificate must have; empty for a contact.
  std::string expected_name() const {
    const auto* const member = transport_.find_member(peer_id_);
    return announced_name_.empty() && member ? member->name : announced_name_;
  }
  std::string describe_peer() const {
    return peer_id_ == no_replica ? "a contact" : describe_node(peer_id_, expected_name());
  }

  /// The peer sends only `echo`, `receipt` and `identity_challenge` frames on an open connection.
  bool on_read(boost::system::error_code error, std::size_t) {
    if (is_closed_)
      return false;
    while (const auto response = frames_.next(max_handshake_frame_bytes, decode_frame))
      if (const auto* const echoed = std::get_if<echo>(&*response))
        on_echo(*echoed);
      else if (const auto* const receipt = std::get_if<cluster::receipt>(&*response))
        on_receipt(*receipt);
      else if (const auto* const challenge = std::get_if<identity_challenge>(&*response))
        send(identity_challenge{challenge->claimant, transport_.uptime()});
    if (is_open_ && !error && frames_.error().empty())
      return true;
    disconnect();
    connector_.reconnect();
    return false;
  }
  void on_echo(const echo& echoed) {
    traffic_.round_trip = steady_now() - echoed.sent_at;
    monitor_.on_echo();
  }
  void on_receipt(const cluster::receipt& receipt) {
    if (monitor_.on_receipt(receipt, steady_now()) && peer_id_ != no_replica)
      transport_.report(raft::link_progress{peer_id_, raft::progress_kind::reported});
  }
  void write() {
    if (is_writing())
      return;
    writing_messages_ = std::exchange(queued_messages_, 0);
    flush();
  }
  void on_written(boost::system::error_code error, std::size_t bytes) {
    if (error) {
      traffic_.dropped_messages += writing_messages_;
      return disconnect(); // the pending read fails too, and reconnects
    }
    traffic_.sent_messages += writing_messages_;
    traffic_.sent_bytes += bytes;
    write();
  }
  void disconnect() {
    if (std::exchange(is_open_, false))
      stream_->close();
    std::string().swap(send_queue_); // these frames must not reach the next connection
    traffic_.dropped_messages += std::exchange(queued_messages_, 0);
  }

  tcp_transport& transport_;
  replica_id peer_id_;
  std::string announced_name_, announced_address_;
  connector connector_;
  std::string last_endpoint_;
  cluster::incarnation_id receiver_incarnation_ = 0; ///< of the process at that endpoint
  bool reads_positions_ = false;                     ///< likewise
  std::uint64_t queued_messages_ = 0, writing_messages_ = 0;
  cluster::traffic_stats traffic_;
  cluster::connection_monitor monitor_;
  bool is_open_ = false;
  bool is_closed_ = false;
  std::set<std::string> logged_errors_; ///< since the last success
};

} // namespace troupe::peer
