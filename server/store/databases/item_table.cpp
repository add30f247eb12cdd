#include "server/store/databases/item_table.hpp"

#include <array>
#include <vector>

namespace troupe::store {

void item_table::prefetch(std::span<const hashed_key_view> keys) const {
  if (empty())
    return;
  std::vector<bucket::descent> descents;
  descents.reserve(keys.size());
  for (const auto& key : keys)
    descents.emplace_back(buckets_[bucket_of(key.hash)]);
  for (bool has_moved = true; has_moved;) {
    has_moved = false;
    for (std::size_t n = 0; n < keys.size(); ++n)
      has_moved |= descents[n].step(keys[n]);
  }
  std::vector<const entry*> entries;
  entries.reserve(keys.size());
  for (std::size_t n = 0; n < keys.size(); ++n) {
    // Comparing the bytes of a key would wait for another miss.
    const auto leaf = descents[n].entries();
    const auto hash = keys[n].hash;
    const auto found = std::ranges::find(leaf, hash, [](const entry& stored) { return stored.key.hash; });
    if (found != leaf.end())
      entries.push_back(&*found);
  }
  prefetch_entries(entries);
}

void item_table::prefetch_entries(std::span<const entry* const> entries) {
  for (const auto* const stored : entries)
    stored->value.prefetch();
  constexpr std::size_t max_prefetched_bytes = 512; // the hardware notices a longer sequential access
  for (const auto* const stored : entries)
    if (const auto text = stored->value->value.as<byte_string>())
      store::prefetch(text->first_page().data(), std::min(text->size(), max_prefetched_bytes));
}

void item_table::prefetch_group(bucket::iterator next, const bucket& entries) {
  constexpr std::size_t group_size = 16;
  if (next.rank() % group_size != 0)
    return;
  std::array<const entry*, group_size> group{};
  std::size_t count = 0;
  for (; count < group_size && next != entries.end(); ++next)
    group[count++] = &*next;
  prefetch_entries({group.data(), count});
}

void item_table::grow_to(std::size_t size) {
  constexpr std::size_t max_load_factor = 8; // average keys per bucket that triggers a split
  if (buckets_.empty())
    buckets_.insert(0, {});
  while (size > max_load_factor * buckets_.size() && buckets_.size() < max_buckets)
    split();
}

void item_table::insert(entry added) {
  grow_to(size_ + 1);
  auto& target = buckets_.mutate(bucket_of(added.key.hash));
  target.insert(added.key, std::move(added.value));
  ++size_;
}

void item_table::split() {
  cow_array<bucket> new_buckets;
  --shift_;
  for (std::size_t n = 0; n < buckets_.size(); ++n) {
    auto upper_half = std::move(buckets_.mutate(n));
    const hashed_key_view middle(std::uint64_t{2 * n + 1} << shift_);
    new_buckets.insert(2 * n, upper_half.split_front(upper_half.rank(middle)));
    new_buckets.insert(2 * n + 1, std::move(upper_half));
  }
  buckets_ = std::move(new_buckets);
}

item_table::entry item_table::erase(const hashed_key_view& key) {
  expects(!empty());
  auto erased = buckets_.mutate(bucket_of(key.hash)).erase(key);
  if (--size_ == 0)
    *this = {};
  return erased;
}

item_table::bucket item_table::copy_slot(cluster::hash_slot slot) const {
  if (empty())
    return {};
  auto rest = buckets_[bucket_of(start_of_slot(slot).hash)];
  rest.split_front(rest.rank(start_of_slot(slot)));
  return rest.split_front(rest.rank(start_of_slot(slot + 1U)));
}

item_table::bucket item_table::extract_slot(cluster::hash_slot slot) {
  if (empty())
    return {};
  auto& target = buckets_.mutate(bucket_of(start_of_slot(slot).hash));
  const auto first = target.rank(start_of_slot(slot));
  const auto count = target.rank(start_of_slot(slot + 1U)) - first;
  if (count == 0)
    return {};
  auto rest = std::exchange(target, {});
  target = rest.split_front(first);
  auto extracted = rest.split_front(count);
  target.append(std::move(rest));
  size_ -= count;
  if (size_ == 0)
    *this = {};
  return extracted;
}

void item_table::insert_slot(bucket entries) {
  if (entries.empty())
    return;
  size_ += entries.size();
  grow_to(size_);
  const auto start = start_of_slot(slot_of_hash(entries.at(0).key.hash));
  auto& target = buckets_.mutate(bucket_of(start.hash));
  auto rest = std::exchange(target, {});
  target = rest.split_front(rest.rank(start));
  target.append(std::move(entries));
  target.append(std::move(rest));
}

item_table::iterator item_table::iterator_at(std::size_t rank) const {
  expects(rank < size());
  std::size_t index = 0;
  for (; rank >= buckets_[index].size(); ++index)
    rank -= buckets_[index].size();
  return {*this, index, rank};
}

item_table::iterator item_table::lower_bound(const hashed_key_view& key) const {
  if (empty() || key.hash >> hash_bits != 0)
    return end();
  const auto index = bucket_of(key.hash);
  return {*this, index, buckets_[index].rank(key)};
}

} // namespace troupe::store
