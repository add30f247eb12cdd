#pragma once

// Monitors the disk space of this node and of the cluster. See docs/decisions/0037-default-limits.md.

#include "server/cluster/disk_level.hpp"
#include "server/router/monitoring/cluster_monitor.hpp"

#include <map>

namespace troupe::router {

class disk_monitor {
 public:
  disk_monitor(const context& node, const cluster_monitor& members) : context_(node), members_(members) {}

  /// Returns whether the peers should learn of it before the next periodic report.
  bool on_local_space(const actors::disk_space& space);
  void on_peer_space(replica_id peer, std::uint64_t available);
  /// @param bytes  the size of the entries, which every node has stored by now or soon will
  void on_applied(std::size_t bytes);
  /// All nodes hold the same data, so this node's estimate serves for all. A FLUSHALL then counts at once.
  void set_next_snapshot_bytes(std::uint64_t bytes) { next_snapshot_bytes_ = bytes; }

  /// Measures the disk again, and hands over leadership if it is full. Call once per second.
  void check();

  /// 0 until the log store has reported a disk.
  std::uint64_t segment_bytes() const { return segment_bytes_; }
  std::uint64_t local_available() const;
  /// The space below which a node is `low`.
  std::uint64_t reserve() const { return next_snapshot_bytes_ + 3 * segment_bytes_; }

  cluster::disk_level level_of(replica_id node) const;
  /// The best level that a majority of the voters has. Unreachable voters cannot be part of that majority.
  cluster::disk_level cluster_level() const { return majority_level(std::nullopt); }
  /// For the leader: that level after the entries since each report, and `unapplied_bytes` more. Reports
  /// alone are too slow, because clients can write a segment in a few milliseconds.
  cluster::disk_level projected_level(std::uint64_t unapplied_bytes) const {
    return majority_level(unapplied_bytes);
  }
  /// For the leader: replaces each write of the entry with its error, if it does not tolerate that level.
  void refuse_without_space(cluster::payload_header& header, raft::entry_data& entry,
                            std::uint64_t unapplied_bytes) const;

 private:
  struct measurement {
    std::uint64_t available;
    std::uint64_t applied_bytes; ///< when it arrived
  };

  /// A reachable voter with enough space, if this node's disk is full. Otherwise `no_replica`.
  replica_id successor() const;
  cluster::disk_level level_at(std::uint64_t available) const;
  cluster::disk_level majority_level(std::optional<std::uint64_t> unapplied_bytes) const;

  const context& context_;
  const cluster_monitor& members_;
  std::map<replica_id, measurement> measurements_;
  std::uint64_t segment_bytes_ = 0;
  std::uint64_t next_snapshot_bytes_ = 0;
  std::uint64_t applied_bytes_ = 0; ///< since this node started
  std::uint64_t requested_at_bytes_ = 0;
  std::uint64_t published_available_ = UINT64_MAX;
};

} // namespace troupe::router
