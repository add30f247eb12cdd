#include "server/store/databases/held_pops.hpp"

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

void held_pops::add(cluster::pop_id id, held_pop pop) {
  bytes_ += memory_cost(pop);
  pops_.insert(id, std::make_shared<const held_pop>(std::move(pop)));
}

held_pops::pop_ptr held_pops::take(cluster::pop_id id) {
  if (!pops_.find(id))
    return nullptr;
  auto pop = pops_.erase(id).value;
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
