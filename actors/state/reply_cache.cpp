#include "actors/state/reply_cache.hpp"

#include <utility>

namespace troupe::actors {

namespace {

std::size_t memory_of(const reply_cache::entry& cached) {
  constexpr std::size_t overhead_bytes = 128; // in the queue and the index
  return overhead_bytes + cached.mid.size() + (cached.reply ? cached.reply->size() : 0);
}

} // namespace

const reply_cache::entry* reply_cache::find(std::string_view mid) const {
  const auto found = index_.find(mid);
  return found == index_.end() ? nullptr : found->second;
}

void reply_cache::push(entry added) {
  bytes_ += memory_of(added);
  const auto& stored = queue_.emplace_back(std::move(added));
  index_.emplace(stored.mid, &stored);
}

reply_cache::entry reply_cache::pop() {
  index_.erase(queue_.front().mid);
  auto oldest = std::move(queue_.front());
  queue_.pop_front();
  bytes_ -= memory_of(oldest);
  return oldest;
}

} // namespace troupe::actors
