#include "store/garbage.hpp"

namespace troupe::kv {

namespace {

/// Values with at most this many elements are freed immediately.
constexpr std::size_t few_elements = 64;

} // namespace

void garbage::add(value v) {
  if (elements_of(v) > few_elements)
    values_.push_back(std::move(v));
}

void garbage::add(shared_item i) {
  if (!i.is_shared())
    add(std::move(i.change().value));
}

void garbage::free_some(std::size_t elements) {
  std::size_t freed = 0;
  while (freed < elements && !empty()) {
    if (!values_.empty()) {
      freed += shed(values_.back());
      if (elements_of(values_.back()) == 0)
        values_.pop_back();
    } else if (!tables_.empty()) {
      freed += tables_.back().shed([this](shared_item& i) { add(std::move(i)); });
      if (tables_.back().empty())
        tables_.pop_back();
    } else {
      freed += endings_.back().shed([](nothing) {});
      if (endings_.back().empty())
        endings_.pop_back();
    }
  }
}

} // namespace troupe::kv
