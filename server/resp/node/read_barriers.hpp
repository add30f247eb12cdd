#pragma once
// How the front end finds out that it is up to date. When a read barrier has passed, this node has seen the
// users, messages and key changes of all entries that were committed when the barrier began.

#include <chrono>
#include <cstdint>

namespace troupe::resp {

/// Numbers the read barriers in the order in which they begin and end, from 1.
using barrier_id = std::uint64_t;

/// At most one barrier is in flight, and everyone who asks meanwhile shares the next one. After a failure,
/// barriers follow each other until one passes. Times are monotonic.
class read_barriers {
 public:
  /// Longer than an election. Afterwards the node counts as cut off, until a barrier passes again.
  static constexpr std::chrono::microseconds timeout = std::chrono::seconds(2);
  static constexpr std::chrono::microseconds retry_interval = std::chrono::milliseconds(250);

  /// The first barrier that begins after now.
  barrier_id next() const { return last_sent_ + 1; }
  /// Like `next`, and makes sure that it begins.
  barrier_id request() {
    is_requested_ = true;
    return next();
  }
  /// Whether this barrier or a later one has passed.
  bool has_passed(barrier_id barrier) const { return barrier <= last_passed_; }
  /// Whether it has passed or failed.
  bool has_ended(barrier_id barrier) const { return barrier <= last_ended_; }
  /// False if the last barrier has failed or is overdue.
  bool has_quorum() const { return has_quorum_; }
  /// Whether the node has found out, since it started, whether it can reach a quorum.
  bool has_outcome() const { return last_ended_ > 0 || !has_quorum_; }
  /// When the last barrier that has passed began.
  std::chrono::microseconds current_as_of() const { return current_as_of_; }

  // ---- for the owner

  /// Returns whether the caller must send a `read_barrier_request`.
  bool start(std::chrono::microseconds now);
  void finish(bool is_passed, std::chrono::microseconds now);
  void update_time(std::chrono::microseconds now);
  std::chrono::microseconds next_deadline() const { return deadline_; }

 private:
  static constexpr auto no_deadline = std::chrono::microseconds::max();

  barrier_id last_sent_ = 0;
  barrier_id last_ended_ = 0;
  barrier_id last_passed_ = 0;
  bool is_requested_ = false;
  bool has_quorum_ = true;
  std::chrono::microseconds sent_at_{0};
  std::chrono::microseconds current_as_of_{0};
  std::chrono::microseconds deadline_ = no_deadline; ///< of the barrier in flight, or for the next attempt
};

} // namespace troupe::resp
