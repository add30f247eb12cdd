#pragma once
// A TCP connection between two simulated nodes. Frames arrive once and in order. What the network loses is
// sent again after 200 ms, so a lossy or cut link stalls a connection until it heals, or the node gives up.

#include "actors/node/network/peer_connections.hpp"
#include "testkit/cluster/simulation/simulation.hpp"

#include <deque>

namespace troupe::testkit {

/// One end of a connection.
class virtual_connection final : public actors::connection,
                                 public std::enable_shared_from_this<virtual_connection> {
 public:
  /// Runs a function on the process that owns this end, as soon as that reads its sockets.
  using input_queue = std::function<void(std::function<void(actors::peer_connections&)>)>;

  /// @param queued_twice  counts the requests that are queued while the connection still holds a copy
  virtual_connection(simulation& sim, std::size_t& queued_twice, replica_id own, replica_id remote,
                     input_queue input)
      : sim_(sim), queued_twice_(queued_twice), own_(own), remote_(remote), input_(std::move(input)) {}
  static void join(const std::shared_ptr<virtual_connection>& a,
                   const std::shared_ptr<virtual_connection>& b);

  std::size_t send(const actors::frames::frame& message) override;
  std::size_t queued_bytes() const override { return queued_bytes_; }
  void close() override { close(true); }
  void abort() override {
    reset();
    close(false);
  }
  std::string remote_host() const override { return to_string(remote_); }
  std::optional<std::string> certificate_name() const override { return std::nullopt; }

  /// @param tells_remote  otherwise, the other end notices only when its keepalive fails
  void close(bool tells_remote);
  /// Breaks the connection at both ends, and loses the frames in flight.
  void reset();
  /// From now on, the frames from this end, or those to it, are accepted and discarded.
  void silence(bool inbound) {
    if (const auto end = inbound ? other_end_.lock() : shared_from_this())
      end->is_silent_ = true;
  }
  bool is_closed() const { return input_ == nullptr; }

  /// The type of the message in an encoded frame.
  static std::string describe(std::string_view bytes);

 private:
  struct queued_frame {
    std::shared_ptr<const std::string> bytes;
    std::string_view type; ///< empty if a trace does not show it
    trace::context cause;
    std::string mid; ///< empty unless it is a request
  };

  void transmit();
  void transmit_at(instant when);
  bool transmit_piece();
  void receive(std::size_t bytes, std::size_t partial_bytes, const std::shared_ptr<const std::string>& frame);
  void report_closed();

  simulation& sim_;
  std::size_t& queued_twice_;
  replica_id own_, remote_;
  input_queue input_; ///< null once this end is closed
  std::weak_ptr<virtual_connection> other_end_;
  std::deque<queued_frame> queue_;
  std::size_t queued_bytes_ = 0;
  std::size_t sent_of_first_ = 0;
  instant last_arrival_{};
  bool is_waiting_ = false; ///< for a retransmission, or for the link to be free
  bool is_silent_ = false;
  bool is_reset_ = false;
};

} // namespace troupe::testkit
