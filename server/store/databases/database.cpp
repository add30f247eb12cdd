#include "server/store/databases/database.hpp"

namespace troupe::store {

namespace {

/// Includes the item's entries in the table and in the expiry index.
std::size_t memory_cost(const hashed_key& key, const item& data) {
  const auto expiry_bytes = has_field_expiries(data)           ? hash_expiry_index::entry_bytes
                            : data.expires_at != max_wall_time ? expire_index::entry_bytes
                                                               : 0;
  return item_bytes + item_table::entry_bytes + expiry_bytes + key.bytes.heap_bytes() +
         value_bytes(data.value);
}

/// The expiry of a field must invalidate WATCH at once, whenever the field is reclaimed. The version of a
/// hash therefore includes the time at which its next field expires.
std::uint64_t with_field_expiry(std::uint64_t version, const item& data, wall_time now) {
  const auto next = has_field_expiries(data) ? data.value.as<hash>()->next_expiry(now) : max_wall_time;
  if (next == max_wall_time)
    return version;
  constexpr auto above_plain_versions = std::uint64_t{1} << 62;
  const std::uint64_t parts[] = {version, static_cast<std::uint64_t>(next.ms)};
  return hash_of({reinterpret_cast<const char*>(parts), sizeof(parts)}) | above_plain_versions;
}

} // namespace

std::size_t database::expired_count() const {
  return count_expired(expires_, shared_->now) + hash_expires_.expired_count(shared_->now);
}

wall_time database::next_expiry() const {
  return std::min(first_expiry_after(expires_, shared_->now), hash_expires_.first_due_time());
}

std::int64_t database::average_ttl_ms() const {
  constexpr std::size_t max_samples = 64;
  const auto first = count_expired(expires_, shared_->now);
  const auto count = expires_.size() - first;
  const auto samples = std::min(count, max_samples);
  double sum = 0;
  for (std::size_t n = 0; n < samples; ++n) {
    const auto middle = first + (2 * n + 1) * count / (2 * samples); // of the n-th of `samples` equal ranges
    sum += static_cast<double>(expires_.at(middle).key.time.ms - shared_->now.ms);
  }
  constexpr double max_ttl_ms = 9e18; // fits the result type
  return samples == 0 ? 0
                      : static_cast<std::int64_t>(std::min(sum / static_cast<double>(samples), max_ttl_ms));
}

const item* database::find(std::string_view key) const {
  const auto* const found = items_.find(hashed(key));
  const bool is_hit = found && !is_expired(*found->value);
  if (shared_->counts_lookups)
    ++(is_hit ? shared_->counters.hits : shared_->counters.misses);
  return is_hit ? &*found->value : nullptr;
}

void database::put(std::string_view key, value val, wall_time expires_at) {
  assign(key, std::move(val), expires_at);
  notify(key, key_change::written);
}

void database::put_string(std::string_view key, std::string_view bytes, wall_time expires_at) {
  replace(key, expires_at, [&](value& old) {
    // Truncating a much longer string would free its pages all at once.
    if (auto* const buffer = old.as<byte_string>();
        buffer && buffer->size() <= byte_string::page_bytes + 2 * bytes.size())
      buffer->assign(bytes);
    else
      shared_->lazy_free.add(std::exchange(old, byte_string(bytes)));
  });
  notify(key, key_change::written);
}

void database::assign(std::string_view key, value val, wall_time expires_at) {
  replace(key, expires_at, [&](value& old) { shared_->lazy_free.add(std::exchange(old, std::move(val))); });
}

template <class Fill>
void database::replace(std::string_view key, wall_time expires_at, Fill fill) {
  const auto view = hashed(key);
  auto* const slot = items_.find_mutable(view);
  const bool is_new = !slot || is_expired(*slot->value);
  if (is_new)
    shared_->watches.invalidate({index_, view.hash});
  if (slot) {
    save_for_undo(*slot);
    untrack(slot->key, *slot->value);
  }
  // An item that is shared with a snapshot or the undo log must not be modified.
  auto owned = slot && !slot->value.is_shared() ? std::move(slot->value) : shared_item({});
  auto& data = owned.mutate();
  fill(data.value);
  data.expires_at = expires_at;
  data.version = ++shared_->last_version;
  if (slot) {
    track(slot->key, data);
    slot->value = std::move(owned);
    if (is_new)
      notify(key, key_change::created);
    return;
  }
  hashed_key owned_key(view);
  if (shared_->undo.is_active())
    shared_->undo.add(undo_log::replaced_item{index_, owned_key, std::nullopt});
  insert(std::move(owned_key), std::move(owned));
  notify(key, key_change::created);
}

bool database::erase(std::string_view key) {
  if (!find(key))
    return false;
  remove(hashed(key));
  notify(key, key_change::removed);
  return true;
}

void database::remove(const hashed_key_view& key) {
  if (shared_->undo.is_active())
    save_for_undo(existing(items_.find(key)));
  shared_->lazy_free.add(extract(key));
}

shared_item database::extract(const hashed_key_view& key) {
  auto& slot = existing(items_.find_mutable(key));
  untrack(slot.key, *slot.value);
  auto extracted = std::move(slot.value);
  items_.erase(key);
  return extracted;
}

void database::insert(hashed_key key, shared_item stored) {
  track(key, *stored);
  items_.insert(std::move(key), std::move(stored));
}

value database::take(std::string_view key) {
  const auto view = hashed(key);
  save_for_undo(existing(items_.find(view)));
  return std::move(extract(view).mutate().value);
}

void database::move(std::string_view key, database& target, std::string_view target_key) {
  const auto view = hashed(key);
  save_for_undo(existing(items_.find(view)));
  auto source = extract(view);
  auto& data = source.mutate();
  target.announce_replacement(target_key);
  target.assign(target_key, std::move(data.value), data.expires_at);
  notify(key, key_change::moved);
  target.notify(target_key, key_change::written);
}

void database::announce_replacement(std::string_view key) const {
  if (find(key))
    notify(key, key_change::created);
}

void database::clear() {
  if (!items_.empty())
    save_contents_for_undo();
  drop_contents();
  if (!is_hidden())
    shared_->events.all_keys_changed();
}

void database::drop_contents() {
  shared_->lazy_free.add(std::exchange(items_, {}));
  shared_->lazy_free.add(std::exchange(expires_, {}));
  hash_expires_.clear(shared_->lazy_free);
  shared_->lazy_free.add(std::exchange(expiring_, {}));
  bytes_ = 0;
}

void database::swap_with(database& other) {
  shared_->undo.add(undo_log::swapped_databases{index_, other.index_});
  swap_contents(other);
  touch_all();
  other.touch_all();
  shared_->events.all_keys_changed();
}

void database::set_expire(std::string_view key, wall_time expires_at) {
  const auto view = hashed(key);
  const bool is_patched = can_patch(key, 0);
  auto& data = is_patched ? begin_patch(key) : begin_write(key);
  if (is_patched)
    prepare_patch(key, data, 0, 0);
  data.expires_at = expires_at;
  renew_version(view, data);
  track(items_.find(view)->key, data);
  notify(key, expires_at == max_wall_time ? key_change::persisted : key_change::expire_set);
}

item& database::begin_write(std::string_view key) {
  auto& slot = existing(items_.find_mutable(hashed(key)));
  save_for_undo(slot);
  untrack(slot.key, *slot.value);
  return slot.value.mutate();
}

bool database::can_patch(std::string_view key, std::size_t offset) {
  if (!shared_->undo.is_active())
    return false;
  auto& stored = existing(items_.find_mutable(hashed(key))).value;
  return !stored.is_shared() && shared_->undo.may_patch_string(*stored) &&
         !stored.mutate().value.as<byte_string>()->is_shared_at(offset);
}

item& database::begin_patch(std::string_view key) {
  auto& slot = existing(items_.find_mutable(hashed(key)));
  untrack(slot.key, *slot.value);
  return slot.value.mutate();
}

void database::prepare_patch(std::string_view key, const item& data, std::size_t offset, std::size_t size) {
  const auto& bytes = existing(data.value.as<byte_string>());
  shared_->undo.add_patch({index_, items_.find(hashed(key))->key, data.expires_at, data.version, bytes.size(),
                           std::min(offset, bytes.size()), bytes.substr(offset, size)},
                          shared_->last_version + 1);
}

void database::end_write(std::string_view key, item& data, key_change kind) {
  const auto view = hashed(key);
  renew_version(view, data);
  track(items_.find(view)->key, data);
  const bool became_empty = is_empty(data.value) || (has_field_expiries(data) && is_expired(data));
  if (became_empty)
    remove(view);
  notify(key, kind);
  if (became_empty && kind != key_change::unannounced)
    notify(key, key_change::removed);
}

std::uint64_t database::watch_version(std::string_view key) const {
  const auto* const found = find(key);
  return found ? with_field_expiry(std::max(found->version, touched_version_), *found, shared_->now)
               : shared_->watches.version_of({index_, hashed(key).hash});
}

std::uint64_t database::watch(std::string_view key) {
  return find(key) ? watch_version(key)
                   : shared_->watches.watch({index_, hashed(key).hash}, ++shared_->last_version);
}

void database::touch_all() {
  touched_version_ = ++shared_->last_version;
  shared_->watches.invalidate_if(
      [this](watch_table::key_id key) { return key.database == index_ && has_key_with_hash(key.hash); });
}

bool database::has_key_with_hash(std::uint64_t hash) const {
  for (auto next = items_.lower_bound(hashed_key_view(hash)); next != items_.end() && next->key.hash == hash;
       ++next)
    if (!is_expired(*next->value))
      return true;
  return false;
}

void database::track(const hashed_key& key, const item& data) {
  const auto cost = memory_cost(key, data);
  bytes_ += cost;
  if (has_field_expiries(data)) {
    hash_expires_.insert(key, data);
    shared_->earliest_expiry = std::min(shared_->earliest_expiry, hash_expires_.first_due_time());
  } else if (data.expires_at != max_wall_time) {
    expires_.insert({data.expires_at, key});
    shared_->earliest_expiry = std::min(shared_->earliest_expiry, data.expires_at);
  }
  if (const auto time = deadline(data); time != max_wall_time)
    add_expiring_bytes(time, cost);
}

void database::add_expiring_bytes(wall_time time, std::size_t bytes) {
  if (expiring_.find(time))
    expiring_.update(time, [bytes](std::size_t& sum) { sum += bytes; });
  else
    expiring_.insert(time, bytes);
}

void database::untrack(const hashed_key& key, const item& data) {
  const auto cost = memory_cost(key, data);
  bytes_ -= cost;
  if (has_field_expiries(data))
    hash_expires_.erase(key, data);
  else if (data.expires_at != max_wall_time)
    expires_.erase(expire_entry{data.expires_at, key});
  const auto time = deadline(data);
  if (time == max_wall_time)
    return;
  if (existing(expiring_.find(time)).value > cost)
    expiring_.update(time, [cost](std::size_t& sum) { sum -= cost; });
  else
    expiring_.erase(time);
}

wall_time database::active_expire(std::size_t max_keys) {
  for (; !expires_.empty(); --max_keys) {
    const auto first = expires_.at(0).key;
    if (first.time > shared_->now || max_keys == 0)
      return std::min(first.time, hash_expires_.first_due_time());
    remove(first.key);
    shared_->counters.expired_keys += !is_hidden();
    notify(first.key.view(), key_change::expired);
  }
  return hash_expires_.first_due_time();
}

void database::expire_fields(std::size_t max_fields) {
  while (max_fields > 0 && has_overdue_fields(shared_->now)) {
    const auto key = hash_expires_.first().key;
    if (const auto& stored = *items_.find(key)->value; is_expired(stored)) {
      remove_expired_hash(key, stored);
      --max_fields;
      continue;
    }
    auto& data = begin_write(key.view()); // keeps its version: no command can see this change
    const auto erased = data.value.as<hash>()->erase_expired(shared_->now, max_fields);
    max_fields -= erased;
    count_expired_fields(erased);
    track(key, data);
    notify(key.view(), key_change::fields_expired);
  }
}

void database::remove_expired_hash(const hashed_key& key, const item& data) {
  const bool has_key_expired = deadline(data) == data.expires_at;
  shared_->counters.expired_keys += has_key_expired && !shared_->undo.is_active() && !is_hidden();
  count_expired_fields(has_key_expired ? 0 : element_count(data.value));
  remove(key);
  if (!is_hidden())
    shared_->events.key_became_invisible(key.view());
  notify(key.view(), has_key_expired ? key_change::expired : key_change::fields_expired);
  if (!has_key_expired)
    notify(key.view(), key_change::removed);
}

void database::report_expiring(wall_time until) const {
  auto& events = shared_->events;
  for (auto rank = count_expired(expires_, shared_->now);
       rank < expires_.size() && events.wants_modified_keys(); ++rank) {
    const auto next = expires_.at(rank).key;
    if (next.time > until)
      return;
    events.key_became_invisible(next.key.view());
  }
}

std::size_t database::used_bytes() const {
  if (shared_->earliest_expiry > shared_->now)
    return bytes_;
  return bytes_ - expiring_.rank(wall_time{shared_->now.ms + 1});
}

std::size_t database::used_bytes(std::string_view key) const {
  return used_bytes(existing(items_.find(hashed(key))));
}

std::size_t database::used_bytes(const item_table::entry& entry) {
  return memory_cost(entry.key, *entry.value);
}

void database::append(hashed_key key, item data) { insert(std::move(key), shared_item(std::move(data))); }

void database::swap_contents(database& other) noexcept {
  std::swap(items_, other.items_);
  std::swap(expires_, other.expires_);
  std::swap(hash_expires_, other.hash_expires_);
  std::swap(expiring_, other.expiring_);
  std::swap(bytes_, other.bytes_);
  std::swap(touched_version_, other.touched_version_);
}

// ---- slots

bool database::try_untrack(const item_table::bucket& erased) {
  constexpr std::size_t reads_per_index_update = 16; // about their ratio in time
  if (erased.size() > reads_per_index_update * items_.size())
    return false;
  const auto has_ttl = [](const item& data) {
    return data.expires_at != max_wall_time || has_field_expiries(data);
  };
  std::size_t keys_with_ttl = 0;
  for (auto next = erased.begin(); next != erased.end(); ++next) {
    item_table::prefetch_group(next, erased);
    if (has_ttl(*next->value))
      ++keys_with_ttl;
    else
      bytes_ -= used_bytes(*next);
  }
  if (keys_with_ttl > items_.size())
    return false;
  // In the order of the expiry index, a removal finds most of its path in the cache.
  constexpr std::size_t max_batch_keys = 16'384;
  using timed_entry = std::pair<wall_time, const item_table::entry*>;
  std::vector<timed_entry> batch;
  for (auto next = erased.begin(); keys_with_ttl > 0; keys_with_ttl -= batch.size()) {
    for (batch.clear(); batch.size() < std::min(keys_with_ttl, max_batch_keys); ++next) {
      item_table::prefetch_group(next, erased);
      if (has_ttl(*next->value))
        batch.emplace_back(next->value->expires_at, &*next);
    }
    std::ranges::stable_sort(batch, {}, &timed_entry::first);
    for (const auto& [time, entry] : batch)
      untrack(entry->key, *entry->value);
  }
  return true;
}

/// Frees the old indexes at once, so that the new ones need no further memory.
void database::track_all() {
  expires_ = {};
  hash_expires_ = {};
  expiring_ = {};
  bytes_ = 0;
  for (const auto& entry : items_)
    track(entry.key, *entry.value);
}

void database::erase_slot(cluster::hash_slot slot) {
  save_contents_for_undo();
  auto erased = items_.extract_slot(slot);
  if (!try_untrack(erased))
    track_all();
  shared_->lazy_free.add(std::move(erased));
  shared_->watches.invalidate_if([slot](watch_table::key_id key) { return slot_of_hash(key.hash) == slot; });
}

void database::replace_slot(cluster::hash_slot slot, database& source) {
  erase_slot(slot);
  source.save_contents_for_undo();
  items_.insert_slot(source.items_.extract_slot(slot));
  expects(source.items_.empty());
  bytes_ += source.bytes_;
  if (expires_.size() < source.expires_.size())
    std::swap(expiring_, source.expiring_);
  source.expiring_.for_each([this](const auto& sum) { add_expiring_bytes(sum.key, sum.value); });
  merge_indexes(expires_, source.expires_);
  hash_expires_.merge(source.hash_expires_);
  source.drop_contents();
}

// ---- undo

void database::save_contents_for_undo() {
  if (shared_->undo.is_active())
    shared_->undo.add(undo_log::flushed_database{
        index_,
        boxed<undo_log::flushed_database::contents>({items_, expires_, hash_expires_, expiring_, bytes_})});
}

void database::save_for_undo(const item_table::entry& slot) {
  if (shared_->undo.protects(*slot.value))
    shared_->undo.add(undo_log::replaced_item{index_, slot.key, slot.value});
}

void database::renew_version(const hashed_key_view& key, item& data) {
  const auto version = ++shared_->last_version;
  if (shared_->undo.is_active())
    shared_->undo.shrink_record(index_, key, data, version);
  data.version = version;
}

void database::undo(undo_log::replaced_item& change) {
  if (change.patch) {
    auto& newer = existing(items_.find_mutable(change.key)).value.mutate().value;
    existing(packed_elements(change.old.value().mutate().value)) =
        change.patch->restore(existing(packed_elements(newer)));
  }
  if (items_.find(change.key))
    extract(change.key); // freeing it costs no more than the changes did
  if (change.old)
    insert(change.key, std::move(*change.old));
}

void database::undo(undo_log::patched_string& change) {
  auto stored = extract(change.key);
  auto& data = stored.mutate();
  data.expires_at = change.expires_at;
  data.version = change.version;
  auto& bytes = existing(data.value.as<byte_string>());
  bytes.resize(change.size);
  bytes.write_at(change.offset, change.bytes);
  insert(change.key, std::move(stored));
}

void database::undo(undo_log::flushed_database& change) {
  drop_contents();
  items_ = std::move(change.old->items);
  expires_ = std::move(change.old->expires);
  hash_expires_ = std::move(change.old->hash_expires);
  expiring_ = std::move(change.old->expiring);
  bytes_ = change.old->bytes;
}

} // namespace troupe::store
