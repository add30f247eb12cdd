#pragma once
// The connection on which this node sends to a peer. It reconnects with exponential backoff.

#include "actors/network/asio.hpp"
#include "actors/network/peer/server_frames.hpp"
#include "actors/network/peer/server_link.hpp"

#include <boost/asio/ip/address.hpp>

#include <algorithm>
#include <utility>

namespace troupe::net {

using namespace std::chrono_literals;

/// The send queue limit. One frame may exceed it; further frames are dropped.
inline constexpr std::size_t most_waiting_bytes = 64 << 20;

class server_link::line : public std::enable_shared_from_this<line> {
 public:
  line(server_link& link, replica_id to) : link_(link), to_(to), again_(link.io_), patience_(link.io_) {}

  /// Adds a candidate address, and connects if necessary.
  /// @param is_confirmed  the address comes from the peer itself, so it is tried first
  void look_at(const std::string& address, bool is_sure) {
    const auto known = std::find(addresses_.begin(), addresses_.end(), address);
    if (is_sure && known == addresses_.begin() && known != addresses_.end())
      return;
    if (known != addresses_.end() && !is_sure)
      return;
    if (known != addresses_.end())
      addresses_.erase(known);
    addresses_.insert(is_sure ? addresses_.begin() : addresses_.end(), address);
    addresses_.resize(std::min<std::size_t>(addresses_.size(), 4));
    if (is_sure)
      tried_ = 0;
    if (!is_open_)
      connect();
  }
  /// Records the name from the peer's hello, which is newer than the log's if the peer was renamed.
  void set_announced_name(std::string name) { announced_name_ = std::move(name); }
  /// The connected address, or the next one to try.
  const std::string& address() const { return addresses_[tried_ % addresses_.size()]; }

  void send(const frame& f) {
    if (!is_open_ || link_.on_rejoin_response_ || waiting_.size() > most_waiting_bytes) {
      ++traffic_.dropped_messages;
      return;
    }
    add(f);
    write();
  }
  /// Measures the round-trip time.
  void ask() { send(echo{now()}); }

  /// Counters for both directions. The inbound connection updates them through `record_received`.
  const nodes::traffic& traffic() const { return traffic_; }
  void note_received(std::uint64_t messages, std::size_t bytes) {
    traffic_.received_messages += messages;
    traffic_.received_bytes += bytes;
  }
  void close() {
    is_closed_ = true;
    again_.cancel();
    hang_up();
  }

 private:
  static instant now() { return {std::chrono::steady_clock::now().time_since_epoch()}; }
  void add(const frame& f) {
    append(waiting_, f);
    ++waiting_messages_;
  }
  void connect() {
    // Add_address() may have connected before the retry timer fired
    if (is_connecting_ || is_open_ || is_closed_)
      return;
    const auto at = address();
    const auto colon = at.rfind(':');
    boost::system::error_code wrong;
    const auto host = std::string_view(at).substr(0, colon);
    const auto ip =
        asio::ip::make_address(host.starts_with('[') ? host.substr(1, host.size() - 2) : host, wrong);
    const auto port = std::strtoul(at.c_str() + colon + 1, nullptr, 10);
    if (wrong || (link_.tls_ == nullptr && !ip.is_loopback()))
      return connect_again();
    is_connecting_ = true;
    const auto socket = std::make_shared<asio::ip::tcp::socket>(link_.io_);
    patience_.expires_after(link_.peer_timeout_ - 1s);
    patience_.async_wait([socket](boost::system::error_code cancelled) {
      boost::system::error_code none;
      if (!cancelled)
        socket->close(none);
    });
    socket->async_connect({ip, static_cast<std::uint16_t>(port)},
                          [me = shared_from_this(), socket](boost::system::error_code error) {
                            me->patience_.cancel();
                            if (error || me->is_closed_)
                              return me->fail(error);
                            me->agree(std::move(*socket));
                          });
  }
  /// The name that the peer's certificate must have; empty for a seed address, where any member may listen.
  std::string expected_name() const {
    const auto member = std::find_if(link_.members_.begin(), link_.members_.end(),
                                     [this](const auto& contact) { return contact.id == to_; });
    return announced_name_.empty() && member != link_.members_.end() ? member->name : announced_name_;
  }
  void agree(asio::ip::tcp::socket socket) {
    boost::system::error_code ignored;
    socket.set_option(asio::ip::tcp::no_delay(true), ignored);
    notice_silence(socket, link_.peer_timeout_);
    if (link_.tls_ == nullptr)
      return open(in_the_clear(std::move(socket)));
    connect_tls_to_member(
        std::move(socket), *link_.tls_, expected_name(),
        [me = shared_from_this()](std::unique_ptr<stream> s, boost::system::error_code error) {
          s ? me->open(std::move(s)) : me->fail(error);
        });
  }
  void open(std::unique_ptr<stream> s) {
    is_connecting_ = false;
    if (is_closed_)
      return;
    stream_ = std::move(s);
    answers_ = {}; // not in disconnect(): a pending read still uses the buffer then
    is_open_ = true;
    told_ = {};
    pause_ = shortest_pause;
    const hello self{link_version, link_.self_.cluster, link_.self_.id, link_.self_.name, link_.port()};
    add(link_.on_rejoin_response_ ? frame(rejoin_request{self}) : frame(self));
    send(whereabouts{link_.known_addresses(to_)});
    listen();
    write();
  }
  void fail(boost::system::error_code why) {
    is_connecting_ = false;
    if (why && std::exchange(told_, why) != why && !is_closed_ && to_ != nobody)
      link_.neighbours_.log(
          fmt::format("failed to connect to node {} at {}: {}", to_string(to_), address(), why.message()));
    connect_again();
  }
  void connect_again() {
    if (is_closed_)
      return;
    ++tried_;
    again_.expires_after(pause_);
    pause_ = std::min<duration>(pause_ * 2, 1s);
    again_.async_wait([me = shared_from_this()](boost::system::error_code cancelled) {
      if (!cancelled)
        me->connect();
    });
  }
  /// The peer sends only echoes, rejections and rejoin responses on this connection.
  void listen() {
    stream_->read_some(answers_.room(),
                       [me = shared_from_this()](boost::system::error_code error, std::size_t bytes) {
                         me->answers_.add(bytes);
                         bool is_refused = false;
                         while (const auto said = me->answers_.next(longest_frame_of_a_stranger))
                           if (const auto* const back = std::get_if<echo>(&*said)) {
                             me->traffic_.round_trip = now() - back->sent;
                             me->refusal_.clear();
                           } else if (const auto* const refusal = std::get_if<goodbye>(&*said)) {
                             is_refused = true;
                             if (!me->is_closed_)
                               me->take(*refusal);
                           } else if (!me->is_closed_) {
                             me->handle_rejoin_frame(*said);
                           }
                         if (!error && !is_refused && me->answers_.fault().empty())
                           return me->listen();
                         me->hang_up();
                         me->connect_again();
                       });
  }
  void handle_rejoin_frame(const frame& reply) {
    constexpr auto retry_interval = 200ms;
    pause_ = retry_interval;
    if (const auto* const response = std::get_if<nodes::rejoin_response>(&reply);
        response && link_.on_rejoin_response_)
      link_.on_rejoin_response_(*response);
    else if (const auto* const notice = std::get_if<superseded>(&reply))
      link_.neighbours_.on_superseded(notice->current_id);
  }
  void take(const goodbye& g) {
    if (g.is_final)
      return link_.neighbours_.hear_server(to_, nodes::dismissal{g.why});
    // A different node may be running at this address. Retry slowly: the peer connects when it returns.
    pause_ = 10s;
    if (std::exchange(refusal_, g.why) != g.why)
      link_.neighbours_.log(
          fmt::format("node {} at {} rejected the connection: {}", to_string(to_), address(), g.why));
  }
  void write() {
    if (is_writing_ || waiting_.empty() || !is_open_)
      return;
    std::swap(sent_, waiting_);
    waiting_.clear(); // the frames of a failed write must not reach the next connection
    const auto messages = std::exchange(waiting_messages_, 0);
    const auto rest = asio::buffer(sent_) + stream_->write_now(asio::buffer(sent_));
    if (rest.size() == 0)
      return note_sent(messages);
    is_writing_ = true;
    stream_->write_all(rest, [=, me = shared_from_this()](boost::system::error_code error, std::size_t) {
      me->is_writing_ = false;
      if (!error) {
        me->note_sent(messages);
        return me->write();
      }
      me->traffic_.dropped_messages += messages;
      me->hang_up(); // the pending read fails too, and reconnects
    });
  }
  void note_sent(std::uint64_t messages) {
    traffic_.sent_messages += messages;
    traffic_.sent_bytes += sent_.size();
    sent_.clear();
    if (sent_.capacity() > buffer_bytes)
      std::string().swap(sent_);
  }
  void hang_up() {
    if (std::exchange(is_open_, false))
      stream_->close();
    waiting_.clear();
    traffic_.dropped_messages += std::exchange(waiting_messages_, 0);
  }

  static constexpr duration shortest_pause = 50ms;

  server_link& link_;
  replica_id to_;
  std::string announced_name_;
  std::vector<std::string> addresses_; ///< confirmed addresses first
  std::size_t tried_ = 0;
  std::unique_ptr<stream> stream_;
  frame_reader answers_;
  std::string waiting_, sent_;
  std::uint64_t waiting_messages_ = 0;
  nodes::traffic traffic_;
  bool is_connecting_ = false;
  bool is_open_ = false;
  bool is_writing_ = false;
  bool is_closed_ = false;
  duration pause_ = shortest_pause;
  boost::system::error_code told_;
  std::string refusal_; ///< suppresses repeated log lines
  asio::steady_timer again_, patience_;
};

} // namespace troupe::net
