#include "protocol/cluster/outbox.hpp"

#include "protocol/cluster/numbered.hpp"
#include "protocol/raft/entry.hpp"

#include <iterator>
#include <utility>

namespace troupe::nodes {

void outbox::add(client_request r, instant now) {
  const auto bytes = raft::encoded_bytes(r);
  waiting_.push_back({.request = std::move(r), .bytes = bytes, .since = now});
  last_.insert_or_assign(waiting_.back().request.id.client, std::prev(waiting_.end()));
}

outbox::write* outbox::last_of(const std::string& client) {
  const auto found = last_.find(client);
  return found == last_.end() ? nullptr : &*found->second;
}

std::vector<client_request> outbox::next(const window& w) {
  std::vector<client_request> numbered;
  while (!waiting_.empty() && handed_in_.size() < w.entries &&
         (handed_in_.empty() || handed_in_bytes_ + waiting_.front().bytes <= w.bytes)) {
    auto& next = waiting_.front();
    next.number = ++last_number_;
    next.request.command = with_number(next.number, next.request.command);
    handed_in_bytes_ += next.bytes;
    numbered.push_back(next.request);
    handed_in_.splice(handed_in_.end(), waiting_, waiting_.begin());
  }
  return numbered;
}

std::vector<client_request> outbox::all_again() const {
  std::vector<client_request> all;
  all.reserve(handed_in_.size());
  for (const auto& w : handed_in_)
    all.push_back(w.request);
  return all;
}

outbox::write outbox::take(list& from, list::iterator which) {
  forget(which);
  auto taken = std::move(*which);
  if (taken.number != 0)
    handed_in_bytes_ -= taken.bytes;
  from.erase(which);
  return taken;
}

/// Removes the write from the per-client index.
void outbox::forget(list::iterator which) {
  const auto last = last_.find(which->request.id.client);
  if (last != last_.end() && last->second == which)
    last_.erase(last);
}

std::vector<outbox::write> outbox::give_up(instant before) {
  std::vector<write> given_up;
  for (auto w = handed_in_.begin(); w != handed_in_.end() && w->since < before; ++w) {
    if (std::exchange(w->is_given_up, true))
      continue;
    forget(w);
    given_up.push_back({.request = {w->request.id, {}}, .since = w->since, .number = w->number});
    given_up.back().reads = std::exchange(w->reads, {});
  }
  while (!waiting_.empty() && waiting_.front().since < before)
    given_up.push_back(take(waiting_, waiting_.begin()));
  return given_up;
}

} // namespace troupe::nodes
