#pragma once
// The sending side of one peer's copy of this node's subscriber counts.

#include "server/cluster/client_messages.hpp"

#include <deque>
#include <optional>
#include <vector>

namespace troupe::resp {

/// Has one update in flight, which batches the changes that follow it. The caller numbers the changes in
/// ascending order.
class subscriber_feed {
 public:
  /// @param first_id  must differ from the ids of this node's earlier incarnations
  explicit subscriber_feed(std::uint64_t first_id) : last_id_(first_id) {}

  /// Whether changes are queued for the peer.
  bool is_started() const { return is_started_; }
  /// Begins a new copy.
  /// @param counts  all of them, as of `last_change`
  void start(std::vector<cluster::subscriber_count> counts, std::uint64_t last_change);
  /// Discards the queue.
  void stop();
  /// Does nothing while the feed is stopped: the next copy will contain the change.
  void add(const cluster::subscriber_count& count, std::uint64_t change) {
    if (is_started_)
      push({count, change});
  }
  /// The memory of the counts that have not been sent.
  std::size_t queued_bytes() const { return queued_bytes_; }

  /// The update that awaits its acknowledgement, or null.
  const cluster::subscriber_update* in_flight() const { return in_flight_ ? &*in_flight_ : nullptr; }
  /// Whether `next_update` would be more than a heartbeat.
  bool has_news() const { return is_first_ || !queue_.empty(); }
  const cluster::subscriber_update& next_update(const cluster::client_totals& totals);
  /// An update that the peer rejects, so that it discards its outdated copy and responds.
  cluster::subscriber_update make_probe() { return {.id = last_id_ += 2}; }
  /// The peer has accepted the update in flight.
  void on_accepted();
  /// The peer has all changes up to this one.
  std::uint64_t acknowledged_change() const { return acknowledged_change_; }

 private:
  struct queued_count {
    cluster::subscriber_count count;
    std::uint64_t change; ///< 0: part of the initial copy
  };

  void push(queued_count next);

  bool is_started_ = false;
  bool is_first_ = false;
  std::deque<queued_count> queue_;
  std::size_t queued_bytes_ = 0;
  std::uint64_t last_id_;
  std::optional<cluster::subscriber_update> in_flight_;
  std::uint64_t initial_change_ = 0; ///< the last one that the initial copy contains
  std::uint64_t sent_change_ = 0;
  std::uint64_t acknowledged_change_ = 0;
};

} // namespace troupe::resp
