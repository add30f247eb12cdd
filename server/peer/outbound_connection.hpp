#pragma once
// The connection on which this node sends to a peer. It reconnects with exponential backoff.

#include "actors/runtime/asio.hpp"
#include "server/peer/frame_reader.hpp"
#include "server/peer/tcp_transport.hpp"

#include <algorithm>
#include <set>
#include <utility>

namespace troupe::network {

using namespace std::chrono_literals;

/// The send queue limit. One frame may exceed it; further frames are dropped.
inline constexpr std::size_t max_send_queue_bytes = 64 << 20;

class tcp_transport::outbound_connection : public std::enable_shared_from_this<outbound_connection> {
 public:
  outbound_connection(tcp_transport& transport, replica_id to)
      : transport_(transport), peer_id_(to), retry_timer_(transport.io_) {}

  /// Adds a candidate address, and connects if necessary.
  /// @param is_confirmed  the address comes from the peer itself, so it is tried first
  void add_address(const std::string& address, bool is_confirmed) {
    constexpr std::size_t max_addresses = 4;
    const auto known = std::find(addresses_.begin(), addresses_.end(), address);
    if (known != addresses_.end() && !is_confirmed)
      return;
    if (known != addresses_.end())
      addresses_.erase(known);
    addresses_.resize(std::min(addresses_.size(), max_addresses - 1));
    addresses_.insert(is_confirmed ? addresses_.begin() : addresses_.end(), address);
    if (is_confirmed) {
      // A peer that has restarted must wait neither for the backoff nor for an attempt at its old address.
      attempts_ = 0;
      if (dialer_ && !dialer_->is_handshaking())
        cancel_dial();
    }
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
    cancel_dial();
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
    if (dialer_ || is_open_ || is_closed_)
      return;
    const auto target = parse_host_port(address());
    if (!target)
      return fail(address(), "invalid address");
    dialer_ = std::make_shared<dialer>(transport_.io_, transport_.tls_,
                                       dialer::target{*target, expected_name(), transport_.peer_timeout_ - 1s,
                                                      attempts_ / addresses_.size()});
    dialer_->start(transport_.resolver_, [self = shared_from_this(), dialed = address()](
                                             std::unique_ptr<stream> established, const std::string& error) {
      self->dialer_ = nullptr;
      established ? self->open(std::move(established)) : self->fail(dialed, error);
    });
  }
  void cancel_dial() {
    if (const auto attempt = std::exchange(dialer_, nullptr))
      attempt->cancel();
  }
  /// The name that the peer's certificate must have; empty for a seed address, where any member may listen.
  std::string expected_name() const {
    const auto member = std::find_if(transport_.members_.begin(), transport_.members_.end(),
                                     [this](const auto& peer) { return peer.id == peer_id_; });
    return announced_name_.empty() && member != transport_.members_.end() ? member->name : announced_name_;
  }
  void open(std::unique_ptr<stream> established) {
    stream_ = std::move(established);
    enable_keepalive(stream_->socket(), transport_.peer_timeout_);
    responses_ = {}; // not in disconnect(): a pending read still uses the buffer then
    is_open_ = true;
    logged_errors_.clear();
    backoff_ = min_backoff;
    const auto self = transport_.make_hello();
    enqueue(transport_.on_rejoin_response_ ? frame(rejoin_request{self}) : frame(self));
    send(peer_addresses{transport_.known_addresses(peer_id_)});
    read();
    write();
  }
  std::string describe_peer() const {
    return peer_id_ == no_replica ? "a contact" : "node " + to_string(peer_id_);
  }
  void fail(const std::string& dialed, const std::string& error) {
    constexpr std::size_t max_remembered_errors = 16;
    if (logged_errors_.size() == max_remembered_errors)
      logged_errors_.clear();
    const auto line = fmt::format("failed to connect to {} at {}: {}", describe_peer(), dialed, error);
    if (logged_errors_.insert(line).second)
      transport_.callbacks_.log(line);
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
      transport_.callbacks_.log(
          fmt::format("{} at {} rejected the connection: {}", describe_peer(), address(), rejected.reason));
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
  std::shared_ptr<dialer> dialer_; ///< null unless it is connecting
  bool is_open_ = false;
  bool is_writing_ = false;
  bool is_closed_ = false;
  duration backoff_ = min_backoff;
  std::set<std::string> logged_errors_; ///< since the last success
  std::string last_rejection_;          ///< suppresses repeated log lines
  asio::steady_timer retry_timer_;
};

} // namespace troupe::network
