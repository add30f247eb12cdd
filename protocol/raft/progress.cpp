#include "protocol/raft/progress.hpp"

#include "protocol/raft/log.hpp"
#include "protocol/raft/options.hpp"

#include <algorithm>

namespace troupe::raft {

void rtt_estimator::add(duration sample) {
  if (smoothed_ < duration::zero()) {
    smoothed_ = sample;
    variation_ = sample / 2;
    return;
  }
  const auto deviation = smoothed_ > sample ? smoothed_ - sample : sample - smoothed_;
  variation_ = (3 * variation_ + deviation) / 4;
  smoothed_ = (7 * smoothed_ + sample) / 8;
}

duration rtt_estimator::timeout(const options& opts) const {
  if (smoothed_ < duration::zero())
    return std::clamp<duration>(opts.heartbeat_interval / 8, opts.retry_min, opts.heartbeat_interval);
  // With a constant round-trip time the variation is zero. The minimum margin prevents spurious timeouts.
  const auto margin = std::max<duration>(4 * variation_, opts.retry_min);
  return std::min<duration>(smoothed_ + margin, opts.heartbeat_interval);
}

// ---- transitions

void progress::become_probe(log_index guess) {
  if (state == progress_state::replicate)
    state = progress_state::probe;
  next = std::max(guess, match + 1);
  clear_inflights(); // the follower will also reject the messages sent after the rejected one
}

void progress::raise_match(log_index index) {
  if (state == progress_state::probe && index > match)
    state = progress_state::replicate;
  match = std::max(match, index);
  next = std::max(next, match + 1);
}

void progress::become_snapshot(const snapshot_ptr& latest) {
  clear_inflights(); // responses to appends or to another snapshot no longer apply
  state = progress_state::snapshot;
  in_transit = {latest};
}

void progress::rewind_snapshot(std::uint64_t offset) {
  in_transit.acked = in_transit.sent = offset;
  clear_inflights(); // the responses to later chunks will report the same gap
}

void progress::finish_snapshot() {
  raise_match(in_transit.snapshot->last_index);
  state = progress_state::replicate;
  next = match + 1;
  in_transit = {};
}

// ---- timeouts

instant progress::late_at(const options& opts) const {
  return inflights.empty() ? never : inflights.front().sent_at + rtt.timeout(opts);
}

instant progress::retry_at(const options& opts) const {
  const auto doublings = std::min(retries, 16U);
  return last_sent + std::min<duration>(rtt.timeout(opts) * (1 << doublings), opts.heartbeat_interval);
}

// ---- flow control

log_index progress::first_unacked_index() const {
  if (state == progress_state::probe && !inflights.empty())
    return std::max(match, inflights.front().previous_index) + 1;
  return match + 1;
}

bool progress::window_is_full(const options& opts) const {
  return inflights.size() >= opts.max_inflight_messages || inflight_bytes >= opts.max_inflight_bytes;
}

/// Reading evicted entries blocks, and one step must not delay heartbeats for long. More of them follow at
/// the pace of next_transfer_at().
bool progress::is_paused(const log& entries, const options& opts) const {
  const bool is_next_evicted = next > entries.base_index() && next < entries.first_cached_index();
  return state == progress_state::snapshot || window_is_full(opts) || is_next_unreadable ||
         (is_next_evicted && inflight_bytes >= opts.max_append_bytes);
}

instant progress::next_transfer_at(const options& opts) const {
  if (state != progress_state::snapshot) {
    const bool can_send = opts.reliable_transport && next <= catch_up_to && window.has_room(inflight_bytes) &&
                          !window_is_full(opts) && !is_next_unreadable;
    return can_send ? window.next_send_at() : never;
  }
  // The offsets count, because heartbeats push the chunks for a stalled follower out of `inflights`.
  const auto unacked = in_transit.sent - in_transit.acked;
  const bool has_room = unacked == 0 || (window.has_room(unacked) && !window_is_full(opts));
  return has_room && in_transit.sent < in_transit.snapshot->data->size() ? window.next_send_at() : never;
}

bool progress::must_match(sequence_number sequence) const {
  return std::any_of(inflights.begin(), inflights.end(), [sequence](const inflight& message) {
    return message.sequence == sequence && message.must_match;
  });
}

void progress::on_sent(inflight message, const options& opts) {
  last_sequence = message.sequence;
  last_sent = message.sent_at;
  inflight_bytes += message.bytes;
  inflights.push_back(message);
  window.on_sent(message.bytes, message.sent_at);
  while (inflights.size() >
         opts.max_inflight_messages) { // heartbeats to an unreachable follower would accumulate
    window.on_lost(inflights.front().bytes);
    inflight_bytes -= inflights.front().bytes;
    inflights.pop_front();
  }
}

std::optional<inflight> progress::on_response(sequence_number sequence, instant now) {
  std::optional<inflight> found;
  // Earlier messages that still have no response are considered lost.
  while (!inflights.empty() && inflights.front().sequence <= sequence) {
    if (inflights.front().sequence == sequence)
      found = inflights.front();
    inflight_bytes -= inflights.front().bytes;
    inflights.pop_front();
  }
  if (found) {
    acked_sequence = std::max(acked_sequence, sequence);
    confirmed_sequence = std::max(confirmed_sequence, sequence);
    acked_sent_at = std::max(acked_sent_at, found->sent_at);
    rtt.add(now - found->sent_at);
    retries = 0;
    window.on_response(found->bytes, now - found->sent_at);
  }
  return found;
}

void progress::clear_inflights() {
  inflights.clear();
  inflight_bytes = 0;
  window.restart();
}

} // namespace troupe::raft
