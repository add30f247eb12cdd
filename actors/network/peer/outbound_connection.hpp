#pragma once
// The connection on which this node sends to a peer. It reconnects with exponential backoff.

#include "actors/network/asio.hpp"
#include "actors/network/peer/frame_reader.hpp"
#include "actors/network/peer/tcp_transport.hpp"

#include <boost/asio/ip/address.hpp>

#include <algorithm>
#include <utility>

namespace troupe::network {

using namespace std::chrono_literals;

/// The send queue limit. One frame may exceed it; further frames are dropped.
inline constexpr std::size_t max_send_queue_bytes = 64 << 20;

class tcp_transport::outbound_connection : public std::enable_shared_from_this<outbound_connection> {
 public:
  outbound_connection(tcp_transport& transport, replica_id to)
      : transport_(transport), peer_id_(to), retry_timer_(transport.io_), connect_timer_(transport.io_) {}

  /// Adds a candidate address, and connects if necessary.
  /// @param is_confirmed  the address comes from the peer itself, so it is tried first
  void add_address(const std::string& address, bool is_confirmed) {
    const auto known = std::find(addresses_.begin(), addresses_.end(), address);
    if (is_confirmed && known == addresses_.begin() && known != addresses_.end())
      return connect(); // a peer that has restarted must not wait for the backoff
    if (known != addresses_.end() && !is_confirmed)
      return;
    if (known != addresses_.end())
      addresses_.erase(known);
    addresses_.insert(is_confirmed ? addresses_.begin() : addresses_.end(), address);
    addresses_.resize(std::min<std::size_t>(addresses_.size(), 4));
    if (is_confirmed)
      attempts_ = 0;
    if (!is_open_)
      connect();
  }
  /// Records the name from the peer's hello, which is newer than the log's if the peer was renamed.
  void set_announced_name(std::string name) { announced_name_ = std::move(name); }
  /// The connected address, or the next one to try.
  const std::string& address() const { return addresses_[attempts_ % addresses_.size()]; }

  void send(const frame& message) {
    if (!is_open_ || transport_.on_rejoin_response_ || send_queue_.size() > max_send_queue_bytes) {
      ++traffic_.dropped_messages;
      return;
    }
    enqueue(message);
    write();
  }
  /// Measures the round-trip time.
  void send_echo() { send(echo{now()}); }

  /// Counters for both directions. The inbound connection updates them through `record_received`.
  const cluster::traffic_stats& traffic() const { return traffic_; }
  void record_received(std::uint64_t messages, std::size_t bytes) {
    traffic_.received_messages += messages;
    traffic_.received_bytes += bytes;
  }
  void close() {
    is_closed_ = true;
    retry_timer_.cancel();
    disconnect();
  }

 private:
  static instant now() { return {std::chrono::steady_clock::now().time_since_epoch()}; }
  void enqueue(const frame& message) {
    append_frame(send_queue_, message);
    ++queued_messages_;
  }
  void connect() {
    // `add_address` may have connected before the retry timer fired.
    if (is_connecting_ || is_open_ || is_closed_)
      return;
    const auto target = address();
    const auto colon = target.rfind(':');
    boost::system::error_code parse_error;
    const auto host = std::string_view(target).substr(0, colon);
    const auto ip =
        asio::ip::make_address(host.starts_with('[') ? host.substr(1, host.size() - 2) : host, parse_error);
    const auto port = std::strtoul(target.c_str() + colon + 1, nullptr, 10);
    if (parse_error || (transport_.tls_ == nullptr && !ip.is_loopback()))
      return schedule_reconnect();
    is_connecting_ = true;
    const auto socket = std::make_shared<asio::ip::tcp::socket>(transport_.io_);
    connect_timer_.expires_after(transport_.peer_timeout_ - 1s);
    connect_timer_.async_wait([socket](boost::system::error_code cancelled) {
      boost::system::error_code ignored;
      if (!cancelled)
        socket->close(ignored);
    });
    socket->async_connect({ip, static_cast<std::uint16_t>(port)},
                          [self = shared_from_this(), socket](boost::system::error_code error) {
                            self->connect_timer_.cancel();
                            if (error || self->is_closed_)
                              return self->fail(error);
                            self->handshake(std::move(*socket));
                          });
  }
  /// The name that the peer's certificate must have; empty for a seed address, where any member may listen.
  std::string expected_name() const {
    const auto member = std::find_if(transport_.members_.begin(), transport_.members_.end(),
                                     [this](const auto& peer) { return peer.id == peer_id_; });
    return announced_name_.empty() && member != transport_.members_.end() ? member->name : announced_name_;
  }
  void handshake(asio::ip::tcp::socket socket) {
    boost::system::error_code ignored;
    socket.set_option(asio::ip::tcp::no_delay(true), ignored);
    enable_keepalive(socket, transport_.peer_timeout_);
    if (transport_.tls_ == nullptr)
      return open(make_plain_stream(std::move(socket)));
    connect_tls_to_member(
        std::move(socket), *transport_.tls_, expected_name(),
        [self = shared_from_this()](std::unique_ptr<stream> established, boost::system::error_code error) {
          established ? self->open(std::move(established)) : self->fail(error);
        });
  }
  void open(std::unique_ptr<stream> established) {
    is_connecting_ = false;
    if (is_closed_)
      return;
    stream_ = std::move(established);
    responses_ = {}; // not in disconnect(): a pending read still uses the buffer then
    is_open_ = true;
    last_logged_error_ = {};
    backoff_ = min_backoff;
    const auto self = transport_.make_hello();
    enqueue(transport_.on_rejoin_response_ ? frame(rejoin_request{self}) : frame(self));
    send(peer_addresses{transport_.known_addresses(peer_id_)});
    read();
    write();
  }
  void fail(boost::system::error_code error) {
    is_connecting_ = false;
    if (error && std::exchange(last_logged_error_, error) != error && !is_closed_ && peer_id_ != no_replica)
      transport_.callbacks_.log(fmt::format("failed to connect to node {} at {}: {}", to_string(peer_id_),
                                            address(), error.message()));
    schedule_reconnect();
  }
  void schedule_reconnect() {
    if (is_closed_)
      return;
    ++attempts_;
    retry_timer_.expires_after(backoff_);
    backoff_ = std::min<duration>(backoff_ * 2, 1s);
    retry_timer_.async_wait([self = shared_from_this()](boost::system::error_code cancelled) {
      if (!cancelled)
        self->connect();
    });
  }
  /// The peer sends only `echo`, `rejection`, `rejoin_response` and `superseded` frames on this connection.
  void read() {
    stream_->read_some(responses_.prepare(),
                       [self = shared_from_this()](boost::system::error_code error, std::size_t bytes) {
                         self->responses_.commit(bytes);
                         bool is_rejected = false;
                         while (const auto response = self->responses_.next(max_handshake_frame_bytes))
                           if (const auto* const echoed = std::get_if<echo>(&*response)) {
                             self->traffic_.round_trip = now() - echoed->sent_at;
                             self->last_rejection_.clear();
                           } else if (const auto* const rejected = std::get_if<rejection>(&*response)) {
                             is_rejected = true;
                             if (!self->is_closed_)
                               self->on_rejection(*rejected);
                           } else if (!self->is_closed_) {
                             self->handle_rejoin_frame(*response);
                           }
                         if (!error && !is_rejected && self->responses_.error().empty())
                           return self->read();
                         self->disconnect();
                         self->schedule_reconnect();
                       });
  }
  void handle_rejoin_frame(const frame& reply) {
    constexpr auto retry_interval = 200ms;
    backoff_ = retry_interval;
    if (const auto* const response = std::get_if<cluster::rejoin_response>(&reply);
        response && transport_.on_rejoin_response_)
      transport_.on_rejoin_response_(*response);
    else if (const auto* const notice = std::get_if<superseded>(&reply))
      transport_.report(cluster::id_superseded{notice->current_id});
  }
  void on_rejection(const rejection& rejected) {
    if (rejected.is_final)
      return transport_.report(cluster::from_peer{peer_id_, cluster::removed_notice{rejected.reason}});
    // A different node may be running at this address. Retry slowly: the peer connects when it returns.
    backoff_ = 10s;
    if (std::exchange(last_rejection_, rejected.reason) != rejected.reason)
      transport_.callbacks_.log(fmt::format("node {} at {} rejected the connection: {}", to_string(peer_id_),
                                            address(), rejected.reason));
  }
  void write() {
    if (is_writing_ || send_queue_.empty() || !is_open_)
      return;
    std::swap(write_buffer_, send_queue_);
    send_queue_.clear(); // the frames of a failed write must not reach the next connection
    const auto messages = std::exchange(queued_messages_, 0);
    const auto rest = asio::buffer(write_buffer_) + stream_->try_write(asio::buffer(write_buffer_));
    if (rest.size() == 0)
      return record_sent(messages);
    is_writing_ = true;
    stream_->write_all(rest, [=, self = shared_from_this()](boost::system::error_code error, std::size_t) {
      self->is_writing_ = false;
      if (!error) {
        self->record_sent(messages);
        return self->write();
      }
      self->traffic_.dropped_messages += messages;
      self->disconnect(); // the pending read fails too, and reconnects
    });
  }
  void record_sent(std::uint64_t messages) {
    traffic_.sent_messages += messages;
    traffic_.sent_bytes += write_buffer_.size();
    write_buffer_.clear();
    if (write_buffer_.capacity() > frame_buffer_bytes)
      std::string().swap(write_buffer_);
  }
  void disconnect() {
    if (std::exchange(is_open_, false))
      stream_->close();
    send_queue_.clear();
    traffic_.dropped_messages += std::exchange(queued_messages_, 0);
  }

  static constexpr duration min_backoff = 50ms;

  tcp_transport& transport_;
  replica_id peer_id_;
  std::string announced_name_;
  std::vector<std::string> addresses_; ///< confirmed addresses first
  std::size_t attempts_ = 0;
  std::unique_ptr<stream> stream_;
  frame_reader responses_;
  std::string send_queue_, write_buffer_;
  std::uint64_t queued_messages_ = 0;
  cluster::traffic_stats traffic_;
  bool is_connecting_ = false;
  bool is_open_ = false;
  bool is_writing_ = false;
  bool is_closed_ = false;
  duration backoff_ = min_backoff;
  boost::system::error_code last_logged_error_;
  std::string last_rejection_; ///< suppresses repeated log lines
  asio::steady_timer retry_timer_, connect_timer_;
};

} // namespace troupe::network
