#pragma once
// The leader's replication state for one follower (figure 2: nextIndex, matchIndex).
//
// Invariants: match never decreases; next > match; inflights is bounded and sorted by sequence number;
// there is a snapshot in transit exactly in the state `snapshot`.

#include "protocol/raft/step.hpp"
#include "protocol/raft/transfer_window.hpp"
#include "protocol/types.hpp"

#include <algorithm>
#include <deque>
#include <optional>

namespace troupe::raft {

class log;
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
  bool must_match = false;      ///< previous_index was already acknowledged, so a rejection proves data loss
  std::uint64_t end_offset = 0; ///< of a snapshot chunk; a response that asks for less proves a gap
};

/// The states of etcd's tracker. Unlike etcd, the leader also pipelines appends while it probes, so that the
/// first writes of a term do not wait for a round trip.
enum class progress_state {
  probe,     ///< `next` is a guess: the follower is new to this leader, or has rejected an append
  replicate, ///< the follower accepts appends
  snapshot   ///< the follower needs compacted entries, and gets a snapshot instead of appends
};

struct outgoing_snapshot {
  snapshot_ptr snapshot;
  std::uint64_t acked = 0; ///< the bytes that the follower has stored
  std::uint64_t sent = 0;  ///< the offset of the next chunk; at least `acked`
};

struct progress {
  replica_id id;
  progress_state state = progress_state::probe;
  log_index match; ///< the highest index known to be durable on the follower
  log_index next;  ///< the next index to send
  std::deque<inflight> inflights;
  std::size_t inflight_bytes = 0;

  /// Responses below this number are ignored: they predate the follower's removal and re-addition, possibly
  /// with an empty disk.
  sequence_number first_sequence;
  sequence_number last_sequence; ///< of the last message sent
  instant last_sent;
  /// The sequence number and send time of the latest append or snapshot chunk that got a response in this
  /// term. Such a response shows that the follower's disk works, and that it has renewed leader stickiness.
  sequence_number acked_sequence;
  instant acked_sent_at;
  /// The latest message of any kind that got a response in this term. It only confirms earlier reads.
  sequence_number confirmed_sequence;
  instant
      matched_at; ///< when a response last raised `match`, even one to a message that has left `inflights`
  instant reported_at; ///< of the latest `link_progress` that counted
  /// The highest commit index sent to the follower.
  log_index sent_commit;

  rtt_estimator rtt;
  std::uint32_t retries = 0; ///< since the last response

  /// The leader's last index at the time an append could not carry all entries.
  log_index catch_up_to;
  /// The storage could not read entry `next` for the last append. The next heartbeat tries again.
  bool is_next_unreadable = false;

  outgoing_snapshot in_transit; ///< empty unless the state is `snapshot`
  transfer_window window;       ///< for the snapshot, and for the entries up to `catch_up_to`

  // ---- transitions

  /// The follower has rejected an append, and `guess` is the next entry that could match. A snapshot in
  /// transit continues.
  void become_probe(log_index guess);
  /// The follower has the entries up to `index`. If that is news, it ends a probe.
  void raise_match(log_index index);
  /// Starts to send this snapshot from its beginning.
  void become_snapshot(const snapshot_ptr& latest);
  /// The follower lacks the snapshot's data from this offset on, although it was sent.
  void rewind_snapshot(std::uint64_t offset);
  /// The follower has installed the snapshot, and gets appends again. Precondition: state == snapshot.
  void finish_snapshot();

  // ---- timeouts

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
  /// When a follower that must get its messages is sent them again, unless it responds first.
  instant resend_at(instant now, const options& opts) const {
    return is_late(now, opts) ? retry_at(opts) : late_at(opts);
  }
  /// When the follower was last known to receive from this leader. Leases must use `acked_sent_at` instead.
  instant last_contact() const { return std::max(acked_sent_at, reported_at); }
  /// Whether there was no contact for two response timeouts, so that the follower is down or no longer
  /// follows this leader.
  bool is_unreachable(instant now, duration response_timeout) const {
    return now >= last_contact() + 2 * response_timeout;
  }

  // ---- flow control

  /// Where to resume if the in-flight messages are lost. A probe is repeated, because the match index may be
  /// far behind the follower's log.
  log_index first_unacked_index() const;
  bool is_catching_up() const { return match < catch_up_to; }
  bool window_is_full(const options& opts) const;
  /// Whether further entries must wait for a response.
  bool is_paused(const log& entries, const options& opts) const;
  /// When `window` allows the next chunk of the snapshot, or the next append of a catch-up, even if the
  /// follower is late or paused. `never` if nothing is left to send, or if a response must come first.
  instant next_transfer_at(const options& opts) const;

  /// Whether this message is in flight, and has inflight::must_match set.
  bool must_match(sequence_number sequence) const;

  void on_sent(inflight message, const options& opts);
  /// Records a response. Returns the matching message, or nullopt for a stale or unknown sequence number.
  std::optional<inflight> on_response(sequence_number sequence, instant now);

 private:
  /// Forgets the messages in flight, and restarts the transfer window.
  void clear_inflights();
};

} // namespace troupe::raft
