#pragma once

#include "protocol/types.hpp"
#include "server/replication/outbox.hpp"

#include <algorithm>
#include <optional>

namespace troupe::replication {

/// Decides when a node's waiting requests time out. They keep waiting while there are signs that their turn
/// will come (server/docs/design/links.md).
class request_timer {
 public:
  /// How many request timeouts a large write may take in addition to the first.
  static constexpr int transfer_timeouts = 5;

  /// @param timeout  the configured request timeout
  explicit request_timer(duration timeout) : timeout_(timeout) {}

  /// Call when entries or a snapshot have been applied.
  void on_applied(instant now) { applied_at_ = now; }
  /// Call when writes of this node were among them.
  void on_own_write_applied(instant now) { own_write_at_ = now; }
  /// Call when data is moving on a link that this node's writes depend on.
  void on_link_progress(instant now) { link_progress_at_ = now; }
  /// Records whether this node's messages reach the leader. If not, the entries of others are no such sign.
  void set_heard_by_leader(bool is_heard, instant now) {
    unheard_since_ = is_heard ? never : std::min(unheard_since_, now);
  }

  /// Returns the arrival time before which requests have timed out, or nullopt if all may wait.
  /// @param busy_at    when a slow request has last delayed the others
  /// @param extension  of the timeout, for high latency
  std::optional<instant> cutoff(const outbox& writes, instant now, instant busy_at,
                                duration extension) const {
    const auto timeout = timeout_ + extension;
    const auto own_progress_at = std::max(own_write_at_, busy_at);
    const auto progress_at = std::max(own_progress_at, std::min(applied_at_, unheard_since_));
    const auto expired = [now](instant since, duration limit) {
      return now >= since + limit ? std::optional(now - limit) : std::nullopt;
    };
    if (!writes.has_bulk_in_flight())
      return expired(progress_at, timeout);
    // Each new leader commits an entry, even if this write is what deposes it.
    const auto& oldest = writes.front();
    if (oldest.is_large() && (oldest.timed_out || oldest.lost_leaders >= outbox::max_lost_leaders))
      return expired(own_progress_at, timeout);
    if (const auto stalled = expired(std::max(progress_at, link_progress_at_), timeout))
      return stalled;
    return expired(oldest.is_large() ? own_progress_at : progress_at, timeout + transfer_timeouts * timeout_);
  }

 private:
  duration timeout_;
  instant applied_at_;
  instant own_write_at_;
  instant link_progress_at_;
  instant unheard_since_ = never;
};

} // namespace troupe::replication
