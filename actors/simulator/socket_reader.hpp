#pragma once
#include "actors/replica.hpp"
#include "actors/simulator/simulator_socket.hpp"

namespace troupe::actors {

/// Feeds messages from the socket to a replica, with backpressure. Actor mailboxes are unbounded, and in
/// threaded mode any actor can lag. Unread messages stay in the socket buffer.
///
/// Each inbound message causes only a few internal ones, so this bounds all four mailboxes.
class socket_reader {
 public:
  /// Reading stops when the mailboxes of the replica's four actors hold this many messages in total.
  static constexpr std::size_t max_queued = 4'096;
  /// Messages to read before the actors run again. One read from a stream may return more.
  static constexpr std::size_t max_batch_size = 64;

  socket_reader(simulator_socket& socket, replica& receiver) : socket_(socket), replica_(receiver) {}

  /// Whether backpressure applies. There is no notification when it ends, so the caller must poll.
  bool is_full() const { return replica_.depths().total() >= max_queued; }

  /// Delivers available messages unless backpressure applies. Returns false if the simulator disconnected.
  bool receive() {
    return is_full() || socket_.receive(max_batch_size, [this](std::string_view message) {
      replica_.receive(std::string(message));
    });
  }

 private:
  simulator_socket& socket_;
  replica& replica_;
};

} // namespace troupe::actors
