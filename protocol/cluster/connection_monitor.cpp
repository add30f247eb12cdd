#include "protocol/cluster/connection_monitor.hpp"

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

// ---- connection_monitor

connection_monitor::read_result connection_monitor::on_read(std::size_t bytes, std::size_t partial_bytes,
                                                            instant now) {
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
  return {receipt{inbound_.received, is_backlogged}, has_advanced && partial_bytes >= min_progress_bytes};
}

void connection_monitor::on_connected() {
  outbound_ = {};
  silence_.on_connected();
  echo_silence_.on_connected();
}

bool connection_monitor::on_receipt(const receipt& received, instant now) {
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

bool connection_monitor::check_silence(instant now, duration timeout) {
  silence_.expect_answer(now);
  return silence_.check(now, timeout) || is_backlog_obsolete(now, timeout);
}

/// Whether one frame has blocked the connection for longer than anyone waits for it. Unless this node leads,
/// that is a forwarded write that has timed out, or an entry from when it led.
bool connection_monitor::is_backlog_obsolete(instant now, duration timeout) {
  constexpr int timeouts = 8;
  constexpr duration leader_limit = std::chrono::hours(24);
  if (std::exchange(outbound_.has_led, false))
    outbound_.led_at = now;
  echo_silence_.expect_answer(now);
  return echo_silence_.check(now, now < outbound_.led_at + timeout ? leader_limit : timeouts * timeout);
}

void connection_monitor::on_echo() {
  silence_.on_answer();
  echo_silence_.on_answer();
}

} // namespace troupe::cluster
