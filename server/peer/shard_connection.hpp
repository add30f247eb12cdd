#pragma once

#include "actors/net/framed_connection.hpp"
#include "protocol/cluster/connection_monitor.hpp"
#include "server/peer/frames.hpp"

#include <boost/asio/steady_timer.hpp>

namespace troupe::peer {

/// A connection to a node of another shard, after the handshake. Both ends send on it.
class shard_connection : public net::framed_connection<shard_connection> {
 public:
  /// Called from the io_context, but not after `close`.
  class owner {
   public:
    /// `can_send` has become true.
    virtual void on_opened(shard_connection& source) = 0;
    /// Receives the messages of one read.
    virtual void on_received(shard_connection& source, std::vector<cluster::link_event> messages) = 0;
    /// @param violation  an invalid frame or silence; empty if the connection has ended otherwise
    virtual void on_closed(shard_connection& source, const std::string& violation) = 0;

   protected:
    ~owner() = default;
  };
  struct remote_node {
    cluster::shard_contact contact; ///< complete
    cluster::incarnation_id incarnation = 0;
    std::string dialed_address = {}; ///< empty if the node has opened the connection
  };

  shard_connection(asio::io_context& io, owner& user, remote_node remote,
                   std::unique_ptr<net::stream> established, std::chrono::milliseconds idle_time);

  /// @param first_frames  sent before all others, and regardless of `can_send`
  void start(std::string first_frames);
  /// Sends receipts from now on, and ends the connection if none come back.
  /// @param previous  that of the last connection to the node, for its backoff
  void use_receipts(const cluster::silence_detector& previous, duration timeout);
  const cluster::silence_detector& silence() const { return silence_; }
  /// Precondition: `can_send()`.
  void send(std::string_view frames);
  void close();

  const remote_node& remote() const { return remote_; }
  bool can_send() const { return phase_ == phase::open; }
  /// Whether the other host has closed the connection in good order.
  bool has_ended() const { return has_ended_; }

 private:
  friend framed_connection;

  enum class phase : unsigned char {
    starting, ///< the end that has dialed expects nothing after the `shard_hello` until it has sent a message
    open,
    retiring, ///< this end has finished sending, and still receives what is on its way
    closed,
  };

  void open();
  bool on_read(boost::system::error_code error, std::size_t bytes);
  void on_written(boost::system::error_code error, std::size_t bytes);
  std::optional<cluster::shard_message> next_message();
  void watch_for_silence(duration timeout);
  void watch_for_idleness();
  void on_idle();
  void end(const std::string& violation);

  owner& owner_;
  remote_node remote_;
  phase phase_ = phase::starting;
  std::chrono::milliseconds idle_time_;
  asio::steady_timer idle_timer_;
  asio::steady_timer receipt_timer_;
  cluster::silence_detector silence_;
  bool owes_receipt_ = false;
  bool has_ended_ = false;
  bool was_used_ = false; ///< since the idle timer was set
};

} // namespace troupe::peer
