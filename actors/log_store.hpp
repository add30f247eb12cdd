#pragma once
#include "actors/disk/storage.hpp"
#include "actors/runtime/actor_base.hpp"

namespace troupe::actors {

/// The actor that makes Raft's writes durable, in order, and reports the last durable (index, term). The term
/// is needed because the entry at that index may since have been overwritten. Writes that arrive during a
/// sync share the next one (group commit). It also passes the parts of the router's snapshots to the storage.
class log_store : public actor_base<log_store_actor, consensus_handles> {
 public:
  log_store(caf::actor_config& config, handles_ptr<consensus_handles> actors, storage* backend,
            host host_callbacks);
  const char* name() const override { return "log_store"; }
  behavior_type make_behavior() override;

 private:
  void on_write(write& request);
  void stage_snapshot(raft::snapshot_part part);
  bool stop_on_error(const std::string& error);
  void begin_sync();
  void on_sync_done(const sync_result& result);

  storage* storage_;
  write_done applied_;                ///< the last write passed to the storage
  std::optional<write_done> syncing_; ///< the last write covered by the sync in progress
  instant sync_started_at_;
};

} // namespace troupe::actors
