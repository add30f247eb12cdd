#pragma once
// The way from the simulator to a replica on virtual time. Messages wait here until their arrival, and enter
// the replica's socket only between its turns.

#include "actors/system/file_descriptor.hpp"
#include "app/sim/processes/preload/shared_state.hpp"
#include "app/sim/processes/process_cluster.hpp"

#include <deque>
#include <string>

namespace troupe::sim {

class replica_inbox {
 public:
  struct delivery {
    bool any = false;     ///< the replica has new input
    int dropped = 0;      ///< messages that found the socket full
    bool gave_up = false; ///< the socket stayed full for a sender that must wait
  };

  /// Throws std::system_error.
  explicit replica_inbox(process_transport transport);

  /// 0 with standard_io.
  int socket_type() const;
  const preload::socket_address& address() const { return address_; }
  /// The replica's standard input with standard_io, else -1.
  int child_input() const { return input_.get(); }
  /// Reports POLLHUP once the replica has closed its Unix socket; -1 if it has none.
  int connection() const;

  /// Takes the connection that the replica has just made.
  void accept();
  void send_to_port(std::uint16_t port) { address_.port = port; }
  /// Returns false, and drops the message, if too many are waiting.
  bool enqueue(std::string message, instant arrival, instant give_up);
  /// When `deliver` has something to do.
  instant next_due() const;
  delivery deliver(instant now);
  /// Must be called after the replica's turn, in which it may have made room.
  void retry() { is_full_ = false; }
  void close();

 private:
  struct waiting_message {
    std::string bytes;
    instant arrival;
    instant give_up;
    std::size_t sent = 0;
  };
  /// Returns false if the socket is full.
  bool write(waiting_message& message);
  bool may_drop(const waiting_message& message) const;
  instant expiry_of(const waiting_message& message) const;

  process_transport transport_;
  preload::socket_address address_{};
  file_descriptor listener_;
  file_descriptor output_;
  file_descriptor input_; ///< stays open here too, so that writing never raises SIGPIPE
  std::deque<waiting_message> waiting_;
  std::size_t waiting_bytes_ = 0;
  bool is_full_ = false;
};

} // namespace troupe::sim
