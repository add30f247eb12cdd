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
  data_bytes_ = data_bytes;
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
    passed.items.free_step([this](item_record& stored) { owner_->lazy_free.add(std::move(stored)); });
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

void keyspace_view::make_room(db_context& owner, std::uint64_t bytes) {
  if (std::ranges::all_of(owner.views, &keyspace_view::is_dropped))
    return;
  const auto level = owner.gauges.budget->level_after(bytes);
  const bool must_drop_all = level >= memory_level::critical && bytes > 0;
  for (auto* const view : owner.views)
    if (!view->is_dropped_ &&
        (must_drop_all || std::cmp_greater(view->retained_bytes_, view->allowance(level)))) {
      view->drop();
      // Until it is freed, the old data shares nodes with the new, and writes keep copying them.
      if (bytes > 0 || level != memory_level::ok)
        owner.lazy_free.drain(SIZE_MAX);
    }
}

/// A snapshot keeps pace with the writes, and so stays below the first allowance; see
/// `replicated_state::is_part_overdue`. When memory is short, a view that holds little is not the cause.
std::size_t keyspace_view::allowance(memory_level level) const {
  const auto minimum = owner_->min_view_allowance;
  return level == memory_level::ok ? minimum + data_bytes_ / 3 : minimum / 2 + data_bytes_ / 64;
}

bool keyspace_view::has_room(const db_context& owner) {
  return std::ranges::all_of(owner.views, [&owner](const keyspace_view* view) {
    const auto bytes = view->allowance(memory_level::ok);
    return view->is_dropped_ || (std::cmp_less(view->retained_bytes_, bytes / 4 * 3) &&
                                 owner.gauges.budget->level_after(bytes) == memory_level::ok);
  });
}

void keyspace_view::drop() {
  is_dropped_ = true;
  release_lazily();
}

} // namespace troupe::store
