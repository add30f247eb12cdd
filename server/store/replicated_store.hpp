#pragma once
// Everything that a server replicates: the cluster metadata and the keyspace.

#include "protocol/raft/entry.hpp"
#include "server/cluster/backup_stream.hpp"
#include "server/cluster/cluster_state.hpp"
#include "server/store/keyspace.hpp"

namespace troupe::store {

struct applied_entry {
  bool is_skipped = false; ///< the write is not the next of a current session, and had no effect
  store::result result{};  ///< may hold events for any entry, because keys expire as log time advances
  replica_id transferee = no_replica; ///< set by `request_transfer`
  replica_id replaced = no_replica;   ///< the old id, if `replace_member` created a member
  bool is_checksum_requested = false; ///< set by `request_checksum`
};

/// A snapshot of the state as that of a new single-node cluster.
struct backup_view {
  cluster::backup_header header;
  std::unique_ptr<snapshot_writer> data;
};

class replicated_store final : public snapshottable {
 public:
  class speculation;

  /// @param initial_members  sorted and not empty
  /// @param max_version  the highest cluster version that this node supports
  explicit replicated_store(const std::vector<replica_id>& initial_members,
                            std::uint32_t max_version = latest_cluster_version);
  ~replicated_store() override;

  /// Applies one write of the next entry. Call it for each of `decode_writes(entry)` in turn, or once with
  /// null if there is none. Each has the effect that it would have in an entry of its own.
  /// @param offset  the number of writes that precede it in the entry
  applied_entry apply(const raft::entry& entry, const cluster::log_payload* payload,
                      const output_options& options, std::size_t offset = 0);
  /// See `keyspace::read`.
  result read(cluster::database_index database, const cluster::operation& op, wall_time now,
              const output_options& options) {
    return keyspace_.read(database, op, now, options);
  }
  /// See `keyspace::reclaim_expired`.
  std::vector<event> reclaim_expired(const output_options& options) {
    return keyspace_.reclaim_expired(options);
  }
  /// See `keyspace::set_script_host`.
  void set_script_host(script_host& host) { keyspace_.set_script_host(host); }

  /// See the same functions of `keyspace`.
  void set_gauges(const resource_gauges& gauges) { keyspace_.set_gauges(gauges); }
  void set_min_view_allowance(std::size_t bytes) { keyspace_.set_min_view_allowance(bytes); }

  const cluster::cluster_state& cluster() const { return cluster_; }
  const store::keyspace& keyspace() const { return keyspace_; }

  /// Like `take_snapshot`. The arguments identify the last applied entry.
  backup_view take_backup(log_index index, term_number term);
  std::unique_ptr<snapshot_writer> take_snapshot() override;
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const override;
  void load_snapshot(raft::snapshot_reader& parsed) override;
  /// A reader that keeps one key at a time. Its result cannot be loaded.
  static std::unique_ptr<raft::snapshot_reader> make_snapshot_verifier();
  /// See `keyspace::discard_keys` and `keyspace::free_step`.
  void discard_keys() { keyspace_.discard_keys(); }
  bool free_step() { return keyspace_.free_step(); }

  /// See `keyspace::open_view`.
  std::unique_ptr<keyspace_view> open_view() { return keyspace_.open_view(); }
  void limit_views() { keyspace_.limit_views(); }
  /// See `keyspace::export_slot`.
  std::unique_ptr<slot_exporter> export_slot(cluster::hash_slot slot, std::size_t chunk_bytes) {
    return keyspace_.export_slot(slot, chunk_bytes);
  }
  /// Like `troupe::checksum`, for callers with read-only access.
  std::uint64_t checksum() const;

 private:
  /// The keyspace's part of an administrative operation: time advances, and the pops of the sessions that
  /// have ended are returned.
  std::vector<event> return_orphaned_pops(const entry_stamp& entry, const output_options& options);

  cluster::cluster_state cluster_;
  store::keyspace keyspace_;
};

/// Ends a speculation, whose entries and undo log all stay in memory until then.
inline constexpr std::size_t max_speculation_bytes = 8 << 20;

/// Executes entries that are not in the log yet, and reverts them when it is destroyed. The store must not be
/// used otherwise meanwhile.
class replicated_store::speculation {
 public:
  explicit speculation(replicated_store& store)
      : store_(store), cluster_(store.cluster_), savepoint_(store.keyspace_.make_savepoint()) {}
  ~speculation() { store_.cluster_ = std::move(cluster_); }
  speculation(const speculation&) = delete;
  speculation& operator=(const speculation&) = delete;

  /// Executes a write as the next entry. Returns the data to append at exactly that position, in which
  /// scripts are replaced with their effects. A write that fails its trial is replaced with its error.
  /// Precondition: heap_growth() < max_speculation_bytes. A batch is cut short when it reaches that limit.
  raft::entry_data execute(const entry_stamp& entry, raft::entry_data write);

  /// About how much memory the writes so far hold, their undo log included.
  std::size_t heap_growth() const { return heap_growth_; }

 private:
  /// Replaces the operation with the one to log if the write is tried.
  void evaluate(const entry_stamp& entry, cluster::log_payload& write);

  replicated_store& store_;
  cluster::cluster_state cluster_;
  savepoint savepoint_;
  std::size_t heap_growth_ = 0;
};

} // namespace troupe::store
