#include "server/resp/tracking/tracking_table.hpp"

#include "protocol/invariant.hpp"

#include <algorithm>

namespace troupe::resp {

std::size_t tracking_table::bytes() const {
  constexpr std::size_t key_overhead_bytes = 112;
  return key_bytes_ + keys_.size() * key_overhead_bytes + item_count_ * 2 * sizeof(client_id);
}

void tracking_table::add(std::string_view key, client_id reader,
                         const std::function<bool(client_id)>& is_gone) {
  auto entry = keys_.lower_bound(key);
  if (entry == keys_.end() || entry->first != key) {
    entry = keys_.emplace_hint(entry, key, readers());
    key_bytes_ += key.size();
  }
  auto& ids = entry->second;
  if (std::ranges::binary_search(ids, reader))
    return;
  if (ids.size() == ids.capacity())
    item_count_ -= std::erase_if(ids, is_gone);
  ids.insert(std::ranges::upper_bound(ids, reader), reader);
  ++item_count_;
}

tracking_table::readers tracking_table::take(std::string_view key) {
  const auto entry = keys_.find(key);
  if (entry == keys_.end())
    return {};
  auto ids = std::move(entry->second);
  key_bytes_ -= key.size();
  item_count_ -= ids.size();
  keys_.erase(entry);
  return ids;
}

std::string tracking_table::next_victim() {
  require(!keys_.empty(), "no tracked key is left to evict");
  const auto next = keys_.upper_bound(last_victim_);
  return last_victim_ = (next == keys_.end() ? keys_.begin() : next)->first;
}

} // namespace troupe::resp
