#pragma once

#include "testkit/cluster/checkers/commit_checker.hpp"
#include "testkit/cluster/checkers/election_checker.hpp"
#include "testkit/cluster/checkers/lease_checker.hpp"
#include "testkit/cluster/checkers/storage_checker.hpp"

namespace troupe::testkit {

/// Passes the events of a simulation to the checkers that apply to every program.
class raft_checks {
 public:
  struct lookups {
    /// Returns a member's durable state, or null if no machine has that id.
    std::function<const actors::memory_storage*(replica_id)> storage_of;
    lease_checker::router_lease_fn lease_expiry;
  };

  /// The log and state of a running replica.
  struct replica_state {
    const raft::core& core;
    std::optional<std::uint64_t> checksum; ///< nullopt if it may not have applied all committed entries
  };

  /// @param committed  the entries that are committed before the start
  raft_checks(const raft::configuration& members, const std::vector<raft::entry_ptr>& committed,
              const raft::options& options, lookups find, const violation_handler& report);

  /// @param has_recovered  false if its power has failed while it was recovering
  void on_start(const replica_view& replica, bool has_recovered);
  void on_step(const replica_view& replica, const raft::effects& effects);
  void on_send(const replica_view& replica, replica_id to, const peer_message& message);
  /// Checks Log Matching, and State Machine Safety for replicas at the same index (Raft paper, figure 3).
  void compare(const std::vector<replica_state>& replicas) const;
  /// Remembers what a member had stored. A leader may still count its acknowledgements.
  void on_storage_lost(replica_id member, actors::memory_storage lost) {
    lost_.emplace(member, std::move(lost));
  }
  bool has_lost_storage(replica_id member) const { return lost_.contains(member); }

  raft::invariant_checker invariants;
  lease_checker leases;

 private:
  bool has_stored(replica_id member, log_index index, term_number term) const;

  election_checker elections_;
  commit_checker commits_;
  storage_checker storage_;
  decltype(lookups::storage_of) storage_of_;
  violation_handler report_;
  std::multimap<replica_id, actors::memory_storage> lost_;
};

} // namespace troupe::testkit
