#include "server/store/databases/hash_expiry_index.hpp"

namespace troupe::store {

void merge_indexes(expire_index& target, expire_index& source) {
  if (target.size() < source.size())
    std::swap(target, source);
  constexpr std::size_t batch_size = 4'096; // each is freed before the next is copied
  while (!source.empty())
    for (const auto& entry : source.split_front(std::min(source.size(), batch_size)))
      target.insert(entry.key);
}

void hash_expiry_index::insert(const hashed_key& key, const item& data) {
  by_due_time_.insert({due_time(data), key});
  by_deadline(data).insert({deadline(data), key});
}

void hash_expiry_index::erase(const hashed_key& key, const item& data) {
  by_due_time_.erase(expire_entry{due_time(data), key});
  by_deadline(data).erase(expire_entry{deadline(data), key});
}

void hash_expiry_index::merge(hash_expiry_index& source) {
  merge_indexes(by_due_time_, source.by_due_time_);
  merge_indexes(with_key_ttl_, source.with_key_ttl_);
  merge_indexes(without_key_ttl_, source.without_key_ttl_);
}

void hash_expiry_index::clear(lazy_free_queue& queue) {
  for (auto* const index : {&by_due_time_, &with_key_ttl_, &without_key_ttl_})
    queue.add(std::exchange(*index, {}));
}

} // namespace troupe::store
