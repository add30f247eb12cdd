#pragma once
// The time of a commit, which sizes the write window. See server/docs/design/writes.md.

#include "server/cluster/disk_level.hpp"
#include "server/replication/recent_minimum.hpp"

#include <utility>

namespace troupe::replication {

/// Estimates how long a write takes if it finds no queue, from the small writes that found the outbox empty.
///
/// Even those wait for the jobs of other nodes, and for the writes that travel with them. A window that grew
/// with that wait would lengthen it. So the estimate rises only while little else passes through the log.
class commit_timer {
 public:
  /// Call before any entry is applied.
  void on_entry(term_number term, std::size_t bytes, instant now) {
    bytes_since_sample_ += bytes;
    if (std::exchange(term_, term) != term)
      term_began_at_ = now;
  }
  /// Call when such a write has been applied. One that may have waited for an election does not count.
  void on_lone_write(instant arrived_at, instant now) {
    if (arrived_at < term_began_at_)
      return;
    if (std::exchange(bytes_since_sample_, 0) > cluster::max_batch_bytes)
      loaded_until_ = now + quiet_time;
    if (arrived_at < loaded_until_)
      time_.add_upper_bound(now - arrived_at);
    else
      time_.add(now - arrived_at, now);
  }
  /// 0 before the first write that counts.
  duration value() const { return time_.value(); }

 private:
  /// A job pauses while a slower member still receives its entries, and those fill the leader's link.
  static constexpr duration quiet_time = std::chrono::seconds(3);

  recent_minimum time_;
  std::size_t bytes_since_sample_ = 0;
  instant loaded_until_;
  term_number term_{};
  instant term_began_at_; ///< when this node applied its first entry of `term_`
};

} // namespace troupe::replication
