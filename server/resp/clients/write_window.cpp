#include "server/resp/clients/write_window.hpp"

#include <algorithm>

namespace troupe::resp {

std::size_t write_window::counted_for(std::uint64_t client) const {
  const auto found = shares_.find(client);
  return found == shares_.end() ? 0 : found->second.cost;
}

bool write_window::admit_or_queue(std::uint64_t client, std::size_t load) {
  const auto found = shares_.find(client);
  if (is_open_ || found == shares_.end() || fits_allowance(client, load))
    return true;
  if (auto& turn = found->second.turn; turn == 0)
    turns_.emplace(turn = ++last_turn_, client);
  return false;
}

void write_window::count(cluster::request_key key, std::size_t cost) {
  auto& counted = shares_[key.client];
  counted.cost += cost;
  counted.unanswered.push_back({key.ticket, cost});
  unanswered_ += cost;
  used_ += cost;
  is_open_ = is_open_ && used_ < size_;
}

void write_window::mark_answered(cluster::request_key key, log_index applied) {
  const auto found = shares_.find(key.client);
  if (found == shares_.end())
    return;
  auto& writes = found->second.unanswered;
  const auto write = std::ranges::lower_bound(writes, key.ticket, {}, &unanswered_write::ticket);
  if (write == writes.end() || write->ticket != key.ticket)
    return;
  if (answered_.empty() || answered_.back().applied != applied || answered_.back().client != key.client)
    answered_.push_back({applied, key.client, 0});
  answered_.back().cost += write->cost;
  unanswered_ -= write->cost;
  writes.erase(write);
}

void write_window::on_progress(const write_pace& pace) {
  constexpr std::size_t cost_per_microsecond = 64; // about what a node can apply
  const auto in_transit =
      cost_per_microsecond * static_cast<std::size_t>(pace.commit_time / std::chrono::microseconds(1));
  size_ = std::min(limits_.min_size + in_transit, limits_.max_size);
  for (; !answered_.empty() && answered_.front().applied <= pace.applied_everywhere; answered_.pop_front())
    release(answered_.front());
  is_open_ = is_open_ || used_ <= size_ / 2;
}

void write_window::release(const answered_writes& writes) {
  used_ -= writes.cost;
  const auto found = shares_.find(writes.client);
  found->second.cost -= writes.cost;
  if (found->second.cost > 0)
    return;
  if (turns_.erase(found->second.turn) > 0)
    released_.push_back(writes.client);
  shares_.erase(found);
}

std::uint64_t write_window::end_first_wait() {
  const auto client = turns_.extract(turns_.begin()).mapped();
  shares_.at(client).turn = 0;
  return client;
}

std::optional<std::uint64_t> write_window::take_turn() {
  if (is_open_ && !turns_.empty())
    return end_first_wait();
  if (released_.empty())
    return std::nullopt;
  const auto client = released_.front();
  released_.pop_front();
  return client;
}

std::vector<std::uint64_t> write_window::take_waiting() {
  std::vector<std::uint64_t> clients(released_.begin(), released_.end());
  released_.clear();
  while (!turns_.empty())
    clients.push_back(end_first_wait());
  return clients;
}

window_demand write_window::demand() const {
  if (turns_.empty())
    return window_demand::none;
  return unanswered_ <= size_ / 16 ? window_demand::held_up : window_demand::waiting;
}

} // namespace troupe::resp
