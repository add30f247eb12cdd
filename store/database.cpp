#include "store/database.hpp"

#include "store/lua/meter.hpp"

namespace troupe::kv {

namespace {

/// Includes the item's table entry.
std::size_t cost(const name& key, const item& i) {
  constexpr std::size_t place_in_table = sizeof(item_table::entry) * 3 / 2;
  return sizeof(item) + allocation_overhead + place_in_table + key.bytes.outside_bytes() + bytes_of(i.value);
}

/// A buffer is reused if the new string fits and fills at least half of it.
bool is_fitting(const std::string& room, std::size_t bytes) {
  return bytes <= room.capacity() && bytes >= room.capacity() / 2;
}

} // namespace

std::size_t database::due() const {
  return endings_.empty() ? 0 : endings_.rank(wall_time{around_->now.ms + 1});
}

wall_time database::next_ending() const {
  if (endings_.empty())
    return end_of_time;
  if (const auto first = endings_.at(0).key.time; first > around_->now)
    return first;
  const auto next = due();
  return next < endings_.size() ? endings_.at(next).key.time : end_of_time;
}

const item* database::find(std::string_view key) const {
  const auto* const found = items_.find(name_view(key));
  return found && !is_due(*found->value) ? &*found->value : nullptr;
}

void database::put(std::string_view key, value v, wall_time ends) {
  store(key, std::move(v), ends);
  tell(key, change::written);
}

void database::put_string(std::string_view key, std::string_view bytes, wall_time ends) {
  replace(key, ends, [&](value& old) {
    auto* const room = old.as<std::string>();
    if (room && is_fitting(*room, bytes.size()))
      room->assign(bytes);
    else
      around_->discarded.add(std::exchange(old, std::string(bytes)));
  });
  tell(key, change::written);
}

void database::store(std::string_view key, value v, wall_time ends) {
  replace(key, ends, [&](value& old) { around_->discarded.add(std::exchange(old, std::move(v))); });
}

template <class Fill>
void database::replace(std::string_view key, wall_time ends, Fill fill) {
  const name_view view(key);
  auto* const place = items_.change(view);
  if (!place || is_due(*place->value))
    around_->watches.invalidate({number_, view.hash});
  if (place)
    forget(place->key, *place->value);
  // An item that is shared with a snapshot must not be modified.
  auto kept = place && !place->value.is_shared() ? std::move(place->value) : shared_item({});
  auto& i = kept.change();
  fill(i.value);
  i.ends = ends;
  i.version = ++around_->last_version;
  if (place) {
    remember(place->key, i);
    place->value = std::move(kept);
    return;
  }
  const name stored(view);
  remember(stored, i);
  items_.insert(stored, std::move(kept));
  tell(key, change::made);
}

bool database::erase(std::string_view key) {
  if (!find(key))
    return false;
  remove(name_view(key));
  tell(key, change::removed);
  return true;
}

void database::remove(const name_view& key) {
  auto* const place = items_.change(key);
  forget(place->key, *place->value);
  auto removed = std::move(place->value);
  items_.erase(key);
  around_->discarded.add(std::move(removed));
}

item database::take(std::string_view key) {
  const name_view view(key);
  auto* const place = items_.change(view);
  forget(place->key, *place->value);
  auto taken = std::move(place->value);
  items_.erase(view);
  tell(key, change::taken);
  return std::move(taken.change());
}

void database::clear() {
  around_->discarded.add(std::exchange(items_, {}));
  around_->discarded.add(std::exchange(endings_, {}));
  bytes_ = 0;
  if (around_->listener)
    around_->listener->all_changed();
}

void database::set_ending(std::string_view key, wall_time ends) {
  auto* const place = items_.change(name_view(key));
  auto& i = place->value.change();
  forget(place->key, i);
  i.ends = ends;
  i.version = ++around_->last_version;
  remember(place->key, i);
  tell(key, ends == end_of_time ? change::lost_end : change::got_end);
}

item& database::begin_change(std::string_view key) {
  auto* const place = items_.change(name_view(key));
  auto& i = place->value.change();
  forget(place->key, i);
  return i;
}

void database::end_change(std::string_view key, item& i) {
  const name_view view(key);
  i.version = ++around_->last_version;
  remember(items_.find(view)->key, i);
  const bool is_gone = is_empty(i.value);
  if (is_gone)
    remove(view);
  tell(key, change::written);
  if (is_gone)
    tell(key, change::removed);
}

std::uint64_t database::watch_version(std::string_view key) const {
  const auto* const found = find(key);
  return found ? std::max(found->version, touched_version_)
               : around_->watches.version_of({number_, hash_of(key)});
}

std::uint64_t database::watch(std::string_view key) {
  return find(key) ? watch_version(key)
                   : around_->watches.watch({number_, hash_of(key)}, ++around_->last_version);
}

void database::touch_all() {
  touched_version_ = ++around_->last_version;
  script::charge(script::meter::for_entry * around_->watches.markers().size());
  around_->watches.invalidate_if(
      [this](watch_table::key_id key) { return key.database == number_ && has_key_with_hash(key.hash); });
}

bool database::has_key_with_hash(std::uint64_t hash) const {
  for (auto next = items_.lower_bound(name_view(hash)); next != items_.end() && next->key.hash == hash;
       ++next)
    if (!is_due(*next->value))
      return true;
  return false;
}

void database::remember(const name& key, const item& i) {
  const auto bytes = cost(key, i);
  bytes_ += bytes;
  around_->net_stored_bytes += static_cast<std::int64_t>(bytes);
  if (i.ends == end_of_time)
    return;
  endings_.insert({i.ends, key});
  around_->first_ending = std::min(around_->first_ending, i.ends);
}

void database::forget(const name& key, const item& i) {
  const auto bytes = cost(key, i);
  bytes_ -= bytes;
  if (!is_due(i))
    around_->net_stored_bytes -= static_cast<std::int64_t>(bytes);
  if (i.ends != end_of_time)
    endings_.erase(ending{i.ends, key});
}

wall_time database::remove_due(std::size_t most) {
  for (; !endings_.empty(); --most) {
    const auto first = endings_.at(0).key;
    if (first.time > around_->now || most == 0)
      return first.time;
    remove(first.key);
    tell(first.key.view(), change::expired);
  }
  return end_of_time;
}

std::size_t database::used_bytes(std::string_view key) const {
  const auto* const found = items_.find(name_view(key));
  return cost(found->key, *found->value);
}

void database::append(name key, item i) {
  remember(key, i);
  items_.insert(std::move(key), shared_item(std::move(i)));
}

void database::swap(database& other) noexcept {
  std::swap(items_, other.items_);
  std::swap(endings_, other.endings_);
  std::swap(bytes_, other.bytes_);
  std::swap(touched_version_, other.touched_version_);
}

void database::let_go() {
  while (!items_.empty())
    items_.shed([this](shared_item& i) { around_->discarded.add(std::move(i)); });
  endings_ = {};
  bytes_ = 0;
}

} // namespace troupe::kv
