#pragma once

#include "server/replication/membership.hpp"
#include "server/replication/read_index.hpp"

namespace troupe::replication {

/// The router's replication half. It gets writes into the log exactly once, and tells when a read may be
/// served. It treats both as opaque: the other half, `router::core`, executes them, and calls these functions
/// as its inputs arrive.
class core {
 public:
  core(context& node, write_screen screen)
      : leader(node, std::move(screen)), time(node, leader), writes(node, leader), reads(node, leader, time),
        members(node, leader, writes), context_(node) {}

  /// Returns whether the leader or the term has changed.
  bool on_role_changed(const raft::soft_state& state);
  void on_forward_request(replica_id from, cluster::forward_request request);
  void on_outcome(const raft::proposal_outcome& outcome) { send(leader.on_outcome(outcome)); }
  /// Makes a new leader ready, once it has applied the earlier terms and knows the time. Call when one of the
  /// two may have changed. Returns whether it has become ready.
  bool try_to_lead();

  /// Sends the writes and reads that the step has queued, each kind as one batch. Returns whether some of the
  /// reads can be served already.
  bool send_batches();

  proposer leader;
  timekeeper time;
  write_forwarder writes;
  read_index reads;
  membership members;

 private:
  void send(std::optional<proposer::rejection> rejected);

  context& context_;
};

} // namespace troupe::replication
