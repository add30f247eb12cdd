#include "actors/state/reply_cache.hpp"

namespace troupe::actors {

const reply_cache::entry* reply_cache::find(std::string_view mid) const {
  const auto found = index_.find(mid);
  return found == index_.end() ? nullptr : found->second;
}

reply_cache::entry& reply_cache::add(std::string_view mid) {
  if (is_full()) {
    index_.erase(queue_.front().mid);
    queue_.pop_front();
  }
  auto& added = queue_.emplace_back(entry{std::string(mid), std::nullopt});
  index_.emplace(added.mid, &added);
  return added;
}

} // namespace troupe::actors
