#include "server/store/databases/held_pops.hpp"

#include "server/store/types/hashed_key.hpp"

namespace troupe::store {

namespace {

std::size_t memory_cost(const held_pop& pop) {
  constexpr std::size_t overhead_bytes =
      192; // the object, its entry in the tree, and the rounding of its texts
  return overhead_bytes + pop.session.size() + pop.key.size() + value_bytes(pop.elements);
}

} // namespace

std::vector<cluster::pop_id> held_pops::select(const std::function<bool(const held_pop&)>& matches) const {
  std::vector<cluster::pop_id> ids;
  for (const auto& [id, pop] : pops_)
    if (matches(*pop))
      ids.push_back(id);
  return ids;
}

std::vector<cluster::pop_id> held_pops::of_key(std::size_t database, std::string_view key) const {
  std::vector<cluster::pop_id> ids;
  const auto key_hash = hash_of(key);
  for (auto next = by_key_.lower_bound(index_key{key_hash, 0});
       next != by_key_.end() && next->key.first == key_hash; ++next)
    if (const auto& [id, pop] = existing(pops_.find(next->key.second));
        pop->database == database && pop->key == key)
      ids.push_back(id);
  return ids;
}

void held_pops::add(cluster::pop_id id, held_pop pop) {
  bytes_ += memory_cost(pop);
  by_key_.insert({hash_of(pop.key), id});
  pops_.insert(id, std::make_shared<const held_pop>(std::move(pop)));
}

held_pops::pop_ptr held_pops::take(cluster::pop_id id) {
  if (!pops_.find(id))
    return nullptr;
  auto pop = pops_.erase(id).value;
  by_key_.erase(index_key{hash_of(pop->key), id});
  bytes_ -= memory_cost(*pop);
  return pop;
}

void held_pops::erase_if(const std::function<bool(const held_pop&)>& matches) {
  for (const auto id : select(matches))
    take(id);
}

void held_pops::swap_databases(std::size_t first, std::size_t second) {
  for (const auto id :
       select([&](const held_pop& pop) { return pop.database == first || pop.database == second; })) {
    auto moved = *take(id);
    moved.database = moved.database == first ? second : first;
    add(id, std::move(moved));
  }
}

} // namespace troupe::store
