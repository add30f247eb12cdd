#include "server/actors/router/log_applier.hpp"

#include <fmt/format.h>

namespace troupe::actors {

void log_applier::on_committed(committed& commit) {
  backlog_.insert(backlog_.end(), std::make_move_iterator(commit.entries.begin()),
                  std::make_move_iterator(commit.entries.end()));
  owed_credits_ += commit.returns_credit ? 1 : 0;
}

log_index log_applier::commit() const {
  const auto* const loading = state_.loading();
  return (loading ? loading->snapshot->last_index : state_.applied()) + backlog_.size();
}

// ---- entries

bool log_applier::can_apply() const {
  return !backlog_.empty() && !is_stopped_ && !state_.loading() && clients_.has_room() &&
         !state_.snapshots().is_far_behind();
}

std::optional<std::size_t> log_applier::apply_backlog() {
  std::optional<std::size_t> applied_bytes;
  if (can_apply()) {
    const auto started_at = context_.now();
    std::size_t bytes = 0;
    for (; can_apply(); backlog_.pop_front()) {
      apply(*backlog_.front());
      bytes += raft::encoded_bytes(backlog_.front()->payload);
    }
    const auto finished_at = context_.now();
    latency_.add(finished_at - started_at);
    clients_.on_batch_applied(finished_at);
    applied_bytes = bytes;
  }
  if (!is_up_to_date())
    clients_.lease().revoke();
  clients_.lease().set_on_demand(state_.keyspace().state().settings->read_consistency() ==
                                 store::read_consistency::lease);
  for (; is_up_to_date() && owed_credits_ > 0; --owed_credits_)
    output.push(commit_credit{});
  return applied_bytes;
}

void log_applier::apply(const raft::entry& entry) {
  const auto writes = cluster::decode_writes(entry);
  if (writes.empty())
    return apply_write(entry, nullptr, {});
  state_.keyspace().prefetch(writes);
  for (std::size_t offset = 0; offset < writes.size(); ++offset)
    apply_write(entry, &writes[offset], {offset, offset + 1 == writes.size()});
}

void log_applier::apply_write(const raft::entry& entry, const cluster::log_payload* payload,
                              batch_position position) {
  const auto* const own_id =
      payload && payload->id.session == context_.setup.session ? &payload->id : nullptr;
  const auto options = clients_.before_apply(own_id, entry.time);
  set_applying(&entry, position.offset); // excludes the reads around it, which a restart does not repeat
  auto applied = state_.apply(entry, payload, options, position);
  set_applying(nullptr);
  if (payload && !applied.is_skipped)
    clients_.relay().on_applied(payload->operation, applied.result.events);
  shards_.on_applied();
  clients_.after_apply(own_id, applied);
  // A removed node may still be needed to commit its own removal, which does not require newer commands.
  if (state_.is_version_unsupported() && state_.cluster().find(context_.self()) != nullptr)
    stop_on_unsupported_version();
  if (context_.is_leader() && entry.term == context_.soft_state.term)
    act_as_leader(applied);
}

void log_applier::set_applying(const raft::entry* entry, std::size_t offset) const {
  if (const auto& hook = context_.setup.hooks.on_applying)
    hook(entry, offset);
}

void log_applier::act_as_leader(const applied_entry& applied) {
  if (applied.transferee != no_replica && applied.transferee != context_.self())
    output.push(transfer_leadership{applied.transferee});
  if (const auto* const member =
          applied.replaced == no_replica ? nullptr : state_.cluster().find_replacement(applied.replaced))
    context_.host.log(log_level::warning,
                      fmt::format("node {} (id {}) has lost data; its new id is {}", member->name,
                                  to_string(applied.replaced), to_string(member->id)));
}

// ---- snapshots

void log_applier::begin_load(const install_snapshot& message) {
  backlog_.clear();
  owed_credits_ += message.returns_credit ? 1 : 0;
  if (message.is_from_leader)
    context_.host.log(
        log_level::info,
        fmt::format("skipping from index {} to the leader's snapshot at index {}; disconnecting "
                    "any subscribers, because they would miss messages",
                    state_.applied().value, message.snapshot->last_index.value));
  clients_.before_snapshot_load();
  state_.begin_load(message);
}

bool log_applier::load_step() {
  const auto index = state_.loading()->snapshot->last_index;
  if (const auto error = state_.load_step())
    stop(fmt::format("cannot load snapshot at index {}: {}", index.value, *error));
  else if (!state_.loading() && state_.is_version_unsupported())
    stop_on_unsupported_version();
  if (is_stopped_ || state_.loading())
    return false;
  shards_.on_applied();
  clients_.after_snapshot_load();
  return true;
}

void log_applier::stop_on_unsupported_version() {
  stop(fmt::format("this binary supports version {}, but the cluster uses version {}: upgrade troupe-server",
                   state_.supported_version(), state_.cluster().version()));
}

void log_applier::stop(std::string reason) {
  is_stopped_ = true;
  output.push(stop_node{std::move(reason)});
}

} // namespace troupe::actors
