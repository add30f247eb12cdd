// Brings the state machine up to date with what Raft has committed: entries and snapshots.

#include "server/router/core.hpp"
#include "server/store/execution/oom.hpp"

#include <fmt/format.h>

namespace troupe::router {

// ---- entries

void core::handle(actors::committed& commit) {
  require(!commit.entries.empty() && commit.entries.front()->index == context_.commit + 1,
          "the committed entries must continue at index {}", context_.commit.value + 1);
  has_had_requests_ = true;
  context_.commit = commit.entries.back()->index;
  replication_.time.observe(commit.entries.back()->time);
  backlog_.insert(backlog_.end(), std::make_move_iterator(commit.entries.begin()),
                  std::make_move_iterator(commit.entries.end()));
  owed_credits_ += commit.returns_credit ? 1 : 0;
  apply_committed();
}

bool core::has_entries_to_apply() const {
  return !backlog_.empty() && !effects_.fatal_error && !state_.loading() && responses_.has_room() &&
         !is_applying_paused();
}

/// Whether entries must wait for background work. A node that catches up first frees its deleted data,
/// because a replay lacks the idle time in which the original run did that.
bool core::is_applying_paused() const {
  return guard_.is_paused() || snapshots_.pauses_applying() ||
         (context_.is_catching_up && state_.has_deleted_data());
}

/// Applies entries for a short while, and then serves the requests that have waited for them. The others
/// follow in later steps, so that a long replay does not keep the node from answering. That time adds up over
/// the commits in the mailbox, because the sockets get their turn only before a timer.
void core::apply_committed() {
  const auto started_at = context_.now();
  const auto deadline = started_at + (busy_meter::max_time - context_.busy.time);
  const auto applied_before = state_.applied();
  std::size_t bytes = 0;
  for (; can_apply(); backlog_.pop_front()) {
    if (guard_.awaits_report()) {
      apply_rest_until_ = context_.now() + std::chrono::milliseconds(10);
      break;
    }
    if (!guard_.admit(*backlog_.front())) {
      on_pause_changed();
      break;
    }
    if (context_.now() >= deadline) // only now, so that the peers learn of a reload with its cause
      break;
    if (const auto& apply_time = context_.setup.hooks.apply_time)
      if (apply_rest_until_ = context_.now() + apply_time(*backlog_.front()); !can_apply())
        break;
    apply_entry(*backlog_.front());
    context_.update_time();
    bytes += raft::encoded_bytes(backlog_.front()->payload);
  }
  if (effects_.fatal_error)
    return;
  if (context_.is_up_to_date())
    effects_.commit_credits += std::exchange(owed_credits_, 0);
  else // a follower may acknowledge a write that a read would not see here
    replication_.reads.lease().revoke();
  auto time = context_.now() - started_at;
  if (state_.applied() != applied_before) {
    apply_latency_.add(time);
    snapshots_.add_replay_time(time);
    loading_.add_work(time);
    clients_.on_batch_applied();
    replication_.leader.on_applied();
    disk_.on_applied(bytes, state_.applied() - applied_before);
    snapshots_.update_estimate();
    on_state_changed();
    snapshots_.write_overdue_parts(time);
    time = context_.update_time() - started_at;
  }
  clients_.serve_waiting();
  context_.busy.time += time;
}

/// A leader's trials and slot moves use its keys, so they end before a reload frees those. `try_to_lead`
/// resumes them, unless another node has taken over by then.
void core::on_pause_changed() {
  if (replication_.leader.is_ready()) {
    replication_.leader.suspend();
    shards_.set_leading(false);
  }
  check_memory();
}

void core::apply_entry(const raft::entry& entry) {
  const auto writes = cluster::decode_writes(entry);
  if (!writes.empty() && !state_.cluster().can_replay(writes.front()))
    return fail_on_outdated_version();
  clients_.before_entry(entry);
  if (writes.empty())
    return apply_write(entry, nullptr, {});
  state_.keyspace().prefetch(writes);
  for (std::size_t offset = 0; offset < writes.size(); ++offset)
    apply_write(entry, &writes[offset], {offset, offset + 1 == writes.size()});
}

void core::apply_write(const raft::entry& entry, const cluster::log_payload* payload,
                       batch_position position) {
  const auto* const own_id =
      payload && payload->id.session == context_.setup.session ? &payload->id : nullptr;
  auto options = clients_.before_apply(own_id, entry.time);
  const bool is_watched = payload && clients_.elements().is_watching();
  if (is_watched)
    options.needs_reply |= clients_.elements().before_write(*payload, entry.index);
  // Tell the host which entry to name in a crash report. That excludes the reads around the entry, because a
  // restart does not repeat them.
  const auto& on_applying = context_.setup.hooks.on_applying;
  if (on_applying)
    on_applying(&entry, position.offset, context_.is_catching_up);
  auto applied = state_.apply(entry, payload, options, position);
  if (on_applying)
    on_applying(nullptr, 0, false);
  if (applied.is_checksum_requested && !is_checksum_obsolete(entry.index))
    state_.begin_checksum(std::get<cluster::request_checksum>(payload->operation));
  if (payload && !applied.is_skipped)
    clients_.relay().on_applied(payload->operation, applied.result.events);
  shards_.on_applied();
  if (is_watched)
    clients_.elements().after_write(*payload, entry.index, applied);
  clients_.after_apply(own_id, applied);
  // Only a member stops on an unsupported cluster version. A removed node may still be needed to commit its
  // own removal, which does not require newer commands.
  if (state_.is_version_unsupported() && state_.cluster().find(context_.self()) != nullptr)
    fail_on_unsupported_version();
  if (context_.is_leader() && entry.term == context_.soft_state.term)
    act_as_leader(applied);
}

/// Whether to skip the checksum at `index`, because a later one is known. A node that catches up pauses for
/// each checksum that it computes, and only the last one is compared.
bool core::is_checksum_obsolete(log_index index) const {
  return context_.is_catching_up &&
         index < std::max(context_.setup.startup.last_checksum, members_.last_peer_checksum());
}

void core::act_as_leader(const applied_entry& applied) {
  if (applied.transferee != no_replica && applied.transferee != context_.self())
    effects_.transfer = {applied.transferee};
  if (const auto* const member =
          applied.replaced == no_replica ? nullptr : state_.cluster().find_replacement(applied.replaced))
    context_.host.log(actors::log_level::warning,
                      fmt::format("node {} (id {}) has lost data; its new id is {}", member->name,
                                  to_string(applied.replaced), to_string(member->id)));
}

void core::fail_on_unsupported_version() {
  context_.fail(
      fmt::format("this binary supports version {}, but the cluster uses version {}: upgrade troupe-server",
                  state_.supported_version(), state_.cluster().version()));
}

/// A directory is checked before the node starts, so such data has come from the leader.
void core::fail_on_outdated_version() {
  context_.fail(cluster::outdated_data_error(state_.cluster().version()));
}

// ---- snapshots

void core::handle(const actors::install_snapshot& message) {
  backlog_.clear();
  guard_.resume();
  context_.commit = message.snapshot->last_index;
  owed_credits_ += message.returns_credit ? 1 : 0;
  if (message.is_from_leader)
    context_.host.log(
        actors::log_level::info,
        fmt::format("skipping from index {} to the leader's snapshot at index {}; disconnecting "
                    "any subscribers, because they would miss messages",
                    state_.applied().value, context_.commit.value));
  clients_.before_snapshot_load();
  state_.begin_load(message);
  on_load_begun();
}

void core::on_load_begun() {
  if (const auto& load_time = context_.setup.hooks.load_time)
    load_rest_until_ = context_.now() + load_time();
  responses_.request_status(); // this node is unfit to lead
  loading_.on_snapshot(*state_.loading()->snapshot);
  update_condition();
  snapshots_.update();
}

void core::load_snapshot_chunk() {
  if (context_.now() < load_rest_until_)
    return;
  if (!guard_.admit_chunk()) {
    load_rest_until_ = context_.now() + std::chrono::seconds(1);
    return on_pause_changed();
  }
  const auto index = state_.loading()->snapshot->last_index;
  if (const auto error = guard_.load_step())
    return context_.fail(fmt::format("cannot load snapshot at index {}: {}", index.value, *error));
  context_.update_time();
  if (state_.loading())
    return update_condition();
  if (state_.is_version_unsupported())
    return fail_on_unsupported_version();
  if (!cluster::can_replay(state_.cluster().version()))
    return fail_on_outdated_version();
  replication_.time.observe(state_.cluster().time());
  snapshots_.on_loaded();
  shards_.on_applied();
  guard_.resume();
  responses_.request_status();
  clients_.after_snapshot_load();
  on_state_changed();
}

void core::update_condition() {
  if (members_.update_report(loading_.update(guard_.pause()), memory_.is_exhausted(), guard_.pause()))
    on_status_changed();
}

// ---- what follows from the applied state

/// Updates all that depends on the applied state. Called at startup, after a batch of entries, and after a
/// snapshot.
void core::on_state_changed() {
  context_.gate.on_configuration(state_.configuration());
  if (context_.is_catching_up) {
    context_.is_catching_up = !context_.has_session() && !state_.cluster().was_removed(context_.self());
    check_name();
  }
  if (!replication_.writes.update_session())
    stop_soon("another node is using this node's identity: was the data directory copied?");
  if (max_pause() != reported_max_pause_) // before a script makes use of a longer timeout
    report_progress();
  publish_members();
  check_memory(); // first, because the writes that have waited for this leader are screened next
  try_to_lead();
  on_keys_changed();
  clients_.on_state_changed();
  if (const auto& view = shards_.monitor().view())
    clients_.relay().send(*view, effects_.to_shards);
}

/// Stops the node if its `--name` belongs to another member. Opening a session renames a member, unless its
/// own cluster has the name. The state machine knows nothing of other shards, so for their names the node
/// must stop before it asks.
void core::check_name() {
  const auto& wanted = context_.setup.self.name;
  const auto* const self = state_.cluster().find(context_.self());
  if (self == nullptr || self->name == wanted || self->name.empty())
    return;
  const auto error = fmt::format(
      "the name {} belongs to another member: start this node with its own --name, {}", wanted, self->name);
  if (context_.has_session())
    stop_soon(error);
  else if (state_.applied() >= context_.setup.startup.commit && is_name_of_other_shard(wanted))
    context_.fail(error);
}

void core::on_keys_changed() {
  replication_.time.set_next_expiry(state_.keyspace().next_expiry());
  responses_.set_out_of_memory(store::exceeds_maxmemory(state_.keyspace().state()));
  snapshots_.update();
}

void core::publish_members() {
  replication_.members.publish_members();
  if (replication_.members.publish_contacts()) {
    are_members_unsaved_ = true;
    on_status_changed();
  }
  // The host saves the list, which must not go back in time while this node replays its log.
  const auto& save = context_.setup.hooks.on_members_changed;
  if (save && state_.applied() >= context_.setup.startup.commit && std::exchange(are_members_unsaved_, false))
    save(context_.members());
}

/// How long one request may keep the router busy.
duration core::max_pause() const {
  const auto& limits = state_.keyspace().state().limits;
  return std::chrono::milliseconds(std::max(limits.script_time_ms, limits.time_ms));
}

void core::report_progress() {
  reported_max_pause_ = max_pause();
  effects_.progress = raft::apply_progress{state_.applied(), reported_max_pause_,
                                           state_.cluster().member_ids(), reported_fitness_};
}

} // namespace troupe::router
