// The replicated state of a server node: the cluster metadata and the keyspace.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "actors/state/replicated_state.hpp"
#include "server/cluster/cluster_state.hpp"
#include "server/cluster/log_payload.hpp"
#include "server/store/replicated_store.hpp"
#include "server/store/result.hpp"

namespace troupe::router {

using store::applied_entry;

/// The place of a write in its entry.
struct batch_position {
  std::size_t offset = 0;
  bool is_last = true;
};

/// The store, with its applied index, snapshots and Raft configuration. Only the router changes it. Applying
/// an entry calls nothing outside it.
class state_machine {
 public:
  /// @param initial_members  sorted and not empty
  /// @param max_version  the highest cluster version that this node supports
  state_machine(const std::vector<replica_id>& initial_members, actors::snapshot_options snapshots = {},
                std::uint32_t max_version = store::latest_cluster_version);

  /// Applies one write of the next entry; see `replicated_store::apply`. `applied()` advances with the last
  /// write. Until then, the state may be read, but no snapshot may begin.
  applied_entry apply(const raft::entry& entry, const cluster::log_payload* payload,
                      const store::output_options& options, batch_position position = {});
  /// Call right after a write whose result has `is_checksum_requested`.
  void begin_checksum(const cluster::request_checksum& request);

  /// Begins a speculation, on which trials execute the entries that would follow `applied()`.
  store::replicated_store::speculation speculate() { return store::replicated_store::speculation(store_); }
  void set_script_host(store::script_host& host) { store_.set_script_host(host); }

  void set_gauges(const store::resource_gauges& gauges, std::size_t min_view_allowance) {
    store_.set_gauges(gauges);
    store_.set_min_view_allowance(min_view_allowance);
  }

  /// Executes a read against the applied state.
  /// @param now  current log time, used for TTLs; 0: the time of the last entry
  store::result read(cluster::database_index database, const cluster::operation& op, wall_time now,
                     const store::output_options& options) {
    return store_.read(database, op, now, options);
  }
  /// Whether the read would see data that expires at or before `now`. If so, it must wait until an entry with
  /// that timestamp is applied.
  bool needs_expiry(cluster::database_index database, const cluster::operation& op, wall_time now) const {
    return keyspace().needs_expiry(database, op, now);
  }

  const cluster::cluster_state& cluster() const { return store_.cluster(); }
  const store::keyspace& keyspace() const { return store_.keyspace(); }
  /// The committed Raft configuration.
  const raft::configuration& configuration() const { return configuration_; }
  /// Index and term of the last applied entry.
  log_index applied() const { return progress_.applied(); }
  term_number applied_term() const { return progress_.applied_term(); }
  std::uint32_t supported_version() const { return keyspace().supported_version(); }
  /// Whether this binary is too old for the cluster version.
  bool is_version_unsupported() const { return cluster().version() > supported_version(); }

  // ---- snapshots: see `actors::replicated_state`
  /// Discards the keys first, so that the old and the new state do not need memory together. Until
  /// `loading()` is null again, no entry may be applied and no read executed.
  void begin_load(const actors::install_snapshot& message);
  /// Like `begin_load`, with this node's own snapshot of the applied state. Returns false if it has none.
  bool begin_reload();
  /// Discards the keys, and those of a load in progress. The state then counts as loading, so that nothing
  /// reads it or takes a snapshot of it. Only `begin_load` may follow, and no `load_step`.
  void abandon_keys();
  /// Frees some old keys, or parses one chunk.
  std::optional<std::string> load_step();
  const actors::replicated_state::load_progress* loading() const { return progress_.loading(); }
  store::backup_view take_backup() { return store_.take_backup(applied(), applied_term()); }
  /// For the functions that write the parts.
  actors::replicated_state& snapshots() { return progress_; }
  const actors::replicated_state& snapshots() const { return progress_; }
  bool is_snapshotting() const { return progress_.is_snapshotting(); }
  bool is_hashing() const { return progress_.is_hashing(); }
  /// See `keyspace::reclaim_expired`.
  std::vector<store::event> reclaim_expired(const store::output_options& options) {
    return store_.reclaim_expired(options);
  }
  /// Frees some deleted data. Returns false if there was none.
  bool free_step() { return store_.free_step(); }
  std::unique_ptr<store::keyspace_view> open_view() { return store_.open_view(); }
  /// See `keyspace::limit_views`.
  void limit_views() { store_.limit_views(); }
  std::unique_ptr<store::slot_exporter> export_slot(cluster::hash_slot slot, std::size_t chunk_bytes) {
    return store_.export_slot(slot, chunk_bytes);
  }
  bool has_deleted_data() const { return !keyspace().state().shared.lazy_free.empty(); }
  /// The result of the last `request_checksum`. Its index is 0 if there is none.
  const state_checksum& last_checksum() const { return progress_.last_checksum(); }
  /// Equal for equal states, on every platform. Linear in the size of the state.
  std::uint64_t checksum() const { return store_.checksum(); }

 private:
  store::replicated_store store_;
  actors::replicated_state progress_;
  raft::configuration configuration_;
  std::size_t entry_allocated_bytes_ = 0; ///< by the writes so far of the current entry
  bool is_load_from_leader_ = false;
};

} // namespace troupe::router
