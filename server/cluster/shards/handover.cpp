#include "server/cluster/shards/handover.hpp"

#include "protocol/encoding.hpp"
#include "protocol/overloaded.hpp"
#include "server/cluster/shards/shard_validation.hpp"

#include <fmt/format.h>

#include <map>

namespace troupe::cluster {

namespace {

using verdict = std::variant<transition, refusal>;

/// Far below the largest entry. One that Raft rejects would block all writes of its node.
constexpr std::size_t max_knowledge_bytes = 8 << 20;
constexpr std::size_t max_chunk_data_bytes = 36 << 20;

/// The entry was late or repeated. No operator needs to hear of that.
refusal stale_entry() { return {"STALE The state of the shard has changed"}; }

refusal removed_by_force(std::string_view shard) {
  return {fmt::format("ERR Shard {} was removed by force. Restore a backup of it as a new shard", shard)};
}

void assign_slot(slot_table& table, hash_slot slot, std::string owner, slot_epoch epoch) {
  table.assign({{slot, slot}, std::move(owner), epoch});
}

bool has_live_shards(const shard_state& state) {
  return !std::ranges::all_of(state.directory, &shard_entry::has_left);
}

void update_serving(shard_state& state) {
  const auto has_had_owner = [](const slot_assignment& next) { return next.epoch > 0; };
  state.is_serving = state.is_serving || std::ranges::all_of(state.table.assignments(), has_had_owner);
}

/// Calls `visit(slots, ours, theirs)` for each range in which neither table changes. The slot of a move is a
/// range of its own.
template <class Visitor>
void compare_tables(const shard_state& state, const slot_table& other, const Visitor& visit) {
  for (std::size_t next = 0; next < slot_count;) {
    const auto first = static_cast<hash_slot>(next);
    const auto& ours = state.table.find(first);
    const auto& theirs = other.find(first);
    auto last = std::min(ours.slots.last, theirs.slots.last);
    const auto split_at = [&](hash_slot slot) {
      if (first <= slot && slot <= last)
        last = slot == first ? slot : static_cast<hash_slot>(slot - 1);
    };
    if (state.outgoing)
      split_at(state.outgoing->slot);
    if (state.incoming)
      split_at(state.incoming->slot);
    visit(slot_range{first, last}, ours, theirs);
    next = std::size_t{last} + 1;
  }
}

// ---- ending moves

void cancel_outgoing(shard_state& state, std::string reason) {
  state.last_cancelled = {state.outgoing->id, std::move(reason)};
  ++state.cancelled_moves;
  state.outgoing.reset();
}

/// Ends the outgoing move without its target. A released slot then counts as the target's, which may have
/// acquired it.
void abandon_outgoing(shard_state& state, std::string reason) {
  if (const auto slot = state.outgoing->slot; state.outgoing->phase == move_phase::released)
    assign_slot(state.table, slot, {}, state.table.find(slot).epoch + 1);
  cancel_outgoing(state, std::move(reason));
}

void discard_incoming(transition& result) {
  result.next.incoming.reset();
  result.effect = key_effect::clear_staging;
}

// ---- the directory

/// The shard has no slots and no moves any more. Even a complete copy is discarded, because its source may
/// have cancelled the move, and given the slot to a third shard.
void on_departure(transition& result, const std::string& shard) {
  auto& state = result.next;
  if (state.outgoing && state.outgoing->target == shard)
    abandon_outgoing(state, "the target has left the cluster");
  if (state.incoming && state.incoming->source == shard)
    discard_incoming(result);
  const auto before = state.table;
  for (const auto& assignment : before.assignments())
    if (assignment.owner == shard)
      state.table.assign({assignment.slots, {}, assignment.epoch});
}

/// Keeps the table, so that a backup still has the slots whose keys are here.
void on_own_removal(transition& result, std::uint64_t generation) {
  auto& state = result.next;
  state.has_left = true;
  state.generation = generation;
  if (state.outgoing)
    abandon_outgoing(state, "this shard was removed by force");
  if (state.incoming)
    discard_incoming(result);
}

void merge_entry(transition& result, shard_entry entry) {
  auto& directory = result.next.directory;
  if (entry.has_left) // a new shard may take the names of its nodes
    entry = {entry.name, entry.generation, true};
  const auto known = std::ranges::lower_bound(directory, entry.name, {}, &shard_entry::name);
  if (known == directory.end() || known->name != entry.name) {
    directory.insert(known, std::move(entry));
  } else if (std::tie(entry.generation, entry.has_left) > std::tie(known->generation, known->has_left)) {
    *known = std::move(entry);
    on_departure(result, known->name); // it has left, even if it has joined again since
  }
}

/// Only a shard itself updates its nodes. Other shards may see them under other addresses, and would undo
/// each other's changes for ever.
void update_nodes(shard_state& state, const shard_entry& sender) {
  auto& known = *std::ranges::find(state.directory, sender.name, &shard_entry::name);
  if (!known.has_left && sender.as_of >= known.as_of && sender.nodes != known.nodes)
    known = sender;
}

void merge_directory(transition& result, const shard_knowledge& other) {
  merge_entry(result, other.sender);
  update_nodes(result.next, other.sender);
  for (const auto& entry : other.directory)
    if (entry.name != result.next.name)
      merge_entry(result, entry);
    else if (entry.has_left && entry.generation >= result.next.generation)
      on_own_removal(result, entry.generation);
}

// ---- the table

/// Whether the other shard's opinion proves that the target has acquired the released slot. A higher epoch
/// without an owner may stem from a lost shard that this one was restored from. It counts only if the target
/// reports it, whose table does not change for a slot that it imports.
bool proves_acquisition(const shard_state& state, const slot_assignment& ours, const slot_assignment& theirs,
                        const std::string& sender) {
  return state.outgoing->phase == move_phase::released && theirs.epoch > ours.epoch &&
         (!theirs.owner.empty() || sender == state.outgoing->target);
}

/// Precondition: the directory is merged.
void merge_table(shard_state& state, const shard_knowledge& other) {
  const auto before = state;
  compare_tables(before, other.table, [&](slot_range slots, const auto& ours, const auto& reported) {
    if (reported.owner == state.name || (before.incoming && before.incoming->slot == slots.first))
      return;
    const slot_assignment theirs{slots, state.find(reported.owner) ? reported.owner : std::string(),
                                 reported.epoch};
    const bool is_orphaned = theirs.owner.empty() && theirs.epoch >= ours.epoch;
    if (before.outgoing && before.outgoing->slot == slots.first) {
      if (!proves_acquisition(before, ours, theirs, other.sender.name))
        return;
      state.table.assign(theirs);
      state.outgoing.reset();
      ++state.completed_moves;
    } else if (ours.owner == state.name) {
      if (is_orphaned && !state.has_left) // this shard replaces a lost one
        state.table.assign({slots, state.name, theirs.epoch + 1});
    } else if (theirs.epoch > ours.epoch || (is_orphaned && !ours.owner.empty())) {
      state.table.assign(theirs);
    }
  });
  update_serving(state);
}

verdict merge_knowledge(shard_state state, const shard_knowledge& other) {
  transition result{std::move(state)};
  merge_directory(result, other);
  if (result.next.directory.size() > shard_state::max_directory_entries)
    return refusal{"ERR The directory of shards is full"};
  merge_table(result.next, other);
  return result;
}

// ---- meeting

/// Epochs order two opinions only if one side knows both owners. Otherwise they are separate claims.
std::optional<refusal> find_overlap(const shard_state& state, const shard_knowledge& other) {
  const auto is_known_here = [&](const std::string& shard) {
    return shard.empty() || shard == state.name || find_entry(state.directory, shard) != nullptr;
  };
  const auto is_known_there = [&](const std::string& shard) {
    return shard.empty() || shard == other.sender.name || find_entry(other.directory, shard) != nullptr;
  };
  std::optional<refusal> overlap;
  compare_tables(state, other.table, [&](slot_range slots, const auto& ours, const auto& theirs) {
    if (!overlap && !is_known_there(ours.owner) && !is_known_here(theirs.owner))
      overlap = refusal{fmt::format("ERR The slots overlap: both shard {} and shard {} claim {}", ours.owner,
                                    theirs.owner, to_string(std::span<const slot_range>(&slots, 1)))};
  });
  return overlap;
}

std::optional<refusal> find_shared_node_name(const shard_state& state) {
  std::map<std::string_view, std::string_view> shard_of;
  for (const auto& entry : state.directory)
    for (const auto& node : entry.nodes)
      if (const auto first = shard_of.emplace(node.name, entry.name).first->second;
          !node.name.empty() && first != entry.name)
        return shared_node_name(node.name, first, entry.name);
  return std::nullopt;
}

/// A late request from before this shard left must not bring it back.
bool predates_departure(const shard_state& state, const shard_knowledge& other) {
  const auto* const sender = state.find(other.sender.name);
  if (sender == nullptr || other.sender.generation > sender->generation)
    return false;
  const auto* const self = find_entry(other.directory, state.name);
  return self == nullptr || self->generation < state.generation + (self->has_left ? 0 : 1);
}

/// Precondition: the sender has not left.
verdict meet_shard(shard_state state, const shard_knowledge& other) {
  if (const auto* const known = find_entry(state.directory, other.sender.name);
      known != nullptr && other.sender.generation < known->generation + (known->has_left ? 1 : 0))
    return refusal{fmt::format("ERR Shard {} has been removed from this cluster", known->name)};
  if (state.has_left) {
    if (!state.stored_slots().empty())
      return removed_by_force(state.name);
    if (predates_departure(state, other))
      return refusal{fmt::format("ERR Shard {} has not learned yet that shard {} has left; try again",
                                 other.sender.name, state.name)};
    state = {.name = state.name,
             .generation = state.generation + 1,
             .completed_moves = state.completed_moves,
             .cancelled_moves = state.cancelled_moves};
  }
  if (const auto* const self = find_entry(other.directory, state.name);
      self != nullptr && self->has_left && self->generation >= state.generation)
    return removed_by_force(state.name);
  if (auto overlap = find_overlap(state, other))
    return std::move(*overlap);
  auto result = merge_knowledge(std::move(state), other);
  if (const auto* const merged = std::get_if<transition>(&result))
    if (auto shared = find_shared_node_name(merged->next))
      return std::move(*shared);
  return result;
}

/// One function for each entry.
struct change_rules {
  const shard_state& state;
  log_index index;
  wall_time time;

  // ---- setup

  verdict operator()(const enable_slots& change) const {
    if (state.name == change.name)
      return transition{state};
    if (state.name.empty())
      return transition{{.name = change.name}};
    const auto restored = state.isolated();
    transition result{{.name = change.name, .is_serving = restored.is_serving}, key_effect::clear_staging};
    for (const auto& assignment : restored.table.assignments())
      if (!assignment.owner.empty())
        result.next.table.assign({assignment.slots, change.name, assignment.epoch});
    return result;
  }

  verdict operator()(const claim_slots& change) const {
    if (state.has_left || has_live_shards(state))
      return refusal{fmt::format("ERR A shard can claim slots only before it meets another. {}",
                                 state.has_left || state.table.slots_of({}).empty()
                                     ? "Move slots to it instead"
                                     : "Give the unassigned slots to a new shard, and then meet that")};
    transition result{state};
    auto& table = result.next.table;
    for (const auto& range : change.ranges)
      for (std::size_t next = range.first; next <= range.last;) {
        const auto first = static_cast<hash_slot>(next);
        const auto current = table.find(first);
        if (!current.owner.empty())
          return refusal{state.table.find(first).owner.empty()
                             ? fmt::format("ERR Slot {} specified multiple times", first)
                             : fmt::format("ERR Slot {} is already busy", first)};
        const auto last = std::min(range.last, current.slots.last);
        table.assign({{first, last}, state.name, current.epoch + 1});
        next = std::size_t{last} + 1;
      }
    update_serving(result.next);
    return result;
  }

  verdict operator()(const add_shard& change) const {
    const auto& sender = change.other.sender;
    if (sender.name == state.name)
      return refusal{"ERR That node belongs to this shard"};
    if (!sender.has_left)
      return meet_shard(state, change.other);
    if (!change.other.table.slots_of(sender.name).empty())
      return removed_by_force(sender.name);
    return meet_shard(state, {{sender.name, sender.generation + 1, false, sender.as_of, sender.nodes}});
  }

  verdict operator()(const learn_slots& change) const {
    const auto* const known = state.find(change.other.sender.name);
    if (known == nullptr || known->generation != change.other.sender.generation)
      return stale_entry();
    return merge_knowledge(state, change.other);
  }

  verdict operator()(const leave_cluster& change) const {
    if (change.generation != state.generation)
      return stale_entry();
    if (state.has_left)
      return transition{state};
    if (auto obstacle = find_reason_to_stay(state))
      return std::move(*obstacle);
    transition result{state};
    result.next.has_left = true;
    return result;
  }

  verdict operator()(const remove_shard& change) const {
    if (change.name == state.name)
      return refusal{"ERR A shard cannot remove itself by force"};
    const auto* const known = find_entry(state.directory, change.name);
    if (known == nullptr)
      return refusal{fmt::format("ERR Unknown shard {}", change.name)};
    transition result{state};
    merge_entry(result, {change.name, known->generation, true});
    return result;
  }

  // ---- at the source

  bool is_outgoing(move_id id) const { return state.outgoing && state.outgoing->id == id; }

  verdict enter_phase(move_phase phase, key_effect effect) const {
    transition result{state, effect};
    result.next.outgoing->phase = phase;
    return result;
  }

  verdict operator()(const start_move& change) const {
    if (state.table.find(change.slot).owner != state.name)
      return refusal{fmt::format("ERR I'm not the owner of hash slot {}", change.slot)};
    if (!state.is_serving || state.has_left)
      return refusal{"CLUSTERDOWN This shard does not serve its slots"};
    if (state.find(change.target) == nullptr)
      return refusal{change.target == state.name
                         ? fmt::format("ERR This shard already owns slot {}", change.slot)
                         : fmt::format("ERR Unknown shard {}", change.target)};
    if (state.outgoing)
      return refusal{fmt::format("ERR This shard is still moving slot {}", state.outgoing->slot)};
    transition result{state};
    result.next.outgoing = outgoing_move{index, change.slot, change.target,
                                         change.freezes ? move_phase::frozen : move_phase::copying};
    return result;
  }

  verdict operator()(const freeze_slot& change) const {
    if (!is_outgoing(change.id) || state.outgoing->phase != move_phase::copying)
      return stale_entry();
    return enter_phase(move_phase::frozen, key_effect::none);
  }

  verdict operator()(const release_slot& change) const {
    if (!is_outgoing(change.id) || state.outgoing->phase != move_phase::frozen)
      return stale_entry();
    return enter_phase(move_phase::released, key_effect::delete_slot);
  }

  verdict operator()(const cancel_move& change) const {
    if (!is_outgoing(change.id) || state.outgoing->phase == move_phase::released)
      return stale_entry();
    transition result{state};
    cancel_outgoing(result.next, change.reason);
    return result;
  }

  // ---- at the target

  bool is_incoming(const std::string& source, move_id id) const {
    return state.incoming && state.incoming->source == source && state.incoming->id == id;
  }

  /// The epoch rejects the chunks of a move that has completed, whatever has happened to the slot since.
  bool may_begin_stream(const import_chunk& chunk) const {
    const auto& known = state.table.find(chunk.slot);
    if (state.has_left || state.find(chunk.source) == nullptr)
      return false;
    if (known.owner != chunk.source || known.epoch != chunk.epoch)
      return false;
    return !state.incoming || (is_incoming(chunk.source, chunk.id) && !state.incoming->is_complete &&
                               chunk.stream > state.incoming->stream);
  }

  bool continues_stream(const import_chunk& chunk) const {
    return is_incoming(chunk.source, chunk.id) && !state.incoming->is_complete &&
           chunk.slot == state.incoming->slot && chunk.stream == state.incoming->stream &&
           chunk.number == state.incoming->next_chunk;
  }

  verdict operator()(const import_chunk& chunk) const {
    if (!(chunk.number == 0 ? may_begin_stream(chunk) : continues_stream(chunk)))
      return stale_entry();
    transition result{state, chunk.number == 0 ? key_effect::restage : key_effect::stage};
    auto& incoming = result.next.incoming;
    if (chunk.number == 0)
      incoming = incoming_move{
          chunk.source, chunk.id, chunk.slot, chunk.epoch, chunk.stream, 0, time.ms - chunk.source_time.ms};
    ++incoming->next_chunk;
    incoming->is_complete = chunk.is_last;
    return result;
  }

  verdict operator()(const acquire_slot& change) const {
    if (!is_incoming(change.source, change.id) || !state.incoming->is_complete)
      return stale_entry();
    transition result{state, key_effect::publish};
    assign_slot(result.next.table, state.incoming->slot, state.name, state.incoming->epoch + 1);
    result.next.incoming.reset();
    return result;
  }

  verdict operator()(const discard_import& change) const {
    if (!is_incoming(change.source, change.id) || (state.incoming->is_complete && !change.is_cancelled))
      return stale_entry();
    transition result{state};
    discard_incoming(result);
    return result;
  }
};

bool is_valid_knowledge(const shard_knowledge& other) {
  return is_valid_entry(other.sender) && other.table.is_valid() &&
         is_valid_directory(other.directory, other.sender.name) &&
         encoding::encoded_size(other) <= max_knowledge_bytes;
}

} // namespace

refusal shared_node_name(std::string_view node, std::string_view shard, std::string_view other_shard) {
  return {fmt::format("ERR Both shard {} and shard {} have a node named {}. Names must be unique", shard,
                      other_shard, node)};
}

std::optional<refusal> find_reason_to_stay(const shard_state& state) {
  std::size_t slots = 0;
  for (const auto& range : state.table.slots_of(state.name))
    slots += range.size();
  if (slots > 0)
    return refusal{fmt::format("ERR Shard {} still owns {} slot{}. Move its slots to other shards first",
                               state.name, slots, slots == 1 ? "" : "s")};
  if (state.incoming)
    return refusal{fmt::format("ERR Shard {} is importing slot {}", state.name, state.incoming->slot)};
  if (!has_live_shards(state))
    return refusal{fmt::format("ERR Shard {} knows no other shard", state.name)};
  return std::nullopt;
}

std::variant<transition, refusal> apply_change(const shard_state& state, const shard_change& change,
                                               log_index index, wall_time time) {
  if (state.name.empty() && !std::holds_alternative<enable_slots>(change))
    return refusal{"ERR This cluster is not a shard"};
  return std::visit(change_rules{state, index, time}, change);
}

bool is_valid(const shard_change& change) {
  const overloaded check{
      [](const enable_slots& enable) { return is_valid_name(enable.name); },
      [](const claim_slots& claim) {
        return claim.ranges.size() <= slot_count && std::ranges::all_of(claim.ranges, [](slot_range range) {
                 return range.first <= range.last && range.last < slot_count;
               });
      },
      [](const add_shard& add) { return is_valid_knowledge(add.other); },
      [](const learn_slots& learn) { return is_valid_knowledge(learn.other); },
      [](const remove_shard& remove) { return is_valid_name(remove.name); },
      [](const start_move& start) { return start.slot < slot_count && is_valid_name(start.target); },
      [](const cancel_move& cancel) { return is_valid_text(cancel.reason); },
      [](const import_chunk& chunk) {
        return is_valid_chunk(chunk) && chunk.data.size() <= max_chunk_data_bytes;
      },
      [](const auto&) { return true; }, // the others are only compared with the state
  };
  return std::visit(check, change);
}

} // namespace troupe::cluster
