#include "server/store/databases/watch_table.hpp"

namespace troupe::store {

std::uint64_t watch_table::version_of(key_id key) const {
  const auto* const found = watched_at_.find(key);
  return found ? markers_.find(found->value)->value.version : 0;
}

std::uint64_t watch_table::watch(key_id key, std::uint64_t fresh_version) {
  const auto existing = version_of(key);
  const auto version = existing != 0 ? existing : fresh_version;
  invalidate(key);
  if (markers_.size() == capacity)
    invalidate(markers_.at(0).value.key);
  insert(fresh_version, {key, version});
  return version;
}

void watch_table::invalidate(key_id key) {
  if (const auto* const found = watched_at_.find(key)) {
    markers_.erase(found->value);
    watched_at_.erase(key);
  }
}

void watch_table::invalidate_if(const std::function<bool(key_id)>& predicate) {
  const auto before = markers_;
  for (const auto& entry : before)
    if (predicate(entry.value.key))
      invalidate(entry.value.key);
}

bool watch_table::restore(std::uint64_t watched_at, marker restored) {
  const bool is_valid = markers_.size() < capacity && markers_.rank(watched_at) == markers_.size() &&
                        restored.version != 0 && !watched_at_.find(restored.key);
  if (is_valid)
    insert(watched_at, restored);
  return is_valid;
}

void watch_table::insert(std::uint64_t watched_at, marker added) {
  markers_.insert(watched_at, added);
  watched_at_.insert(added.key, watched_at);
}

} // namespace troupe::store
