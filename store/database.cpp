#include "store/database.hpp"

#include "store/lua/step_budget.hpp"

namespace troupe::store {

namespace {

/// Includes the item's table entry.
std::size_t memory_cost(const hashed_key& key, const item& data) {
  constexpr std::size_t table_entry_bytes = sizeof(item_table::entry) * 3 / 2;
  return sizeof(item) + allocation_overhead + table_entry_bytes + key.bytes.heap_bytes() +
         value_bytes(data.value);
}

/// A buffer is reused if the new string fits and fills at least half of it.
bool can_reuse_buffer(const std::string& buffer, std::size_t bytes) {
  return bytes <= buffer.capacity() && bytes >= buffer.capacity() / 2;
}

} // namespace

std::size_t database::expired_count() const {
  return expires_.empty() ? 0 : expires_.rank(wall_time{shared_->now.ms + 1});
}

wall_time database::next_expiry() const {
  if (expires_.empty())
    return max_wall_time;
  if (const auto first = expires_.at(0).key.time; first > shared_->now)
    return first;
  const auto next = expired_count();
  return next < expires_.size() ? expires_.at(next).key.time : max_wall_time;
}

const item* database::find(std::string_view key) const {
  const auto* const found = items_.find(hashed_key_view(key));
  return found && !is_expired(*found->value) ? &*found->value : nullptr;
}

void database::put(std::string_view key, value val, wall_time expires_at) {
  assign(key, std::move(val), expires_at);
  notify(key, key_change::written);
}

void database::put_string(std::string_view key, std::string_view bytes, wall_time expires_at) {
  replace(key, expires_at, [&](value& old) {
    auto* const buffer = old.as<std::string>();
    if (buffer && can_reuse_buffer(*buffer, bytes.size()))
      buffer->assign(bytes);
    else
      shared_->lazy_free.add(std::exchange(old, std::string(bytes)));
  });
  notify(key, key_change::written);
}

void database::assign(std::string_view key, value val, wall_time expires_at) {
  replace(key, expires_at, [&](value& old) { shared_->lazy_free.add(std::exchange(old, std::move(val))); });
}

template <class Fill>
void database::replace(std::string_view key, wall_time expires_at, Fill fill) {
  const hashed_key_view view(key);
  auto* const slot = items_.find_mutable(view);
  const bool is_new = !slot || is_expired(*slot->value);
  if (is_new)
    shared_->watches.invalidate({index_, view.hash});
  if (slot)
    untrack(slot->key, *slot->value);
  // An item that is shared with a snapshot must not be modified.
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
  const hashed_key owned_key(view);
  track(owned_key, data);
  items_.insert(owned_key, std::move(owned));
  notify(key, key_change::created);
}

bool database::erase(std::string_view key) {
  if (!find(key))
    return false;
  remove(hashed_key_view(key));
  notify(key, key_change::removed);
  return true;
}

void database::remove(const hashed_key_view& key) {
  auto* const slot = items_.find_mutable(key);
  untrack(slot->key, *slot->value);
  auto removed = std::move(slot->value);
  items_.erase(key);
  shared_->lazy_free.add(std::move(removed));
}

item database::take(std::string_view key) {
  const hashed_key_view view(key);
  auto* const slot = items_.find_mutable(view);
  untrack(slot->key, *slot->value);
  auto taken = std::move(slot->value);
  items_.erase(view);
  notify(key, key_change::moved);
  return std::move(taken.mutate());
}

void database::clear() {
  shared_->lazy_free.add(std::exchange(items_, {}));
  shared_->lazy_free.add(std::exchange(expires_, {}));
  bytes_ = 0;
  shared_->events.all_keys_changed();
}

void database::set_expire(std::string_view key, wall_time expires_at) {
  auto* const slot = items_.find_mutable(hashed_key_view(key));
  auto& data = slot->value.mutate();
  untrack(slot->key, data);
  data.expires_at = expires_at;
  data.version = ++shared_->last_version;
  track(slot->key, data);
  notify(key, expires_at == max_wall_time ? key_change::persisted : key_change::expire_set);
}

item& database::begin_write(std::string_view key) {
  auto* const slot = items_.find_mutable(hashed_key_view(key));
  auto& data = slot->value.mutate();
  untrack(slot->key, data);
  return data;
}

void database::end_write(std::string_view key, item& data) {
  const hashed_key_view view(key);
  data.version = ++shared_->last_version;
  track(items_.find(view)->key, data);
  const bool became_empty = is_empty(data.value);
  if (became_empty)
    remove(view);
  notify(key, key_change::written);
  if (became_empty)
    notify(key, key_change::removed);
}

std::uint64_t database::watch_version(std::string_view key) const {
  const auto* const found = find(key);
  return found ? std::max(found->version, touched_version_)
               : shared_->watches.version_of({index_, hash_of(key)});
}

std::uint64_t database::watch(std::string_view key) {
  return find(key) ? watch_version(key)
                   : shared_->watches.watch({index_, hash_of(key)}, ++shared_->last_version);
}

void database::touch_all() {
  touched_version_ = ++shared_->last_version;
  lua::charge(lua::step_budget::entry_cost * shared_->watches.markers().size());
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
  const auto bytes = memory_cost(key, data);
  bytes_ += bytes;
  shared_->net_stored_bytes += static_cast<std::int64_t>(bytes);
  if (data.expires_at == max_wall_time)
    return;
  expires_.insert({data.expires_at, key});
  shared_->earliest_expiry = std::min(shared_->earliest_expiry, data.expires_at);
}

void database::untrack(const hashed_key& key, const item& data) {
  const auto bytes = memory_cost(key, data);
  bytes_ -= bytes;
  if (!is_expired(data))
    shared_->net_stored_bytes -= static_cast<std::int64_t>(bytes);
  if (data.expires_at != max_wall_time)
    expires_.erase(expire_entry{data.expires_at, key});
}

wall_time database::active_expire(std::size_t max_keys) {
  for (; !expires_.empty(); --max_keys) {
    const auto first = expires_.at(0).key;
    if (first.time > shared_->now || max_keys == 0)
      return first.time;
    remove(first.key);
    notify(first.key.view(), key_change::expired);
  }
  return max_wall_time;
}

std::size_t database::used_bytes(std::string_view key) const {
  const auto* const found = items_.find(hashed_key_view(key));
  return memory_cost(found->key, *found->value);
}

void database::append(hashed_key key, item data) {
  track(key, data);
  items_.insert(std::move(key), shared_item(std::move(data)));
}

void database::swap(database& other) noexcept {
  std::swap(items_, other.items_);
  std::swap(expires_, other.expires_);
  std::swap(bytes_, other.bytes_);
  std::swap(touched_version_, other.touched_version_);
}

void database::release() {
  while (!items_.empty())
    items_.free_step([this](shared_item& data) { shared_->lazy_free.add(std::move(data)); });
  expires_ = {};
  bytes_ = 0;
}

} // namespace troupe::store
