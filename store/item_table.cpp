#include "store/item_table.hpp"

namespace troupe::kv {

void item_table::insert(name key, shared_item i) {
  constexpr std::size_t most_together = 8; // average keys per bucket that triggers a split
  if (parts_.empty())
    parts_.insert(0, {});
  else if (size_ == most_together * parts_.size() && parts_.size() < most_parts)
    split();
  auto& together = parts_.change(place(key.hash));
  together.insert(std::move(key), std::move(i));
  ++size_;
}

void item_table::split() {
  shared_array<part> halves;
  --shift_;
  for (std::size_t n = 0; n < parts_.size(); ++n) {
    auto back = std::move(parts_.change(n));
    const name_view middle(std::uint64_t{2 * n + 1} << shift_);
    halves.insert(2 * n, back.cut_front(back.rank(middle)));
    halves.insert(2 * n + 1, std::move(back));
  }
  parts_ = std::move(halves);
}

void item_table::erase(const name_view& key) {
  parts_.change(place(key.hash)).erase(key);
  if (--size_ == 0)
    *this = {};
}

item_table::iterator item_table::from(std::size_t rank) const {
  std::size_t n = 0;
  for (; rank >= parts_[n].size(); ++n)
    rank -= parts_[n].size();
  return {*this, n, rank};
}

item_table::iterator item_table::lower_bound(const name_view& key) const {
  if (empty() || key.hash >> hash_bits != 0)
    return end();
  const auto n = place(key.hash);
  return {*this, n, parts_[n].rank(key)};
}

} // namespace troupe::kv
