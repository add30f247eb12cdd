#pragma once
// Both sides of ReadIndex (Raft thesis 6.4): a node asks the leader for its commit index, and the leader
// responds once its lease or a majority has confirmed that it still leads.

#include "server/replication/read_lease.hpp"
#include "server/replication/read_queue.hpp"
#include "server/replication/timekeeper.hpp"

namespace troupe::replication {

class read_index {
 public:
  read_index(const context& node, const proposer& leader, timekeeper& time);

  /// The reads of this node. The caller adds and serves them.
  read_queue& queue() { return queue_; }
  const read_queue& queue() const { return queue_; }
  read_lease& lease() { return lease_; }

  // ---- at the reader's node

  /// Sends one request for all reads that have none, unless a request is pending. Returns whether this node's
  /// lease has confirmed them at once.
  bool request_for_waiting_reads();
  void retransmit_if_due();
  void on_response(const cluster::read_index_response& response);
  void on_leader_changed();

  // ---- at the leader

  /// Does nothing unless this node is the leader. The sender asks again when it learns of the new one.
  void on_request(replica_id from, const cluster::read_index_request& request);
  void on_ready(const raft::read_ready& ready);
  void on_rejected(std::uint64_t id);
  /// Passes the requests that have arrived to Raft, as one batch, and renews the lease if that is due.
  void ask_raft();

 private:
  struct received_request {
    replica_id from;
    std::uint64_t id; ///< chosen by the sender
  };

  void send_request(std::uint64_t id);
  void respond(replica_id to, std::uint64_t id);

  const context& context_;
  const proposer& leader_;
  timekeeper& time_;
  read_queue queue_;
  instant sent_at_; ///< of the pending request
  read_lease lease_;
  actors::read_requests unasked_;                      ///< they wait until this leader is ready
  std::map<std::uint64_t, received_request> requests_; ///< by the id that they have in Raft
  std::uint64_t last_raft_id_ = 0;
};

} // namespace troupe::replication
