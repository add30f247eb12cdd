#include "server/store/databases/expiry_index.hpp"

namespace troupe::store {

std::size_t expiry_index::count_until(wall_time now) const {
  return empty() ? 0 : keys_.rank(wall_time{now.ms + 1});
}

std::size_t expiry_index::memory_until(wall_time now) const {
  return empty() ? 0 : keys_.sum_before(wall_time{now.ms + 1});
}

void expiry_index::insert(const entry& added) { keys_.insert(added.key, added.value); }

void expiry_index::insert_all(std::span<entry> added) {
  const auto is_before = [](const entry& a, const entry& b) { return a.sort_key() < b.sort_key(); };
  if (!std::ranges::is_sorted(added, is_before))
    std::ranges::sort(added, is_before);
  for (const auto& next : added)
    insert(next);
}

void expiry_index::erase(wall_time time, const item_table::entry& key) {
  expects(keys_.erase(timed_record{time, key.sort_key()}).value.record == key.value.where());
}

void expiry_index::merge(expiry_index& source) {
  if (size() < source.size())
    std::swap(keys_, source.keys_);
  constexpr std::size_t batch_size = 4'096; // each is freed before the next is copied
  while (!source.empty())
    for (const auto& next : source.keys_.split_front(std::min(source.size(), batch_size)))
      insert(next);
}

std::size_t expiry_index::free_step() {
  return keys_.free_step([](const measured_record&) {});
}

} // namespace troupe::store
