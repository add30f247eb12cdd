#pragma once
// A connection accepted from a peer. This node receives the peer's messages on it.

#include "actors/network/peer/server_line.hpp"

#include <fmt/format.h>

namespace troupe::net {

class server_link::ear : public std::enable_shared_from_this<ear> {
 public:
  ear(server_link& link, std::unique_ptr<stream> s)
      : link_(link), stream_(std::move(s)), patience_(link.io_) {}
  ear(const ear&) = delete;
  ear& operator=(const ear&) = delete;

  void begin() {
    patience_.expires_after(10s);
    patience_.async_wait([me = weak_from_this()](boost::system::error_code cancelled) {
      if (const auto there = cancelled ? nullptr : me.lock())
        there->close();
    });
    listen();
  }
  void close() {
    is_closed_ = true;
    stream_->close();
  }
  bool is_stranger() const { return from_ == nobody; }
  /// Tells the peer that it was removed from the cluster, and closes the connection.
  void dismiss() { refuse("this node was removed from the cluster", true); }

 private:
  void listen() {
    stream_->read_some(
        frames_.room(), [me = shared_from_this()](boost::system::error_code error, std::size_t bytes) {
          me->frames_.add(bytes);
          std::uint64_t messages = 0;
          for (; !me->is_closed_; ++messages) {
            auto f = me->frames_.next(me->is_stranger() ? longest_frame_of_a_stranger : longest_frame);
            if (!f)
              break;
            std::visit([&](auto& what) { me->take(what); }, *f);
          }
          if (auto* const l = me->link_.line_to(me->from_))
            l->note_received(messages, bytes);
          if (!me->frames_.fault().empty() && !me->is_closed_) {
            me->link_.neighbours_.log(
                fmt::format("closed connection from {}: {}", me->name(), me->frames_.fault()));
            me->close();
          }
          if (!error && !me->is_closed_)
            return me->listen();
          me->end();
        });
  }
  std::string name() const {
    boost::system::error_code gone;
    const auto e = stream_->socket().remote_endpoint(gone);
    return is_stranger() ? text_of(e) : fmt::format("node {} at {}", to_string(from_), text_of(e));
  }

  /// Closes the connection and returns false unless the sender is another node of this cluster.
  bool authenticate(const hello& sender) {
    if (sender.version != link_version)
      refuse(
          fmt::format("peer protocol version mismatch: expected {}, got {}", link_version, sender.version));
    else if (sender.id == link_.self_.id) // the seed address points to this node
      close();
    else if (sender.cluster != link_.self_.cluster)
      refuse(fmt::format("cluster name mismatch: expected {}, got {}", link_.self_.cluster, sender.cluster));
    else if (const auto certified = stream_->certified_name(); certified && *certified != sender.name)
      refuse(
          fmt::format("certificate name mismatch: issued to {}, presented by {}", *certified, sender.name));
    return !is_closed_;
  }
  /// Where the sender listens; empty if the connection is gone.
  std::string peer_address(const hello& sender) const {
    boost::system::error_code gone;
    auto endpoint = stream_->socket().remote_endpoint(gone);
    endpoint.port(sender.port);
    return gone ? std::string() : text_of(endpoint);
  }
  /// A former member with the name and address of a current one is that member, started from an old
  /// directory.
  void reject_former_member(const hello& sender) {
    const auto address = peer_address(sender);
    for (const auto& member : link_.members_)
      if (member.id > sender.id && member.name == sender.name && member.address == address)
        return reply_and_close(superseded{member.id});
    dismiss();
  }

  void take(const rejoin_request& request) {
    const auto& sender = request.sender;
    if (!is_stranger() || !address_.empty()) // only valid as the first frame
      return close();
    address_ = peer_address(sender);
    if (address_.empty() || !authenticate(sender))
      return;
    link_.neighbours_.on_rejoin_request({sender.id, sender.name, address_},
                                        [weak = weak_from_this()](const nodes::rejoin_response& response) {
                                          if (const auto connection = weak.lock())
                                            connection->reply_and_close(response);
                                        });
  }
  void take(const nodes::rejoin_response&) { close(); }
  void take(const superseded&) { close(); }
  void take(const hello& h) {
    if (!is_stranger() || !authenticate(h))
      return;
    const bool is_member = std::any_of(link_.members_.begin(), link_.members_.end(),
                                       [&](const auto& m) { return m.id == h.id; });
    if (!is_member && h.id <= link_.last_id_)
      return reject_former_member(h);
    from_ = h.id;
    link_.stop_seeking();
    patience_.cancel();
    if (const auto before = link_.ears_.find(h.id); before != link_.ears_.end())
      before->second->close(); // any frames left on the old connection are stale
    link_.ears_[h.id] = shared_from_this();
    address_ = peer_address(h);
    if (!address_.empty()) {
      link_.call(h.id, address_, true);
      link_.line_to(h.id)->set_announced_name(h.name);
      link_.spread({h.id, h.name, address_});
    }
  }
  void take(const whereabouts& w) {
    if (is_stranger())
      return close();
    for (const auto& s : w.servers)
      if (link_.line_to(s.id) != nullptr)
        link_.call(s.id, s.address, false);
  }
  void take(from_raft& m) {
    if (is_stranger())
      return close();
    link_.neighbours_.hear(from_, std::move(m.message));
  }
  void take(from_router& m) {
    if (is_stranger())
      return close();
    link_.neighbours_.hear_server(from_, std::move(m.message));
  }
  void take(nodes::report& r) { take_notice(std::move(r)); }
  void take(nodes::record_request& r) { take_notice(r); }
  void take(nodes::recorded& r) { take_notice(std::move(r)); }
  void take(nodes::state_digest& d) { take_notice(d); }
  void take_notice(nodes::notice n) {
    if (is_stranger())
      return close();
    link_.neighbours_.hear_notice(from_, address_, std::move(n));
  }
  void take(const goodbye&) { close(); }
  /// The peer measures the round-trip time. Skipping the echo during a write bounds the send buffer.
  void take(const echo& e) {
    if (is_stranger())
      return close();
    if (!is_writing_)
      say(e);
  }

  void refuse(std::string why, bool is_final = false) {
    link_.neighbours_.log(fmt::format("rejected connection from {}: {}", name(), why));
    reply_and_close(goodbye{std::move(why), is_final});
  }
  void reply_and_close(const frame& reply) {
    is_closed_ = true;
    say(reply);
  }
  void say(const frame& f) {
    append(waiting_, f);
    if (!is_writing_)
      write();
  }
  void write() {
    is_writing_ = true;
    std::swap(sent_, waiting_);
    waiting_.clear();
    stream_->write_all(asio::buffer(sent_),
                       [me = shared_from_this()](boost::system::error_code error, std::size_t) {
                         me->is_writing_ = false;
                         if (!error && !me->waiting_.empty())
                           me->write();
                         else if (me->is_closed_)
                           me->stream_->close();
                       });
  }
  void end() {
    stream_->close();
    patience_.cancel();
    const auto there = link_.ears_.find(from_);
    if (there == link_.ears_.end() || there->second.get() != this)
      return;
    link_.ears_.erase(there);
    link_.neighbours_.lost(from_);
  }

  server_link& link_;
  std::unique_ptr<stream> stream_;
  replica_id from_ = nobody;
  std::string address_; ///< the peer's listen address
  frame_reader frames_;
  std::string waiting_, sent_; ///< encoded responses
  bool is_writing_ = false;
  bool is_closed_ = false;
  asio::steady_timer patience_;
};

} // namespace troupe::net
