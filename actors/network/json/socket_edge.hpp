#pragma once
// The simulators' three transports: one message in, one message out. See docs/simulator.md.

#include "actors/network/asio.hpp"
#include "actors/network/json/transport.hpp"

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/udp.hpp>
#include <boost/asio/posix/basic_stream_descriptor.hpp>
#include <sys/socket.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace troupe::net {

using wire::transport_kind;

/// A connected socket that never blocks. `send` may be called from any thread, all else only from the one
/// that runs Asio.
class socket_edge : public wire::transport {
 public:
  struct counters {
    std::uint64_t foreign = 0;   ///< datagrams from somebody else than the simulator
    std::uint64_t oversized = 0; ///< messages beyond what the transport carries
    std::uint64_t overflow = 0;  ///< messages that were dropped because too much waited to be sent
  };

  /// Binds a free UDP port of the loopback interface, to talk to 127.0.0.1:`port` and nobody else.
  /// @throws boost::system::system_error
  static std::unique_ptr<socket_edge> datagram(asio::io_context& io, std::uint16_t port);
  /// Connects to a Unix socket of either kind.
  /// @throws std::system_error that names the socket
  static std::unique_ptr<socket_edge> unix_socket(asio::io_context& io, const std::string& path,
                                                  transport_kind kind);
  /// Tries seqpacket and then stream: the kernel tells which one listens.
  /// @throws std::system_error that names the socket
  static std::unique_ptr<socket_edge> unix_socket(asio::io_context& io, const std::string& path);

  transport_kind kind() const { return kind_; }
  int descriptor() { return socket_.native_handle(); }

  /// Sends at once where the socket takes it, and keeps the rest until it does, up to a bound.
  void send(std::string_view message) override;
  bool needs_greeting() const override { return kind_ == transport_kind::datagram; }

  /// Calls `then` once, when something has arrived or the other side is gone.
  template <class Then>
  void await_input(Then then) {
    socket_.async_wait(asio::posix::descriptor_base::wait_read, [then](boost::system::error_code cancelled) {
      if (!cancelled)
        then();
    });
  }
  /// Hands over up to `limit` messages that have arrived. False when the other side is gone.
  bool receive(std::size_t limit, const std::function<void(std::string_view)>& take);

  const counters& counted() const { return counters_; }

 private:
  socket_edge(asio::io_context& io, int descriptor, transport_kind kind);
  bool write_now(std::string_view message, std::size_t& written);
  void keep(std::string message);
  void await_room();
  bool send_backlog();
  bool receive_stream(const std::function<void(std::string_view)>& take);
  bool other_side_is_gone();
  bool receive_packets(std::size_t limit, const std::function<void(std::string_view)>& take);

  /// Asio's usual kind works with any executor, which every message would pay for.
  asio::posix::basic_stream_descriptor<asio::io_context::executor_type> socket_;
  transport_kind kind_;
  asio::ip::udp::endpoint simulator_; ///< datagram only
  std::unique_ptr<char[]> input_;     ///< for a stream, also the start of a message that is not whole
  std::size_t input_size_ = 0;
  bool skipping_ = false;        ///< the rest of an oversized line
  std::vector<mmsghdr> packets_; ///< where the kernel puts many at once, each in its part of `input_`
  std::vector<iovec> parts_;
  std::vector<asio::ip::udp::endpoint> senders_;
  counters counters_;

  std::mutex mutex_; ///< guards what follows
  std::deque<std::string> backlog_;
  std::size_t backlog_bytes_ = 0;
};

} // namespace troupe::net
