#pragma once
// Holds the writes of a node's clients from their arrival until the node has applied them.

#include "protocol/invariant.hpp"
#include "server/cluster/disk_level.hpp"
#include "server/replication/requester.hpp"

#include <cstddef>
#include <cstdint>
#include <list>
#include <string>
#include <unordered_map>
#include <vector>

namespace troupe::replication {

/// The queue of this node's unapplied writes. A write gets its sequence number when it is first forwarded,
/// and may commit at any time after that. It is retransmitted until applied, even after its client has timed
/// out, because a gap would block the session.
class outbox {
 public:
  struct write {
    pending_request request;        ///< its operation moves into an entry when it is forwarded
    raft::entry_data proposal = {}; ///< that entry; of a batch, only the last write holds it
    std::size_t bytes = 0;
    instant arrived_at;
    std::uint64_t sequence = 0; ///< 0: waiting for a leader or for window space
    bool timed_out = false;
    bool is_lone = false; ///< it is not large, and has found the outbox empty
    cluster::write_class kind{};
    unsigned lost_leaders = 0;               ///< leaders that it was sent to, and that are gone
    std::vector<pending_request> reads = {}; ///< the same client's reads, pipelined after this write

    /// Whether it is too large to share an entry, and may occupy a slow link for long.
    bool is_large() const { return bytes > cluster::max_batch_bytes; }
  };
  /// Limits on writes that are forwarded but not yet applied.
  struct window {
    std::size_t writes;
    std::size_t bytes;
  };

  /// A write that has outlived this many leaders may be the reason for their loss.
  static constexpr unsigned max_lost_leaders = 2;

  explicit outbox(std::string session) : session_(std::move(session)) {}

  void add(pending_request&& request, instant now, cluster::write_class kind = {});
  /// The latest pending write of the same client, or null.
  write* last_write_of(const requester& from);

  /// Assigns sequence numbers to the waiting writes that fit in the window, and returns their entries.
  /// Consecutive cheap writes share one.
  std::vector<raft::entry_data> next_entries(const window& limits);
  /// The entries of all forwarded writes in sequence order, for retransmission.
  std::vector<raft::entry_data> in_flight() const;

  /// Call when the leader that has all forwarded writes is gone. Its trial of a write might have crashed it.
  /// Such a write that has outlived two leaders, or whose client has timed out, is therefore replaced with an
  /// error under the same sequence number. Whichever commits first decides the reply. Returns the number of
  /// writes replaced.
  std::size_t on_leader_lost();

  /// The blocking commands that have an attempt here, which has not timed out.
  std::vector<cluster::request_key> blocking_attempts() const;
  /// Turns the command's attempt, if it has one here, into a probe, which takes no data. One that has been
  /// forwarded keeps its sequence number, and whichever of the two commits first decides the reply.
  void withdraw_attempt(cluster::request_key key);

  bool is_empty() const { return in_flight_.empty() && waiting_.empty(); }
  bool has_waiting() const { return !waiting_.empty(); }
  bool has_in_flight() const { return !in_flight_.empty(); }
  /// Whether the forwarded writes together are as much as a large one.
  bool has_bulk_in_flight() const { return in_flight_bytes_ > cluster::max_batch_bytes; }
  /// Whether a write whose client has timed out may still be applied.
  bool has_timed_out_write() const { return has_in_flight() && front().timed_out; }
  /// In sequence order.
  const std::list<write>& forwarded() const { return in_flight_; }
  /// The oldest forwarded write.
  const write& front() const {
    require(has_in_flight(), "no write is in flight");
    return in_flight_.front();
  }
  write pop_front() {
    require(has_in_flight(), "no write is in flight");
    return take(in_flight_, in_flight_.begin());
  }

  /// Times out the writes that arrived before `before`, and returns them so that the caller can reply. Those
  /// with a sequence number stay in flight, and their outcome is unknown. Attempts of blocking commands are
  /// withdrawn. A large write of a client is replaced with an error, so that it is not sent again.
  std::vector<write> take_timed_out(instant before);
  /// Removes and returns the clients' writes to the keyspace that have not been forwarded.
  std::vector<write> take_waiting_data_writes();
  /// Restarts sequence numbers at 1.
  void begin_session() { last_sequence_ = 0; }

 private:
  using list = std::list<write>;

  bool can_forward(const window& limits) const;
  /// Forwards the next waiting write, and those that can share its entry.
  raft::entry_data next_entry(const window& limits);
  cluster::write_id id_of(const write& pending) const;
  write take(list& from, list::iterator it);
  /// Precondition: the write has an entry of its own.
  void replace_with_error(write& pending) const;
  void turn_into_probe(list::iterator attempt);
  void unindex(list::iterator it);

  std::string session_;
  list in_flight_; ///< in sequence order
  list waiting_;
  std::size_t in_flight_bytes_ = 0;
  std::uint64_t last_sequence_ = 0;
  std::unordered_map<std::uint64_t, list::iterator> last_by_client_;
};

} // namespace troupe::replication
