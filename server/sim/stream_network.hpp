#pragma once
// Ordered connections, like TCP's, over a virtual_network. Data is delayed behind earlier data, and is lost
// only when its connection breaks or is silent.

#include "testkit/cluster/simulation/simulation.hpp"

namespace troupe::testkit {

/// One direction of a connection.
struct stream {
  replica_id from, to; ///< nodes, or `first_client`
  instant last_arrival{};
  bool is_silent = false; ///< it discards all data, and does not break
};

class stream_network {
 public:
  static constexpr duration tcp_timeout = std::chrono::seconds(4);

  explicit stream_network(simulation& sim) : sim_(sim) {}

  /// Schedules `deliver`, and returns false instead if the connection breaks: the network has lost the data,
  /// or would delay it beyond TCP's timeout. Between nodes, data may arrive twice in a row, and
  /// the caller's `send_queue` has applied the bandwidth.
  /// @param type  labels the data in a trace
  bool send(stream& connection, std::string_view type, std::string_view bytes,
            const std::function<void(std::string)>& deliver);
  /// Like `send`, for an echo or the beginning of a frame. Only a cut and the fixed delay apply, and neither
  /// the trace nor the status hook sees it.
  bool send_unrecorded(stream& connection, std::function<void()> deliver);
  /// Calls `callback` after all data that was sent on the connection has arrived.
  void after_data(const stream& connection, std::function<void()> callback);
  /// When the last data in flight arrives.
  instant last_arrival() const { return last_arrival_; }

 private:
  simulation& sim_;
  instant last_arrival_{};
};

} // namespace troupe::testkit
