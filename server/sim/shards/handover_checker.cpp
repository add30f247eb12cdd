#include "server/sim/shards/handover_checker.hpp"

#include "protocol/invariant.hpp"
#include "server/store/databases/value_format.hpp"

namespace troupe::testkit {

namespace {

const cluster::import_chunk* as_first_chunk(const cluster::operation& op) {
  const auto* const entry = std::get_if<cluster::change_shard>(&op);
  const auto* const chunk = entry ? std::get_if<cluster::import_chunk>(&entry->change) : nullptr;
  return chunk && chunk->number == 0 ? chunk : nullptr;
}

/// The groups of a stream have times, which a move changes.
std::string content_of(const store::item_view& data) {
  auto content = fmt::format("{} of {}: ", type_name(data.value), store::element_count(data.value));
  auto without_times = data.value.copy();
  if (auto* const entries = without_times.as<store::stream>())
    while (!entries->groups().empty())
      entries->take_group(std::string(entries->groups().at(0).key.view()));
  store::value_serializer(without_times).write(content, SIZE_MAX);
  return content;
}

wall_time shifted(wall_time expiry, std::int64_t ms) {
  return expiry == max_wall_time ? expiry : wall_time{expiry.ms + ms};
}

} // namespace

const cluster::shard_state& handover_checker::state(std::size_t shard) const {
  static const cluster::shard_state unnamed{};
  return data(shard).shard ? *data(shard).shard : unnamed;
}

std::optional<std::size_t> handover_checker::holder(cluster::hash_slot slot) const {
  for (std::size_t shard = 0; shard < ledgers_.size(); ++shard)
    if (ledgers_[shard].held[slot])
      return shard;
  return std::nullopt;
}

handover_checker::slot_history handover_checker::history(cluster::hash_slot slot) const {
  const auto found = histories_.find(slot);
  return found == histories_.end() ? slot_history() : found->second;
}

void handover_checker::give_up(std::size_t shard) {
  ledgers_.at(shard).is_given_up = true;
  ledgers_.at(shard).held.reset();
}

void handover_checker::add_shard(const restored_backup* backup) {
  auto& added = ledgers_.emplace_back(shards_.back()->initial_voters());
  if (backup == nullptr)
    return;
  const auto reader = added.store.make_snapshot_reader();
  require(!reader->read(backup->expected_state, true), "a shard's backup cannot be loaded");
  added.store.load_snapshot(*reader);
  added.applied = backup->header.index.value;
}

void handover_checker::adopt_log(std::size_t shard, const std::vector<raft::entry_ptr>& entries) {
  for (const auto& entry : entries)
    if (auto& applied = ledgers_.at(shard).applied; entry->index.value == applied + 1) {
      apply(shard, *entry);
      ++applied;
    }
}

void handover_checker::catch_up() {
  for (std::size_t shard = 0; shard < shards_.size(); ++shard) {
    const auto& log = shards_[shard]->internals().committed();
    // An entry is null only if the check of the step that committed it has failed.
    for (auto& next = ledgers_[shard].applied; next < log.size() && log[next]; ++next)
      apply(shard, *log[next]);
  }
}

void handover_checker::apply(std::size_t shard, const raft::entry& entry) {
  auto& self = ledgers_[shard];
  const auto writes = cluster::decode_writes(entry);
  if (writes.empty())
    self.store.apply(entry, nullptr, {.needs_reply = false});
  for (std::size_t offset = 0; offset < writes.size(); ++offset) {
    const auto before = self.keys().shard;
    self.store.apply(entry, &writes[offset], {.needs_reply = false}, offset);
    if (!before || before == self.keys().shard || *before == state(shard))
      continue;
    if (const auto* const chunk = as_first_chunk(writes[offset].operation); chunk && state(shard).incoming)
      imports_[{chunk->source, chunk->id}] = {chunk->source_time, self.keys().shared.now, chunk->stream.term};
    check_single_owner(shard);
    track_export(shard, *before, entry.term);
    check_import(shard, *before);
  }
}

/// Does not use `shard_state::access`, which is under test.
void handover_checker::check_single_owner(std::size_t shard) {
  auto& self = ledgers_[shard];
  const auto& now = state(shard);
  self.held.reset();
  if (self.is_given_up || !now.is_serving || now.has_left)
    return;
  for (const auto& [slots, owner, epoch] : now.table.assignments())
    if (owner == now.name)
      self.held |= ~decltype(self.held)() >> (cluster::slot_count - slots.size()) << slots.first;
  if (now.outgoing && now.outgoing->phase == cluster::move_phase::released)
    self.held.reset(now.outgoing->slot);
  for (std::size_t other = 0; other < ledgers_.size(); ++other) {
    const auto common = self.held & ledgers_[other].held;
    if (other == shard || common.none())
      continue;
    std::size_t slot = 0;
    while (!common[slot])
      ++slot;
    shards_[shard]->add_violation(
        fmt::format("a slot has one owner: shards {} and {} both hold slot {}", other, shard, slot));
  }
}

handover_checker::slot_image handover_checker::image_of(const store::keyspace_state& keys,
                                                        cluster::hash_slot slot) {
  slot_image image;
  const auto& database = keys.databases.front();
  for (const auto& [hash, item] : database.items())
    if (cluster::slot_of(item.key()) == slot && !database.is_expired(*item))
      image.emplace(item.key(), key_image{content_of(*item), item->expires_at, deadline(*item),
                                          has_field_expiries(*item)});
  return image;
}

void handover_checker::track_export(std::size_t shard, const cluster::shard_state& before, term_number term) {
  auto& self = ledgers_[shard];
  const auto& out = state(shard).outgoing;
  if (!out || out == before.outgoing)
    return;
  if (!before.outgoing || before.outgoing->id != out->id)
    self.outgoing = {
        .move = {before.name, out->id}, .began = shards_[shard]->now(), .started_at = self.keys().shared.now};
  if (out->phase == cluster::move_phase::frozen) {
    self.outgoing.keys = image_of(self.keys(), out->slot);
    for (const auto& [id, pop] : self.keys().pops.all()) {
      self.outgoing.keys.erase(pop->key);
      self.outgoing.unsettled_keys.insert(pop->key);
    }
  }
  if (out->phase != cluster::move_phase::released)
    return;
  self.outgoing.released_at = self.keys().shared.now;
  self.outgoing.release_term = term;
  released_[out->slot] = std::exchange(self.outgoing, {});
}

void handover_checker::check_import(std::size_t shard, const cluster::shard_state& before) {
  const auto& in = before.incoming;
  if (!in || state(shard).incoming)
    return;
  const move_key move{in->source, in->id};
  if (state(shard).table.find(in->slot).owner == state(shard).name)
    return check_acquisition(shard, in->slot, move);
  if (const auto released = released_.find(in->slot);
      released != released_.end() && released->second.move == move)
    shards_[shard]->add_violation(
        fmt::format("the last copy of a slot is kept: shard {} has discarded slot {} after its release",
                    shard, in->slot));
}

void handover_checker::check_acquisition(std::size_t shard, cluster::hash_slot slot, const move_key& move) {
  const auto released = released_.extract(slot);
  if (!released || released.mapped().move != move)
    return shards_[shard]->add_violation(fmt::format(
        "a slot has one owner: shard {} has acquired slot {}, which is not released", shard, slot));
  ++completed_moves_;
  ++histories_[slot].moves;
  histories_[slot].time += shards_[shard]->now() - released.mapped().began;
  if (auto violation = compare(released.mapped(), imports_.at(move), ledgers_[shard], slot);
      !violation.empty())
    shards_[shard]->add_violation(fmt::format("{}, in slot {} at shard {}", violation, slot, shard));
}

/// The logs of two shards have unrelated times. The source has made chunk 0 during the move, and the target
/// has staged it later. A key that has as long to live at the second moment as it had at the first therefore
/// loses no time, and gains less than the move has taken.
std::string handover_checker::compare(const export_record& source, const import_record& first,
                                      const ledger& target, cluster::hash_slot slot) {
  constexpr std::int64_t slew_ms = 2; // by which a leader may set its log time back
  // The log time of a new leader may lag behind that of the previous one.
  if (first.sent_at.ms + slew_ms < source.started_at.ms ||
      (first.term == source.release_term && first.sent_at.ms - slew_ms > source.released_at.ms))
    return fmt::format("a move keeps TTLs: chunk 0 has the time {}, but the move has lasted from {} to {}",
                       first.sent_at.ms, source.started_at.ms, source.released_at.ms);
  const auto shift = first.staged_at.ms - first.sent_at.ms;
  auto acquired = image_of(target.keys(), slot);
  std::erase_if(acquired, [&](const auto& moved) { return source.unsettled_keys.contains(moved.first); });
  for (const auto& [key, frozen] : source.keys) {
    const auto found = acquired.extract(key);
    if (!found && (frozen.deadline <= source.released_at ||
                   shifted(frozen.deadline, shift) <= target.keys().shared.now))
      continue;
    if (!found)
      return fmt::format("a move keeps the keys: {} is lost", key);
    const auto& moved = found.mapped();
    if (moved.content != frozen.content && !frozen.has_field_ttls)
      return fmt::format("a move keeps the keys: {} has another value", key);
    if (moved.expires_at != shifted(frozen.expires_at, shift) ||
        moved.deadline != shifted(frozen.deadline, shift))
      return fmt::format("a move keeps TTLs: {} expires at {} instead of {}", key, moved.deadline.ms,
                         shifted(frozen.deadline, shift).ms);
  }
  return acquired.empty() ? std::string()
                          : fmt::format("a move keeps the keys: {} has appeared", acquired.begin()->first);
}

} // namespace troupe::testkit
