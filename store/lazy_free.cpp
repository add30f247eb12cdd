#include "store/lazy_free.hpp"

namespace troupe::store {

namespace {

/// Values with at most this many elements are freed immediately.
constexpr std::size_t lazy_free_threshold = 64;

} // namespace

void lazy_free_queue::add(value val) {
  if (element_count(val) > lazy_free_threshold)
    values_.push_back(std::move(val));
}

void lazy_free_queue::add(shared_item stored) {
  if (!stored.is_shared())
    add(std::move(stored.mutate().value));
}

void lazy_free_queue::drain(std::size_t elements) {
  std::size_t freed = 0;
  while (freed < elements && !empty()) {
    if (!values_.empty()) {
      freed += free_step(values_.back());
      if (element_count(values_.back()) == 0)
        values_.pop_back();
    } else if (!tables_.empty()) {
      freed += tables_.back().free_step([this](shared_item& stored) { add(std::move(stored)); });
      if (tables_.back().empty())
        tables_.pop_back();
    } else {
      freed += expire_indexes_.back().free_step([](unit) {});
      if (expire_indexes_.back().empty())
        expire_indexes_.pop_back();
    }
  }
}

} // namespace troupe::store
