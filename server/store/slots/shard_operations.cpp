#include "server/store/slots/shard_operations.hpp"

#include "server/cluster/shards/handover.hpp"
#include "server/store/command_error.hpp"
#include "server/store/execution/oom.hpp"
#include "server/store/slots/staging.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::store {

namespace shard_operations {
namespace {

command_error not_a_shard() { return {"ERR This instance has cluster support disabled"}; }

/// Throws unless the change may make this keyspace a shard. Expired keys do not count, because each node
/// reclaims them at its own pace.
void check_first_change(const keyspace_data& state, const cluster::shard_change& change) {
  if (!std::holds_alternative<cluster::enable_slots>(change))
    throw not_a_shard();
  if (!state.pops.empty() ||
      std::ranges::any_of(state.databases, [](const database& db) { return db.size() > 0; }))
    throw command_error{"ERR This cluster has keys, so it cannot become a shard; import them into a new one"};
}

void begin_slot_order(keyspace_data& state) {
  for (auto& db : state.databases)
    db.clear();
  state.shared.watches = {};
  state.shared.is_sharded = true;
}

/// Keeps the pointer if nothing has changed, so that others can compare it.
void store_state(keyspace_data& state, cluster::shard_state next) {
  if (!next.incoming)
    clear_staging(state);
  if (!state.shard || *state.shard != next)
    state.shard = std::make_shared<cluster::shard_state>(std::move(next));
}

void stage_or_give_up(keyspace_state& state, cluster::shard_state& next, const cluster::import_chunk& chunk) {
  const auto bytes_before = used_bytes(state);
  try {
    stage_chunk(state, next.incoming.value(), chunk.data);
    if (exceeds_maxmemory(state) && used_bytes(state) > bytes_before)
      throw command_error{fmt::format("OOM slot {} does not fit into the target's 'maxmemory'", chunk.slot)};
  } catch (const command_error&) {
    next.incoming.reset();
    store_state(state, std::move(next));
    throw;
  }
}

/// The target has the held elements too, back in their keys: a slot moves only if they may be redelivered.
void delete_slot(keyspace_data& state, cluster::hash_slot slot) {
  state.databases[0].erase_slot(slot);
  state.pops.erase_if([slot](const held_pop& pop) { return cluster::slot_of(pop.key) == slot; });
  state.shared.events.invalidate_all_keys();
}

void change_keys(keyspace_state& state, cluster::transition& step, const cluster::shard_change& change) {
  switch (step.effect) {
  case cluster::key_effect::none:
    return;
  case cluster::key_effect::restage:
    clear_staging(state);
    [[fallthrough]];
  case cluster::key_effect::stage:
    return stage_or_give_up(state, step.next, std::get<cluster::import_chunk>(change));
  case cluster::key_effect::clear_staging:
    return clear_staging(state);
  case cluster::key_effect::publish:
    return state.databases[0].replace_slot(state.shard->incoming.value().slot,
                                           state.databases[staging_database]);
  case cluster::key_effect::delete_slot:
    return delete_slot(state, state.shard->outgoing.value().slot);
  }
}

} // namespace
} // namespace shard_operations

void apply_shard_change(keyspace_state& state, const cluster::shard_change& change) {
  if (!state.shard)
    shard_operations::check_first_change(state, change);
  const cluster::shard_state initial;
  auto verdict = cluster::apply_change(state.shard ? *state.shard : initial, change, state.entry_index,
                                       state.shared.now);
  if (auto* const refused = std::get_if<cluster::refusal>(&verdict))
    throw command_error{std::move(refused->message)};
  auto& step = std::get<cluster::transition>(verdict);
  if (!state.shard)
    shard_operations::begin_slot_order(state);
  shard_operations::change_keys(state, step, change);
  shard_operations::store_state(state, std::move(step.next));
}

void reply_with_slot(keyspace_state& state, const cluster::read_slot& op, reply& out) {
  if (!state.shard)
    throw shard_operations::not_a_shard();
  const auto& db = state.databases[0];
  const bool is_owned =
      op.slot < cluster::slot_count && state.shard->table.find(op.slot).owner == state.shard->name;
  const auto entries = is_owned ? db.items().copy_slot(op.slot) : item_table::bucket();
  const auto is_live = [&](const item_table::entry& entry) { return !db.is_expired(*entry.value); };
  if (!op.max_keys) {
    const bool has_expired_keys = db.size() < db.items().size();
    return out.integer(has_expired_keys ? std::ranges::count_if(entries, is_live) : std::ssize(entries));
  }
  std::vector<std::string_view> found;
  for (auto next = entries.begin(); next != entries.end() && found.size() < *op.max_keys; ++next) {
    state.meter.poll();
    if (is_live(*next))
      found.push_back(next->value.key());
  }
  const auto begin = out.begin_command();
  out.array(found.size());
  for (const auto key : found)
    out.bulk(key);
  out.end_command(begin);
}

} // namespace troupe::store
