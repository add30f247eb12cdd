#pragma once
// Limits a node's writes in flight by the time that they take. docs/design/node.md gives the reasons. It has
// no clock and no socket.

#include "protocol/node_messages.hpp"

#include <array>
#include <deque>
#include <map>

namespace troupe::actors {

/// A write is in flight from its numbering until its own node and a majority have executed it.
class write_window {
 public:
  static constexpr std::size_t max_writes = 4'096;
  static constexpr std::size_t max_bytes = 16 << 20;
  /// The limits until the first write after a pause has shown how long such writes take.
  static constexpr std::size_t probe_writes = 8;
  static constexpr std::size_t min_bytes = 512 << 10;
  /// How long the state machines may need for the writes in flight, and how much longer than for a lone write
  /// the links and disks may. Neither exceeds a quarter of the timeout, and `min_bytes` shrinks with the
  /// second.
  static constexpr duration max_backlog = std::chrono::milliseconds(700);
  static constexpr duration max_transfer_time = std::chrono::seconds(2);

  /// @param timeout  of the node's requests
  write_window(replica_id self, duration timeout);

  /// @param heard  the voters whose progress reaches this node.
  /// @param quorum  how many of them must have executed a write
  void set_voters(const std::vector<replica_id>& heard, std::size_t quorum, instant now);
  /// The write with the next number has been sent.
  void on_sent(std::size_t bytes, instant now);
  /// The writes in flight have been sent again, so their earlier wait says nothing about the links.
  void on_resent(instant now) { resent_at_ = now; }
  void on_executed(replica_id member, const writes_executed& progress, instant now);

  bool has_room(instant now) const;
  std::size_t size() const { return in_flight_.size(); }
  /// How long a further write would take.
  duration expected_time(std::size_t bytes) const;
  /// How often the cluster finishes a write, in the better of the last two round trips.
  duration pace() const { return std::min(trips_[0].pace, trips_[1].pace); }

 private:
  struct write {
    instant sent_at;
    std::size_t bytes;
    std::size_t bytes_in_flight, writes_in_flight; ///< when it was sent, including itself
  };

  struct round_trip {
    duration latency{0}, pace{0};
  };

  void update(instant now);
  void on_finished(const write& last, instant now);
  bool is_probing(instant now) const;
  std::size_t growth_limit() const;

  replica_id self_;
  duration backlog_, transfer_time_;
  std::size_t min_bytes_;
  std::vector<replica_id> voters_;
  std::size_t quorum_ = 1;
  std::map<replica_id, writes_executed> progress_;

  std::deque<write> in_flight_;
  std::size_t bytes_ = 0;
  std::uint64_t last_finished_ = 0;
  instant finished_at_, resent_at_;
  bool is_probing_ = true;
  /// The highest `writes_in_flight` of those that have finished in this period of `max_backlog`, and in the
  /// last.
  std::size_t peak_ = 0, last_peak_ = 0;
  instant period_began_at_;
  duration cost_{0};            ///< of a write, for this node or for the majority, whichever is slower
  duration min_latency_{0};     ///< since the last pause; the part of a write's time that is no queue
  double bytes_per_second_ = 0; ///< as the last finished write has experienced it
                                /// A round trip ends when a write finishes that was sent during it.
  round_trip trip_{.pace = duration::max()};
  instant trip_began_at_;
  std::array<round_trip, 2> trips_; ///< the last two
};

} // namespace troupe::actors
