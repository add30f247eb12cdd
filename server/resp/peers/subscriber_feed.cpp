#include "server/resp/peers/subscriber_feed.hpp"

#include "protocol/invariant.hpp"
#include "server/resp/limits.hpp"

#include <algorithm>
#include <utility>

namespace troupe::resp {

void subscriber_feed::start(std::vector<cluster::subscriber_count> counts, std::uint64_t last_change) {
  stop();
  is_started_ = is_first_ = true;
  for (auto& count : counts)
    push({std::move(count), 0});
  initial_change_ = last_change;
}

void subscriber_feed::push(queued_count next) {
  queued_bytes_ += sizeof next + next.count.name.size();
  queue_.push_back(std::move(next));
}

void subscriber_feed::stop() {
  is_started_ = is_first_ = false;
  queue_.clear();
  queued_bytes_ = 0;
  in_flight_.reset();
  sent_change_ = acknowledged_change_ = 0;
}

const cluster::subscriber_update& subscriber_feed::next_update(const cluster::client_totals& totals) {
  require(is_started_ && !in_flight_, "the subscriber feed is stopped, or has an update in flight");
  // Raft's messages share the connection, so an update must not delay them for long.
  constexpr std::size_t max_update_bytes = 256 * kibibyte;
  cluster::subscriber_update update{.id = ++last_id_, .is_first = std::exchange(is_first_, false)};
  for (std::size_t bytes = 0; !queue_.empty() && bytes < max_update_bytes; queue_.pop_front()) {
    bytes += sizeof(cluster::subscriber_count) + queue_.front().count.name.size();
    queued_bytes_ -= sizeof(queued_count) + queue_.front().count.name.size();
    sent_change_ = queue_.front().change;
    update.counts.push_back(std::move(queue_.front().count));
  }
  update.is_complete = queue_.empty() || queue_.front().change != 0;
  if (update.is_complete)
    sent_change_ = std::max(sent_change_, initial_change_);
  update.totals = totals;
  return in_flight_.emplace(std::move(update));
}

void subscriber_feed::on_accepted() {
  in_flight_.reset();
  acknowledged_change_ = sent_change_;
}

} // namespace troupe::resp
