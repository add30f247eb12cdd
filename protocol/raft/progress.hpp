#pragma once
// The leader's replication state for one follower (figure 2: nextIndex, matchIndex).
//
// Invariants: match never decreases; next > match; inflights is bounded and sorted by sequence number.

#include "protocol/raft/step.hpp"
#include "protocol/types.hpp"

#include <deque>
#include <optional>

namespace troupe::raft {

struct options;

/// The smoothed round-trip time estimator of RFC 6298.
class rtt_estimator {
 public:
  void add(duration sample);
  /// The retransmission timeout, after which a response counts as late.
  duration timeout(const options& opts) const;

 private:
  duration smoothed_{-1};
  duration variation_{0};
};

/// An append or snapshot chunk that awaits a response.
struct inflight {
  sequence_number sequence;
  instant sent_at;
  log_index previous_index;
  std::size_t bytes = 0;
  bool must_match = false; ///< previous_index was already acknowledged, so a rejection proves data loss
};

struct progress {
  replica_id id;
  log_index match; ///< the highest index known to be durable on the follower
  log_index next;  ///< the next index to send
  std::deque<inflight> inflights;
  std::size_t inflight_bytes = 0;

  /// Responses below this number are ignored: they predate the follower's removal and re-addition, possibly
  /// with an empty disk.
  sequence_number first_sequence;
  sequence_number last_sequence; ///< of the last message sent
  instant last_sent;
  /// The sequence number and send time of the latest message that got a response in this term.
  sequence_number acked_sequence;
  instant acked_sent_at;
  /// The highest commit index sent to the follower.
  log_index sent_commit;

  rtt_estimator rtt;
  std::uint32_t retries = 0; ///< since the last response

  /// The leader's last index at the time an append could not carry all entries.
  log_index catch_up_to;

  /// A snapshot that is being sent instead of entries.
  snapshot_ptr pending_snapshot;
  std::uint64_t snapshot_offset = 0;
  instant next_chunk_at = never; ///< rate limiting; `never` while a chunk is in flight

  /// When the oldest in-flight message times out; `never` if there is none.
  instant late_at(const options& opts) const;
  bool is_late(instant now, const options& opts) const { return now >= late_at(opts); }
  /// When the most recent message times out.
  instant response_deadline(const options& opts) const { return last_sent + rtt.timeout(opts); }
  /// True if no response is late, or if the latest retry has not timed out yet.
  bool expects_response(instant now, const options& opts) const {
    return !is_late(now, opts) || (retries > 0 && now < response_deadline(opts));
  }
  /// When to retry a late follower: exponential backoff, capped at the heartbeat interval.
  instant retry_at(const options& opts) const;
  /// Where to resume if the in-flight messages are lost. While the match index is unknown, the same entries
  /// are resent instead of the whole log.
  log_index first_unacked_index() const {
    const bool is_unknown = match == log_index{} && !inflights.empty();
    return (is_unknown ? inflights.front().previous_index : match) + 1;
  }
  bool is_catching_up() const { return match < catch_up_to; }
  bool window_is_full(const options& opts) const;

  /// Whether this message is in flight, and has inflight::must_match set.
  bool must_match(sequence_number sequence) const;

  void on_sent(inflight message, const options& opts);
  /// Records a response. Returns the matching message, or nullopt for a stale or unknown sequence number.
  std::optional<inflight> on_response(sequence_number sequence, instant now);
  void raise_match(log_index index);
  void clear_inflights();
};

} // namespace troupe::raft
