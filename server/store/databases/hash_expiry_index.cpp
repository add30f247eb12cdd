#include "server/store/databases/hash_expiry_index.hpp"

namespace troupe::store {

void hash_expiry_index::insert(const item_table::entry& key, std::size_t memory) {
  const auto data = *key.value;
  by_due_time_.insert(expiry_index::entry_for(due_time(data), key, memory));
  by_deadline(data).insert(expiry_index::entry_for(deadline(data), key, memory));
}

void hash_expiry_index::erase(const item_table::entry& key) {
  const auto data = *key.value;
  by_due_time_.erase(due_time(data), key);
  by_deadline(data).erase(deadline(data), key);
}

void hash_expiry_index::merge(hash_expiry_index& source) {
  by_due_time_.merge(source.by_due_time_);
  with_key_ttl_.merge(source.with_key_ttl_);
  without_key_ttl_.merge(source.without_key_ttl_);
}

void hash_expiry_index::clear(lazy_free_queue& queue) {
  for (auto* const index : {&by_due_time_, &with_key_ttl_, &without_key_ttl_})
    queue.add(std::exchange(*index, {}));
}

} // namespace troupe::store
