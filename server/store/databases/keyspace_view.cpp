#include "server/store/databases/keyspace_view.hpp"

#include "protocol/invariant.hpp"

#include <algorithm>

namespace troupe::store {

keyspace_view::keyspace_view(std::span<const database> databases, db_context* owner) : owner_(owner) {
  // In a shard, all keys with the same hash tag are in one bucket. It must still be released bit by bit.
  constexpr std::size_t max_part_items = 16'384;
  std::size_t data_bytes = 0;
  for (const auto& source : databases) {
    for (auto items : source.items().buckets()) {
      while (items.size() > max_part_items)
        parts_.push_back({sizes_.size(), items.split_front(max_part_items)});
      parts_.push_back({sizes_.size(), std::move(items)});
    }
    sizes_.push_back(source.items().size());
    data_bytes += source.allocated_bytes();
  }
  if (owner_ != nullptr)
    register_with_owner(data_bytes);
}

keyspace_view::keyspace_view(const database& source, cluster::hash_slot slot, db_context& owner)
    : owner_(&owner) {
  parts_.push_back({0, source.items().copy_slot(slot)});
  sizes_.push_back(slot_items().size());
  register_with_owner(source.allocated_bytes());
}

void keyspace_view::register_with_owner(std::size_t data_bytes) {
  // A snapshot keeps pace with the writes, and so stays below this; see `replicated_state::is_part_overdue`.
  allowance_ = owner_->min_view_allowance + data_bytes / 3;
  owner_->views.push_back(this);
}

keyspace_view::~keyspace_view() {
  if (owner_ == nullptr)
    return;
  std::erase(owner_->views, this);
  release_lazily();
}

const item_table::entry* keyspace_view::next(pass kind) {
  require(!is_dropped_, "a view is read after it was dropped");
  auto& [index, cursor] = position_;
  for (; index < parts_.size(); ++index, cursor.reset()) {
    auto& current = parts_[index];
    if (cursor)
      ++*cursor;
    else
      cursor = current.items.begin();
    if (*cursor != current.items.end()) {
      item_table::prefetch_group(*cursor, current.items);
      return &**cursor;
    }
    if (kind == pass::last)
      release(current);
  }
  return nullptr;
}

/// This takes less time than reading the part did. Only large collections are left to the queue.
void keyspace_view::release(part& passed) {
  if (owner_ == nullptr)
    return;
  const auto before = owner_->gauges.heap_bytes();
  while (!passed.items.empty())
    passed.items.free_step([this](shared_item& stored) { owner_->lazy_free.add(std::move(stored)); });
  add_retained(owner_->gauges.heap_bytes() - before);
}

/// The view may hold the last reference to a whole database.
void keyspace_view::release_lazily() {
  for (auto& unread : std::exchange(parts_, {}))
    owner_->lazy_free.add(std::move(unread.items));
}

void keyspace_view::add_retained(std::int64_t bytes) {
  retained_bytes_ = std::max<std::int64_t>(retained_bytes_ + bytes, 0);
}

void keyspace_view::make_room(std::size_t bytes) {
  if (is_dropped_ || static_cast<std::size_t>(retained_bytes_) + bytes <= allowance_)
    return;
  is_dropped_ = true;
  if (bytes > 0)
    for (auto& unread : parts_)
      release(unread);
  release_lazily();
}

} // namespace troupe::store
