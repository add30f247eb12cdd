#pragma once
// Brings the state machine up to date with what Raft has committed: entries and snapshots.

#include "server/actors/router/client_service.hpp"
#include "server/actors/router/shards/shard_monitor.hpp"

#include <deque>

namespace troupe::actors {

/// Entries wait here while a snapshot loads, the front end has no room for their events, or the snapshot in
/// progress has fallen behind. Raft gets its credit back when none is left (decision 8).
class log_applier {
 public:
  log_applier(const router_context& context, server_state_machine& state, client_service& clients,
              shard_monitor& shards)
      : context_(context), state_(state), clients_(clients), shards_(shards) {}

  void on_committed(committed& commit);
  /// Applies as many waiting entries as possible. Returns their size in bytes, or nullopt if there were none.
  std::optional<std::size_t> apply_backlog();

  void begin_load(const install_snapshot& message);
  /// Returns true when the snapshot has replaced the state. Precondition: one is being loaded.
  bool load_step();

  /// The last index that Raft has sent.
  log_index commit() const;
  /// Whether the state is that at `commit()`.
  bool is_up_to_date() const { return backlog_.empty() && !state_.loading(); }
  /// Per batch of committed entries.
  const histogram& latency() const { return latency_; }

  output_queue<commit_credit, transfer_leadership, stop_node> output;

 private:
  bool can_apply() const;
  void apply(const raft::entry& entry);
  /// @param payload  null if the entry has no write
  void apply_write(const raft::entry& entry, const cluster::log_payload* payload, batch_position position);
  /// See `server_hooks::on_applying`.
  void set_applying(const raft::entry* entry, std::size_t offset = 0) const;
  void act_as_leader(const applied_entry& applied);
  void stop_on_unsupported_version();
  void stop(std::string reason);

  const router_context& context_;
  server_state_machine& state_;
  client_service& clients_;
  shard_monitor& shards_;
  std::deque<raft::entry_ptr> backlog_;
  unsigned owed_credits_ = 0;
  histogram latency_;
  bool is_stopped_ = false;
};

} // namespace troupe::actors
