#include "server/resp/tracking/redirect_queue.hpp"

#include <algorithm>

namespace troupe::resp {

void redirect_queue::add(replica_id node, client_id target, arg_span keys) {
  auto& next = streams_.try_emplace(target, stream{node}).first->second;
  for (const auto key : keys)
    next.waiting_bytes += sizeof(std::string) + key.size();
  if (keys.empty() || next.waiting_bytes > max_waiting_bytes) {
    next.waiting_bytes = max_waiting_bytes + 1;
    next.waiting.clear();
  } else {
    next.waiting.insert(next.waiting.end(), keys.begin(), keys.end());
  }
}

void redirect_queue::on_ack(const cluster::invalidation_ack& ack) {
  const auto found = streams_.find(ack.target);
  if (found == streams_.end() || !found->second.in_flight || found->second.in_flight->id != ack.id)
    return;
  found->second.in_flight.reset();
  if (found->second.waiting_bytes == 0)
    streams_.erase(found);
}

std::vector<client_id> redirect_queue::advance(backend& link) {
  const auto now = link.now();
  std::vector<client_id> timed_out;
  for (auto& [target, next] : streams_) {
    if (!next.in_flight) {
      // Ids follow the clock, so that an acknowledgement from before a restart matches none.
      last_id_ = std::max(last_id_ + 1, static_cast<std::uint64_t>(link.unix_time().count()));
      next.in_flight = cluster::redirected_invalidation{last_id_, target, std::exchange(next.waiting, {}),
                                                        next.waiting_bytes > max_waiting_bytes};
      next.waiting_bytes = 0;
      next.first_sent_at = next.send_at = now;
    }
    if (now < next.send_at)
      continue;
    if (now >= next.first_sent_at + timeout) {
      timed_out.push_back(target);
      continue;
    }
    link.send_to_peer(next.node, *next.in_flight);
    next.send_at = now + retransmit_interval;
  }
  for (const auto target : timed_out)
    streams_.erase(target);
  return timed_out;
}

monotonic_micros redirect_queue::next_deadline() const {
  auto deadline = monotonic_micros::max();
  for (const auto& [target, next] : streams_)
    deadline = std::min(deadline, next.send_at);
  return deadline;
}

} // namespace troupe::resp
