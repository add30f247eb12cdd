#include "server/cluster/flow_monitor.hpp"

#include <algorithm>
#include <utility>

namespace troupe::cluster {

// ---- silence_detector

void silence_detector::on_connected() {
  counted_until_.reset();
  good_checks_ = 0;
  has_answer_ = false;
}

void silence_detector::expect_answer(instant now) {
  if (counted_until_)
    return;
  counted_until_ = now;
  silence_ = duration::zero();
}

void silence_detector::on_answer() {
  counted_until_.reset();
  has_answer_ = true;
}

bool silence_detector::check(instant now, duration timeout) {
  constexpr duration max_counted_interval = std::chrono::milliseconds(1'500);
  constexpr int checks_until_stable = 5;
  if (std::exchange(has_answer_, false) && scale_ > 1 && ++good_checks_ == checks_until_stable)
    scale_ = 1;
  if (!counted_until_)
    return false;
  silence_ += std::min(now - std::exchange(*counted_until_, now), max_counted_interval);
  if (silence_ < scale_ * timeout)
    return false;
  scale_ = std::min(2 * scale_, max_scale_);
  return true;
}

// ---- flow_monitor

flow_monitor::read_result flow_monitor::on_read(std::size_t bytes, std::size_t partial_bytes, instant now) {
  inbound_.received += bytes;
  if (bytes == 0 || now < inbound_.reported_at + receipt_interval)
    return {};
  const bool has_advanced = inbound_.received >= inbound_.counted + min_progress_bytes;
  const bool is_backlogged = now < outbound_.backlogged_until;
  // A trickle is no progress, but its sender must learn that a new connection would not help.
  const bool is_trickle = partial_bytes > 0 && now >= inbound_.reported_at + std::chrono::seconds(1);
  if (!has_advanced && !is_backlogged && !is_trickle)
    return {};
  inbound_.reported_at = now;
  if (has_advanced)
    inbound_.counted = inbound_.received;
  return {inbound_.uses_receipts ? std::optional(receipt{inbound_.received, is_backlogged}) : std::nullopt,
          has_advanced && partial_bytes >= min_progress_bytes};
}

void flow_monitor::on_connected(bool uses_receipts) {
  outbound_ = {.uses_receipts = uses_receipts};
  silence_.on_connected();
  echo_silence_.on_connected();
}

bool flow_monitor::on_receipt(const receipt& received, instant now) {
  if (received.bytes <= outbound_.confirmed || received.bytes > outbound_.queued)
    return false;
  silence_.on_answer();
  outbound_.confirmed = received.bytes;
  if (received.bytes < outbound_.counted + min_progress_bytes)
    return received.is_backlogged;
  outbound_.counted = received.bytes;
  // Without a backlog, the link is not the reason for a late response.
  if (outbound_.queued < received.bytes + min_progress_bytes)
    return received.is_backlogged;
  outbound_.backlogged_until = now + std::chrono::seconds(1);
  return true;
}

bool flow_monitor::check_silence(instant now, duration timeout) {
  if (!outbound_.uses_receipts) {
    // The peer says nothing until the next echo reaches it, so allow for the bytes before that.
    constexpr std::uint64_t assumed_bytes_per_second = 64 << 10;
    outbound_.echoes.push_back({now, outbound_.queued});
    const auto offset = outbound_.echoes.front().offset;
    timeout +=
        std::chrono::seconds((offset - std::min(offset, outbound_.confirmed)) / assumed_bytes_per_second);
  }
  silence_.expect_answer(now);
  return silence_.check(now, timeout) || (outbound_.uses_receipts && is_backlog_obsolete(now, timeout));
}

/// Whether one frame has blocked the connection for longer than anyone waits for it. Unless this node leads,
/// that is a forwarded write that has timed out, or an entry from when it led.
bool flow_monitor::is_backlog_obsolete(instant now, duration timeout) {
  constexpr int timeouts = 8;
  constexpr duration leader_limit = std::chrono::hours(24);
  if (std::exchange(outbound_.has_led, false))
    outbound_.led_at = now;
  echo_silence_.expect_answer(now);
  return echo_silence_.check(now, now < outbound_.led_at + timeout ? leader_limit : timeouts * timeout);
}

void flow_monitor::on_echo(instant sent_at) {
  silence_.on_answer();
  echo_silence_.on_answer();
  for (auto& echoes = outbound_.echoes; !echoes.empty() && echoes.front().sent_at <= sent_at;
       echoes.pop_front())
    outbound_.confirmed = echoes.front().offset;
}

} // namespace troupe::cluster
