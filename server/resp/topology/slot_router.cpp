#include "server/resp/topology/slot_router.hpp"

#include "server/resp/connection/connection.hpp"
#include "server/resp/topology/cluster_layout.hpp"
#include "server/store/dispatch/commands.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::resp {

namespace {

constexpr std::string_view unserved_slot_error = "CLUSTERDOWN Hash slot not served";

const cluster::outgoing_move* released_move(const cluster::shard_state* state) {
  return state && state->outgoing && state->outgoing->phase == cluster::move_phase::released
             ? &*state->outgoing
             : nullptr;
}

std::vector<cluster::slot_range> kept_slots(const cluster::shard_state* state) {
  auto ranges = state ? state->stored_slots() : std::vector<cluster::slot_range>();
  std::erase_if(ranges, [&](const auto& range) { return !keeps_slot(*state, range.first); });
  return ranges;
}

bool uses_keys(const command_attempt& attempt) {
  using enum store::command_flag;
  return attempt.has(write | readonly | calls_script | runs_transaction) ||
         !store::key_positions(attempt.info(), attempt.args).empty();
}

/// A node that has just started may not have applied `enable_slots` yet, although it is committed.
verdict await_slots(command_attempt& attempt) {
  if (attempt.progress.has_slot_table)
    return attempt.reject(unserved_slot_error);
  attempt.client.requests().query(
      cluster::read_barrier{},
      [&progress = attempt.progress](cluster::typed_reply&) { progress.has_slot_table = true; });
  return attempt.wait_for(wait_reason::query);
}

} // namespace

bool keeps_slot(const cluster::shard_state& state, cluster::hash_slot slot) {
  const auto access = state.access(slot);
  return access == cluster::slot_access::served ||
         (access == cluster::slot_access::paused && released_move(&state) == nullptr);
}

bool has_lost_slots(const cluster::shard_state* before, const cluster::shard_state* after) {
  const auto kept = kept_slots(after);
  return std::ranges::any_of(kept_slots(before), [&](const cluster::slot_range& range) {
    const auto found = std::ranges::lower_bound(kept, range.last, {}, &cluster::slot_range::last);
    return found == kept.end() || found->first > range.first;
  });
}

std::string slot_router::redirection(cluster::hash_slot slot, const connection& client,
                                     bool retries_here) const {
  const auto& view = server_.node().shards();
  if (!view || !view->state || view->state->access(slot) == cluster::slot_access::unassigned)
    return std::string(unserved_slot_error);
  const auto& shard = retries_here ? view->state->name : view->state->table.find(slot).owner;
  const auto master = find_master(shard, server_.node().get_cluster_status(), *view, client.local_address());
  return master ? fmt::format("MOVED {} {}:{}", slot, master->host, master->port)
                : std::string(unserved_slot_error);
}

verdict slot_router::check(command_attempt& attempt) const {
  const auto& view = server_.node().shards();
  if (!view || !view->state)
    return uses_keys(attempt) ? await_slots(attempt) : verdict::run;
  return attempt.has(store::command_flag::routed_by_node) ? check_shard_channels(attempt, *view->state)
                                                          : verdict::run;
}

/// The command has passed a read barrier, so the state is current.
verdict slot_router::check_shard_channels(command_attempt& attempt, const cluster::shard_state& state) const {
  const auto channels = attempt.args.subspan(1);
  const auto slot = cluster::slot_of(channels.front());
  if (std::ranges::any_of(channels, [slot](auto name) { return cluster::slot_of(name) != slot; }))
    return attempt.reject("CROSSSLOT Keys in request don't hash to the same slot");
  if (keeps_slot(state, slot))
    return verdict::run;
  if (state.access(slot) != cluster::slot_access::paused)
    return attempt.reject(redirection(slot, attempt.client));
  auto& deadline = attempt.progress.move_deadline;
  deadline = deadline.value_or(
      server_.now() + std::chrono::duration_cast<monotonic_micros>(server_.node().request_timeout()));
  return server_.now() > *deadline ? attempt.reject(unfinished_move_error)
                                   : attempt.wait_for(wait_reason::retry);
}

void slot_router::on_changed(shard_view_ptr view) {
  const auto before = std::exchange(state_, view ? view->state : nullptr);
  server_.node().set_shards(std::move(view));
  if (before == state_)
    return;
  const auto* const was_released = released_move(before.get());
  if (const auto* const move = released_move(state_.get()); move && (!was_released || *was_released != *move))
    released_at_ = server_.now();
  if (was_released)
    server_.resume_postponed();
  if (!has_lost_slots(before.get(), state_.get()))
    return;
  if (!released_move(state_.get())) // the store reports a release as a change of all keys
    server_.tracking().invalidate_everything();
  server_.channels().end_shard_subscriptions(
      [this](std::string_view name) { return !state_ || !keeps_slot(*state_, cluster::slot_of(name)); });
}

void slot_router::check_timeouts() {
  if (released_move(state_.get()))
    server_.resume_postponed();
}

monotonic_micros slot_router::time_released() const {
  return released_move(state_.get()) ? server_.now() - released_at_ : monotonic_micros(0);
}

} // namespace troupe::resp
