#pragma once
// A replica's socket to the course simulator, for all three transports. See docs/simulator.md.

#include "actors/json/transport.hpp"
#include "actors/runtime/asio.hpp"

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

namespace troupe::actors {

/// A non-blocking message socket. `send` is thread-safe; all other members must run on the Asio thread.
class simulator_socket : public json::transport {
 public:
  struct counters {
    std::uint64_t wrong_sender = 0; ///< datagrams that did not come from the simulator
    std::uint64_t oversized = 0;    ///< messages over the transport's size limit
    std::uint64_t overflow = 0;     ///< messages dropped because the send backlog was full
  };

  /// Binds an ephemeral loopback UDP port and exchanges messages only with 127.0.0.1:`port`.
  /// @throws boost::system::system_error
  static std::unique_ptr<simulator_socket> datagram(asio::io_context& io, std::uint16_t port);
  /// Connects to a Unix stream or seqpacket socket.
  /// @throws std::system_error containing the path
  static std::unique_ptr<simulator_socket> unix_socket(asio::io_context& io, const std::string& path,
                                                       json::transport_kind kind);
  /// Detects the socket type: tries seqpacket and falls back to stream on EPROTOTYPE.
  /// @throws std::system_error containing the path
  static std::unique_ptr<simulator_socket> unix_socket(asio::io_context& io, const std::string& path);

  json::transport_kind kind() const { return kind_; }
  int descriptor() { return socket_.native_handle(); }

  /// Sends immediately if possible, and queues the remainder in a bounded backlog.
  void send(std::string_view message) override;
  bool needs_hello() const override { return kind_ == json::transport_kind::datagram; }

  /// Calls `callback` once, when the socket becomes readable or is closed by the peer.
  template <class Callback>
  void await_readable(Callback callback) {
    socket_.async_wait(asio::posix::descriptor_base::wait_read,
                       [callback](boost::system::error_code cancelled) {
                         if (!cancelled)
                           callback();
                       });
  }
  /// Passes up to `limit` packets, or the lines of one stream read, to `on_message`. Returns false if the
  /// peer closed the connection.
  bool receive(std::size_t limit, const std::function<void(std::string_view)>& on_message);

  const counters& stats() const { return counters_; }

 private:
  simulator_socket(asio::io_context& io, int descriptor, json::transport_kind kind);
  bool try_write(std::string_view message, std::size_t& written);
  void enqueue(std::string message);
  void await_writable();
  bool send_backlog();
  bool receive_stream(const std::function<void(std::string_view)>& on_message);
  bool peer_closed();
  bool receive_packets(std::size_t limit, const std::function<void(std::string_view)>& on_message);

  /// Uses the concrete executor type to avoid the per-message cost of Asio's type-erased default.
  asio::posix::basic_stream_descriptor<asio::io_context::executor_type> socket_;
  json::transport_kind kind_;
  asio::ip::udp::endpoint simulator_; ///< datagram only
  std::unique_ptr<char[]> input_;     ///< for a stream, also holds a partial message between reads
  std::size_t input_size_ = 0;
  bool skipping_ = false;        ///< discarding the rest of an oversized line
  std::vector<mmsghdr> packets_; ///< recvmmsg headers, each pointing to a slice of `input_`
  std::vector<iovec> iovecs_;
  std::vector<asio::ip::udp::endpoint> senders_;
  counters counters_;

  std::mutex mutex_; ///< guards the members below
  std::deque<std::string> backlog_;
  std::size_t backlog_bytes_ = 0;
};

} // namespace troupe::actors
