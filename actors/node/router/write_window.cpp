#include "actors/node/router/write_window.hpp"

#include <boost/container/small_vector.hpp>

#include <algorithm>

namespace troupe::actors {

void write_window::set_voters(const std::vector<replica_id>& heard, std::size_t quorum, instant now) {
  voters_ = heard;
  quorum_ = quorum;
  update(now);
}

void write_window::on_sent(std::size_t bytes, instant now) {
  is_probing_ = is_probing(now);
  bytes_ += bytes;
  in_flight_.push_back({now, bytes, bytes_, in_flight_.size() + 1});
}

void write_window::on_executed(replica_id member, const writes_executed& progress, instant now) {
  progress_[member] = progress;
  progress_[member].cost = std::clamp<duration>(progress.cost, {}, std::chrono::hours(24));
  update(now);
}

void write_window::update(instant now) {
  auto finished = progress_[self_].number;
  cost_ = progress_[self_].cost;
  if (const auto needed = std::min(quorum_, voters_.size()); needed > 0) {
    boost::container::small_vector<std::uint64_t, 8> numbers;
    boost::container::small_vector<duration, 8> costs;
    for (const auto voter : voters_) {
      const auto& known = progress_[voter];
      numbers.push_back(known.number);
      costs.push_back(known.number == 0 ? duration::max() : known.cost);
    }
    std::sort(numbers.begin(), numbers.end(), std::greater());
    std::sort(costs.begin(), costs.end());
    finished = std::min(finished, numbers[needed - 1]);
    if (costs[needed - 1] != duration::max())
      cost_ = std::max(cost_, costs[needed - 1]);
  }
  for (; last_finished_ < finished && !in_flight_.empty(); ++last_finished_, in_flight_.pop_front()) {
    const auto& last = in_flight_.front();
    const auto took =
        std::max<duration>(now - std::max(last.sent_at, resent_at_), std::chrono::microseconds(1));
    bytes_per_second_ = static_cast<double>(last.bytes_in_flight) / in_seconds(took);
    min_latency_ = std::min(took, is_probing_ ? max_transfer_time : min_latency_);
    if (is_probing_ || now >= period_began_at_ + max_backlog) {
      last_peak_ = is_probing_ ? 0 : peak_;
      peak_ = 0;
      period_began_at_ = now;
    }
    peak_ = std::max(peak_, last.writes_in_flight);
    bytes_ -= last.bytes;
    finished_at_ = now;
    is_probing_ = false;
  }
}

bool write_window::is_probing(instant now) const {
  return is_probing_ || (in_flight_.empty() && now >= finished_at_ + max_backlog);
}

/// The next writes may cost much more than the last ones, so the window grows only as far as it is used, as
/// in TCP's slow start. It doubles with each round trip, and grows faster if those are long.
std::size_t write_window::growth_limit() const {
  const auto factor = 2 + static_cast<std::size_t>(min_latency_ / std::chrono::milliseconds(10));
  return std::clamp(factor * std::max(peak_, last_peak_), probe_writes, max_writes);
}

bool write_window::has_room(instant now) const {
  const auto count = in_flight_.size();
  if (count >= growth_limit() || bytes_ >= max_bytes ||
      cost_ * static_cast<std::int64_t>(count) >= max_backlog)
    return false;
  if (is_probing(now))
    return count < probe_writes && bytes_ < min_bytes;
  return bytes_ < min_bytes ||
         static_cast<double>(bytes_) < bytes_per_second_ * in_seconds(min_latency_ + max_transfer_time);
}

/// Few bytes in flight show the latency of the links, and not their rate.
duration write_window::expected_time(std::size_t bytes) const {
  const auto executing = cost_ * static_cast<std::int64_t>(in_flight_.size() + 1);
  if (bytes_ < min_bytes / 2 || is_probing_)
    return executing;
  const std::chrono::duration<double> transfer(
      std::min(static_cast<double>(bytes_ + bytes) / bytes_per_second_, 2 * in_seconds(max_transfer_time)));
  return std::max(executing, std::chrono::duration_cast<duration>(transfer));
}

} // namespace troupe::actors
