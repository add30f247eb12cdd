#pragma once
// Flow control for a follower that is far behind, and gets a snapshot or a backlog of entries.

#include "protocol/types.hpp"

#include <cstddef>

namespace troupe::raft {

struct options;

/// Decides how much of a transfer may be in flight, and how fast it is sent.
///
/// A fixed window that fills a fast, distant link would queue for many seconds on a slow one. Heartbeats wait
/// in the same queue, so the leader would lose contact with the follower. The window therefore starts at one
/// message and doubles with each round trip, as in TCP's slow start, but shrinks while responses take a
/// quarter of an election timeout longer than the fastest one. Without options::reliable_transport, it stays
/// at one message.
class transfer_window {
 public:
  /// A window of one message, without a rate limit.
  transfer_window() = default;
  explicit transfer_window(const options& opts);

  /// Whether another message may follow `unacked_bytes`. Always true for 0.
  bool has_room(std::size_t unacked_bytes) const { return unacked_bytes <= extra_bytes_; }
  /// When options::snapshot_rate allows the next message.
  instant next_send_at() const { return next_send_at_; }

  // `bytes` is the size of a message's entries or chunk.
  void on_sent(std::size_t bytes, instant now);
  void on_response(std::size_t bytes, duration round_trip);
  /// The leader no longer waits for the response to a message.
  void on_lost(std::size_t bytes);
  /// Returns to one message, and measures the link anew.
  void restart();

 private:
  std::size_t max_extra_bytes_ = 0;
  std::size_t bytes_per_second_ = 0;
  duration max_queueing_{0};

  std::size_t extra_bytes_ = 0; ///< in addition to one message
  duration min_round_trip_ = duration::max();
  instant next_send_at_;
};

} // namespace troupe::raft
