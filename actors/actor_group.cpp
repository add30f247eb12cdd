#include "actors/actor_group.hpp"

#include "actors/log_store.hpp"

TROUPE_REGISTER_MESSAGE_TYPES(troupe_consensus)

namespace troupe::actors {

namespace {

/// The index of the last entry after the snapshot that matches, or 0.
log_index find_last(const raft::stored_state& stored, bool (*matches)(const raft::entry&)) {
  for (auto entry = stored.entries.rbegin(); entry != stored.entries.rend(); ++entry)
    if (matches(**entry))
      return (*entry)->index;
  log_index found;
  if (stored.has_evicted_entries())
    for (auto next = stored.snapshot_index() + 1; next < stored.entries.front()->index;)
      for (const auto& entry : stored.source->read_entries(next)) {
        found = matches(*entry) ? entry->index : found;
        next = entry->index + 1;
      }
  return found;
}

} // namespace

actor_group::actor_group(spawner where, std::shared_ptr<consensus_handles> handles, raft_setup raft,
                         storage& disk, host& services, bool (*is_checksum)(const raft::entry&),
                         const std::function<void(raft::stored_state&)>& on_loaded)
    : consensus_(std::move(handles)) {
  services.self = raft.self;
  // Both of these may throw, so they come before any other actor is spawned.
  raft.recovered = disk.load();
  if (on_loaded)
    on_loaded(raft.recovered);
  const auto& stored = raft.recovered;
  startup_ = {stored.snapshot ? stored.snapshot->data->size() : 0, stored.snapshot_index(),
              std::max(stored.commit, stored.snapshot_index()),
              is_checksum ? find_last(stored, is_checksum) : log_index{}};
  consensus_->raft = spawn<raft_runner>(where, actor_kind::raft, consensus_, std::move(raft), services);
  consensus_->log_store = spawn<log_store>(where, actor_kind::log_store, consensus_, &disk, services);
}

/// CAF's links would not do, because they ignore a normal exit. The actors keep their host after they have
/// exited, so a strong reference to them would be a cycle.
host& actor_group::stop_all_on_fatal(host& services, const std::weak_ptr<consensus_handles>& handles) {
  services.fatal = [handles, report = std::move(services.fatal),
                    has_failed = std::make_shared<std::atomic<bool>>()](const std::string& reason) {
    if (has_failed->exchange(true))
      return;
    if (const auto all = handles.lock())
      for (const auto& actor : {untyped(all->peer_network), untyped(all->raft_listener), untyped(all->raft),
                                untyped(all->log_store)})
        caf::anon_send_exit(actor, caf::exit_reason::user_shutdown);
    report(reason);
  };
  return services;
}

void actor_group::start() { tell(consensus_->raft, actors::start{}); }

void actor_group::transfer_leadership(replica_id to) {
  tell(consensus_->raft, raft::transfer_leadership{to});
}

void actor_group::stop() {
  consensus_->is_exit_fatal = false;
  consensus_->is_stopping = true;
  for (const auto& running : actors())
    caf::anon_send_exit(running, caf::exit_reason::user_shutdown);
}

std::vector<caf::actor> actor_group::actors() const {
  std::vector<caf::actor> spawned;
  std::copy_if(actors_.begin(), actors_.end(), std::back_inserter(spawned),
               [](const caf::actor& handle) { return static_cast<bool>(handle); });
  return spawned;
}

} // namespace troupe::actors
