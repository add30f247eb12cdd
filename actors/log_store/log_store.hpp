#pragma once
#include "actors/runtime/room.hpp"

namespace troupe::actors {

/// Makes raft's writes durable in their order, and reports (index, term). The term is needed because another
/// entry may have taken that index since. Writes that arrive during a sync go out together with the next one.
class log_store : public room<log_store_actor> {
 public:
  log_store(caf::actor_config& c, rooms_ptr r, storage* s, host h);
  const char* name() const override { return "log_store"; }
  behavior_type make_behavior() override;

 private:
  void take(write& w);
  void begin_sync();
  void end_sync(const sync_end& end);

  storage* storage_;
  write_done applied_;                ///< the last write that the storage has taken over
  std::optional<write_done> syncing_; ///< up to this one a sync is under way
};

} // namespace troupe::actors
