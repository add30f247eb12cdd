#pragma once
// What this node reports to its peers, and what they report to it. The conditions that follow from the
// reports decide which writes are admitted, and who paces them (server/docs/reference/conditions.md).

#include "server/cluster/link_monitor.hpp"
#include "server/cluster/progress_watch.hpp"
#include "server/router/context.hpp"
#include "server/router/memory_decision.hpp"

#include <array>
#include <map>

namespace troupe::router {

class member_table {
 public:
  struct peer_status {
    std::string address;
    cluster::status_report report;
    instant reachable_until;
    /// The peer's applied index minus this node's when the report arrived. A later comparison would count the
    /// report's age as lag.
    std::int64_t entries_ahead;
    instant heard_at;
    bool is_lagging; ///< when the report arrived
  };

  explicit member_table(const context& node);

  /// Reports to all peers, and looks for stalls and broken links. Call once per second.
  void check();
  /// Why this node must stop, if a majority agrees on another checksum than its own.
  std::optional<std::string> find_checksum_mismatch() const;
  /// Tells the reachable peers of a change that cannot wait for the periodic report.
  void report_now();

  /// This node's condition, as of the last `check` or change of its report.
  cluster::member_condition condition() const { return condition_; }
  cluster::member_condition condition_of(replica_id id) const;

  /// Returns whether the peer's condition has changed, or it has begun or ceased to drain or to lack memory.
  /// @param address  the sender's peer address
  bool on_report(replica_id from, const std::string& address, const cluster::status_report& report);
  void on_checksum(replica_id from, const state_checksum& checksum) { checksums_[from] = checksum; }
  /// The highest index for which a peer has reported a checksum; 0 if there is none.
  log_index last_peer_checksum() const;
  bool is_reachable(replica_id id) const;
  /// The peers that are reachable.
  std::vector<replica_id> heard_peers() const;
  /// The peer address from which a peer reports; empty if it is unreachable.
  std::string observed_address(replica_id id) const;
  /// The memory from which the default limits follow: that of the smallest member which limits the data.
  /// Returns nullopt if no such member's memory is known.
  /// @param assumed  for a member that has sent no report; 0: unknown
  std::optional<std::uint64_t> smallest_memory(std::uint64_t assumed) const;
  /// Whether the peer's last report says that it is draining or shutting down.
  bool is_draining(replica_id id) const;
  /// Whether the member may be running. False only if the leader does not hear it either, because this node
  /// may have just started.
  bool may_be_running(replica_id id) const;
  bool is_peer_snapshotting() const;
  /// The largest `used_memory` of a reachable peer.
  std::uint64_t peer_data_bytes() const;
  /// Records a size of the data, in bytes, that this node has held or has tried to load.
  void raise_peak(std::uint64_t bytes) {
    local_report_.peak_memory.value = std::max(local_report_.peak_memory.value, bytes);
  }
  void on_leader_changed();
  /// The error for a write that adds data, if the exhausted memory of a member stops all growth.
  std::optional<std::string> exhausted_memory_error() const;
  /// The error that names this node as out of memory, if it is a member.
  std::optional<std::string> memory_error_of(replica_id id) const;
  struct member_capacity {
    replica_id member;
    std::uint64_t bytes;
  };
  /// The least `store::memory_budget::data_capacity` of this node and the reachable members that limit the
  /// data.
  member_capacity smallest_capacity() const;
  /// Brings the flags behind this node's condition up to date, and reports a change to the peers at once.
  /// Returns whether there was one.
  bool update_report(bool is_loading, bool is_memory_exhausted, memory_pause pause);
  /// See `status_report::is_too_slow`.
  void set_too_slow(bool is_too_slow);
  void set_snapshotting(bool is_active);
  /// See `status_report::slow_term`.
  void set_slow_term(term_number term);
  void set_heard_shards(std::vector<std::string> names) {
    local_report_.heard_shards.value = std::move(names);
  }
  /// Marks the peer as unreachable, but keeps its last report.
  void mark_unreachable(replica_id id);
  /// Keeps a reachable peer so, while its reports wait behind a large message.
  void keep_reachable(replica_id id);
  void update(const actors::storage_stats& stats);
  void update(const actors::disk_space& space);
  void update(const client_stats& stats);

  const std::map<replica_id, peer_status>& peers() const { return peers_; }
  bool is_reachable(const peer_status& peer) const { return context_.now() < peer.reachable_until; }
  /// The last report of a member; null if it has sent none.
  const cluster::status_report* report_of(replica_id id) const;
  const cluster::status_report& own_report() const { return local_report_; }
  /// `own_report`, with the current term, applied index and heard peers.
  cluster::status_report current_report() const;
  /// Whether the peer's last checksum equals this node's; nullopt if they cannot be compared.
  std::optional<bool> checksum_matches(replica_id peer) const;
  cluster::reception_map reception() const;
  auto broken_links() const { return links_.broken_links(); }
  /// See the fields of `resp::cluster_status` with these names.
  bool is_commit_stalled() const { return commit_stall_.is_stalled(); }
  log_index recent_index() const { return recent_indexes_.front(); }
  /// The current leader, or else the previous one.
  replica_id last_leader() const { return last_leader_; }

 private:
  bool is_stalled(replica_id id) const;
  void update_condition();
  bool has_spare_majority() const;
  std::uint64_t data_bytes() const { return context_.state.keyspace().used_bytes(); }
  void introduce_to(replica_id peer);
  void detect_stalls();
  void refuse_outdated_peers();

  const context& context_;
  std::map<replica_id, peer_status> peers_;
  std::map<replica_id, state_checksum> checksums_;       ///< the latest from each peer
  std::map<replica_id, cluster::progress_watch> stalls_; ///< of this node and the reachable ones
  cluster::progress_watch commit_stall_; ///< compares what the leader has applied with what it has stored
  cluster::link_monitor links_;
  cluster::status_report local_report_;
  cluster::member_condition condition_ = cluster::member_condition::catching_up;
  std::array<log_index, 4> recent_indexes_{}; ///< the highest applied one at the last checks, oldest first
  instant slow_term_ends_at_;
  replica_id last_leader_ = no_replica;
};

} // namespace troupe::router
