#pragma once
#include "actors/runtime/actor_base.hpp"

namespace troupe::actors {

/// The actor that makes Raft's writes durable, in order, and reports the last durable (index, term). The term
/// is needed because the entry at that index may since have been overwritten. Writes that arrive during a
/// sync share the next one (group commit).
class log_store : public actor_base<log_store_actor> {
 public:
  log_store(caf::actor_config& config, actor_handles_ptr actors, storage* backend, host host_callbacks);
  const char* name() const override { return "log_store"; }
  behavior_type make_behavior() override;

 private:
  void on_write(write& request);
  void begin_sync();
  void on_sync_done(const sync_result& result);

  storage* storage_;
  write_done applied_;                ///< the last write passed to the storage
  std::optional<write_done> syncing_; ///< the last write covered by the sync in progress
};

} // namespace troupe::actors
