#include "server/resp/access/acl_log.hpp"

#include <algorithm>

namespace troupe::resp {

bool acl_log::push(cluster::acl_log_entry entry) {
  constexpr std::ptrdiff_t max_compared_entries = 10;
  constexpr std::int64_t max_gap_us = 60'000'000;
  const auto end = entries_.begin() + std::min(std::ssize(entries_), max_compared_entries);
  const auto same = std::find_if(entries_.begin(), end, [&](const cluster::acl_log_entry& earlier) {
    return earlier.denial == entry.denial && entry.created_us - earlier.updated_us <= max_gap_us;
  });
  const bool is_repeated = same != end;
  if (is_repeated) {
    entry.count += same->count;
    if (same->created_us <= entry.created_us) {
      entry.id = same->id;
      entry.created_us = same->created_us;
    }
    entries_.erase(same);
  }
  entries_.push_front(std::move(entry));
  return is_repeated;
}

void acl_log::add(cluster::acl_log_entry entry, std::size_t max_length) {
  entry.id = next_id_;
  next_id_ += push(std::move(entry)) ? 0 : 1;
  entries_.resize(std::min({entries_.size(), max_length, max_entries}));
}

std::deque<cluster::acl_log_entry> acl_log::merge(std::vector<cluster::acl_log_entry> all) {
  std::ranges::stable_sort(all, std::greater(), &cluster::acl_log_entry::updated_us);
  acl_log merged;
  for (auto entry = all.rbegin(); entry != all.rend(); ++entry)
    merged.push(std::move(*entry));
  return std::move(merged.entries_);
}

} // namespace troupe::resp
