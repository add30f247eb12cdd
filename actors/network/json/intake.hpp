#pragma once
#include "actors/network/json/socket_edge.hpp"
#include "actors/replica.hpp"

namespace troupe::net {

/// Feeds messages from the socket to a replica, with backpressure. Actor mailboxes are unbounded, and in
/// threaded mode any actor can lag. Unread messages stay in the socket buffer.
///
/// Each inbound message causes only a few internal ones, so this bounds all four mailboxes.
class intake {
 public:
  /// Reading stops when the four mailboxes hold this many messages in total.
  static constexpr std::size_t max_waiting = 4'096;
  /// Messages to read before the actors run again. One read from a stream may return more.
  static constexpr std::size_t messages_per_turn = 64;

  intake(socket_edge& edge, actors::replica& replica) : edge_(edge), replica_(replica) {}

  /// Whether backpressure applies. There is no notification when it ends, so the caller must poll.
  bool is_full() const { return replica_.depths().sum() >= max_waiting; }

  /// Delivers available messages unless backpressure applies. Returns false if the simulator disconnected.
  bool receive() {
    return is_full() || edge_.receive(messages_per_turn, [this](std::string_view message) {
      replica_.receive(std::string(message));
    });
  }

 private:
  socket_edge& edge_;
  actors::replica& replica_;
};

} // namespace troupe::net
