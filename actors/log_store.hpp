#pragma once
#include "actors/disk/storage.hpp"
#include "actors/interfaces.hpp"
#include "actors/runtime/actor_base.hpp"
#include "actors/runtime/flap_damper.hpp"

namespace troupe::actors {

/// The actor that makes Raft's writes durable, in order, and reports the last durable (index, term). The term
/// is needed because the entry at that index may since have been overwritten. Writes that arrive during a
/// sync, or together, share one (group commit). It also passes the parts of the router's snapshots to the
/// storage. While the disk is full, it reports no entry as durable, and retries.
class log_store : public actor_base<log_store_actor, consensus_handles> {
 public:
  /// How long a write that did not fit on the disk waits for its next attempt.
  static constexpr std::chrono::milliseconds retry_interval{200};

  log_store(caf::actor_config& config, handles_ptr<consensus_handles> actors, storage* backend,
            host host_callbacks);
  const char* name() const override { return "log_store"; }
  behavior_type make_behavior() override;

 private:
  void on_write(write& request);
  void stage_snapshot(raft::snapshot_part part);
  bool stop_on_error(const std::string& error);
  void on_part_written(snapshot_written& completion);
  void request_sync();
  void begin_sync();
  void attempt_sync();
  void wait_for_space(const sync_result& result);
  void log_recovery(instant at);
  void on_sync_done(const sync_result& result);
  void report_space();

  storage* storage_;
  write_done applied_;                ///< the last write passed to the storage
  std::optional<write_done> syncing_; ///< the last write covered by the sync in progress
  std::uint64_t attempted_ = 0;       ///< the number of the last write before the latest attempt at that sync
  instant sync_started_at_;
  instant receiving_until_;                  ///< shortly after the last part of a snapshot from the leader
  bool awaits_flush_ = false;                ///< the next sync waits for the messages that are queued
  bool is_stalled_ = false;                  ///< `syncing_` did not fit on the disk
  std::optional<log_index> failed_snapshot_; ///< set if the last part that was written did not fit
  log_index applied_snapshot_;               ///< the last entry of the newest snapshot up to `applied_`
  log_index syncing_snapshot_;               ///< the same up to `syncing_`
  log_index durable_snapshot_;               ///< the same up to the last sync that has finished
  bool is_space_wanted_ = false;             ///< the router has sent a `disk_space_request`
  flap_damper full_disk_{std::chrono::minutes(1)};
};

} // namespace troupe::actors
