#include "actors/log_store/log_store.hpp"

namespace troupe::actors {

log_store::log_store(caf::actor_config& config, actor_handles_ptr actors, storage* backend,
                     host host_callbacks)
    : actor_base(config, std::move(actors), std::move(host_callbacks)), storage_(backend) {}

log_store::behavior_type log_store::make_behavior() {
  return {
      [this](write& request) { on_write(request); },
      [this](const sync_done& done) { on_sync_done({done.error}); },
  };
}

void log_store::on_write(write& request) {
  applied_.number = request.number;
  if (request.update.snapshot && request.update.snapshot->last_index > applied_.index) {
    applied_.index = request.update.snapshot->last_index;
    applied_.term = request.update.snapshot->last_term;
  }
  if (!request.update.entries.empty()) {
    applied_.index = request.update.entries.back()->index;
    applied_.term = request.update.entries.back()->term;
  } else if (request.update.truncate_after && *request.update.truncate_after < applied_.index) {
    // The log now ends at an older entry whose term this actor does not know. Raft needs no report for it.
    applied_.index = {};
    applied_.term = {};
  }
  storage_->apply(std::move(request.update));
  if (!syncing_)
    begin_sync();
}

void log_store::begin_sync() {
  syncing_ = applied_;
  const auto result = storage_->sync([self = log_store_actor{this}](const sync_result& outcome) {
    caf::anon_send(self, sync_done{outcome.error});
  });
  if (result)
    on_sync_done(*result);
}

/// A storage error is fatal: after a failed sync, the contents of the disk are unknown.
void log_store::on_sync_done(const sync_result& result) {
  if (!result.error.empty()) {
    host_.fatal("storage failure: " + result.error);
    return quit();
  }
  const auto stored = *std::exchange(syncing_, std::nullopt);
  send(actors_->raft, stored);
  if (applied_.number > stored.number)
    begin_sync();
}

} // namespace troupe::actors
