#include "server/store/databases/lazy_free.hpp"

namespace troupe::store {

namespace {

/// Values with at most this many elements or pages are freed immediately.
constexpr std::size_t lazy_free_threshold = 64;

} // namespace

void lazy_free_queue::add(value val) {
  if (parts_to_free(val) > lazy_free_threshold)
    values_.push_back(std::move(val));
}

void lazy_free_queue::add(item_record stored) {
  if (!stored.is_shared() && !stored.has_string())
    add(stored.take_value());
}

void lazy_free_queue::drain(std::size_t elements) {
  // A step that only releases a shared subtree removes many elements at no cost. If they all counted, the
  // queue would fall behind writes that discard copies of large collections.
  const auto cost_of = [](std::size_t removed) { return removed <= lazy_free_threshold ? removed : 1; };
  std::size_t freed = 0;
  while (freed < elements && !empty()) {
    if (!values_.empty()) {
      freed += cost_of(free_step(values_.back()));
      if (parts_to_free(values_.back()) == 0)
        values_.pop_back();
    } else if (!tables_.empty()) {
      freed += cost_of(tables_.back().free_step([this](item_record& stored) { add(std::move(stored)); }));
      if (tables_.back().empty())
        tables_.pop_back();
    } else if (!buckets_.empty()) {
      freed += cost_of(buckets_.back().free_step([this](item_record& stored) { add(std::move(stored)); }));
      if (buckets_.back().empty())
        buckets_.pop_back();
    } else {
      freed += cost_of(expire_indexes_.back().free_step());
      if (expire_indexes_.back().empty())
        expire_indexes_.pop_back();
    }
  }
}

void lazy_free_queue::add(item_table table) {
  if (!table.empty())
    tables_.push_back(std::move(table));
}

void lazy_free_queue::add(item_table::bucket items) {
  if (!items.empty())
    buckets_.push_back(std::move(items));
}

void lazy_free_queue::add(expiry_index index) {
  if (!index.empty())
    expire_indexes_.push_back(std::move(index));
}

} // namespace troupe::store
