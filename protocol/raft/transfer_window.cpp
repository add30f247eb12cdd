#include "protocol/raft/transfer_window.hpp"

#include "protocol/raft/options.hpp"

#include <algorithm>
#include <cstdint>

namespace troupe::raft {

transfer_window::transfer_window(const options& opts)
    : max_extra_bytes_(opts.reliable_transport ? opts.max_inflight_bytes - opts.max_append_bytes : 0),
      bytes_per_second_(opts.snapshot_rate), max_queueing_(opts.election_timeout_min / 4) {}

void transfer_window::on_sent(std::size_t bytes, instant now) {
  constexpr std::uint64_t nanoseconds_per_second = 1'000'000'000;
  if (bytes > 0 && bytes_per_second_ > 0)
    next_send_at_ = now + std::chrono::nanoseconds(nanoseconds_per_second * bytes / bytes_per_second_);
}

/// Over one round trip, the window doubles or halves.
void transfer_window::on_response(std::size_t bytes, duration round_trip) {
  if (bytes == 0) // a heartbeat is faster than any data on a slow link
    return;
  min_round_trip_ = std::min(min_round_trip_, round_trip);
  if (round_trip - min_round_trip_ <= max_queueing_)
    extra_bytes_ = std::min(extra_bytes_ + bytes, max_extra_bytes_);
  else
    extra_bytes_ -= std::min(extra_bytes_, bytes / 2);
}

void transfer_window::on_lost(std::size_t bytes) { extra_bytes_ -= std::min(extra_bytes_, bytes); }

void transfer_window::restart() {
  extra_bytes_ = 0;
  min_round_trip_ = duration::max();
}

} // namespace troupe::raft
