#include "actors/node/router/write_window.hpp"

#include <boost/container/small_vector.hpp>

#include <algorithm>
#include <utility>

namespace troupe::actors {

write_window::write_window(replica_id self, duration timeout)
    : self_(self), backlog_(std::min(max_backlog, timeout / 4)),
      transfer_time_(std::min(max_transfer_time, timeout / 4)),
      min_bytes_(min_bytes * static_cast<std::size_t>(transfer_time_.count()) /
                 static_cast<std::size_t>(max_transfer_time.count())) {}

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
  bool has_trip_ended = false;
  for (; last_finished_ < finished && !in_flight_.empty(); ++last_finished_, in_flight_.pop_front()) {
    on_finished(in_flight_.front(), now);
    has_trip_ended = in_flight_.front().sent_at >= trip_began_at_;
  }
  if (has_trip_ended) {
    trips_ = {trips_[1], std::exchange(trip_, {.pace = duration::max()})};
    trip_began_at_ = now;
  }
}

void write_window::on_finished(const write& last, instant now) {
  const auto took =
      std::max<duration>(now - std::max(last.sent_at, resent_at_), std::chrono::microseconds(1));
  bytes_per_second_ = static_cast<double>(last.bytes_in_flight) / in_seconds(took);
  min_latency_ = std::min(took, is_probing_ ? transfer_time_ : min_latency_);
  if (is_probing_ || now >= period_began_at_ + max_backlog) {
    last_peak_ = is_probing_ ? 0 : peak_;
    peak_ = 0;
    period_began_at_ = now;
  }
  peak_ = std::max(peak_, last.writes_in_flight);
  trip_.latency = took;
  trip_.pace = std::min(trip_.pace, took / static_cast<std::int64_t>(last.writes_in_flight));
  if (is_probing_)
    trips_ = {};
  bytes_ -= last.bytes;
  finished_at_ = now;
  is_probing_ = false;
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
  if (count >= growth_limit() || bytes_ >= max_bytes || cost_ * static_cast<std::int64_t>(count) >= backlog_)
    return false;
  if (is_probing(now))
    return count < probe_writes && bytes_ < min_bytes_;
  return bytes_ < min_bytes_ ||
         static_cast<double>(bytes_) < bytes_per_second_ * in_seconds(min_latency_ + transfer_time_);
}

/// It takes the better of the last two round trips, so that one slow write or a failover does not condemn the
/// queue. Those come too late for a slow link, whose rate shows as soon as many bytes are in flight.
duration write_window::expected_time(std::size_t bytes) const {
  if (is_probing_)
    return {};
  const auto latency = std::min(trips_[0].latency, trips_[1].latency);
  if (bytes_ < min_bytes_ / 2)
    return latency;
  const std::chrono::duration<double> transfer(
      std::min(static_cast<double>(bytes_ + bytes) / bytes_per_second_, 2 * in_seconds(transfer_time_)));
  return std::max(latency, std::chrono::duration_cast<duration>(transfer));
}

} // namespace troupe::actors
