#pragma once
// This node's copy of the ACL users (decision 27). It may lag. The store checks its own commands again, and
// other decisions that must not be stale wait for a read barrier, after which the copy is current.

#include "server/store/acl/user_table.hpp"

#include <chrono>

namespace troupe::redis {

class user_directory {
 public:
  /// Numbers the read barriers, from 1.
  using barrier_id = std::uint64_t;
  /// Stands for the directory in a `read_barrier_request`. No client has this id.
  static constexpr std::uint64_t barrier_client = std::uint64_t{1} << 53;
  /// Longer than an election. Afterwards commands use the copy as it is, until a barrier passes again.
  static constexpr std::chrono::microseconds barrier_timeout = std::chrono::seconds(2);
  static constexpr std::chrono::microseconds retry_interval = std::chrono::milliseconds(250);

  /// `--password-file`: protects `default` on this node while that user has `nopass`. Empty: none.
  void set_node_password(std::string_view password);
  /// For a node that may not be new. Call before the first client connects.
  /// @param saved  `replicated()` of an earlier run; null if unknown
  void restore(store::user_table_ptr saved);

  /// The users to check against. Never null.
  const store::user_table_ptr& table() const { return table_; }
  /// As of some position of the log, without the node's password. Null if none is known yet; `table()` then
  /// admits only the node's password and certificates.
  const store::user_table_ptr& replicated() const { return replicated_; }
  /// The hash of the node's password if it is in effect, otherwise empty.
  std::string_view node_password_in_effect() const;
  /// Whether the node has restarted, and has not found out yet whether it can reach a quorum.
  bool is_starting() const { return is_starting_; }

  // ---- read barriers

  /// The first barrier that begins after now.
  barrier_id next_barrier() const { return last_sent_ + 1; }
  barrier_id request_barrier() {
    is_requested_ = true;
    return next_barrier();
  }
  bool has_passed(barrier_id barrier) const { return barrier <= last_passed_; }
  /// Whether it is worth waiting for.
  bool is_pending(barrier_id barrier) const { return has_quorum_ && !has_passed(barrier); }

  // ---- for the owner. Times are monotonic.

  /// The router has applied a change. It may still be replaying changes that precede the saved table.
  void on_applied(store::user_table_ptr applied);
  /// Call when a barrier has passed, and check the logins against `table()` before `finish_barrier`.
  void adopt_applied();
  void finish_barrier(bool is_passed, std::chrono::microseconds now);
  /// Returns whether the caller must send a `read_barrier_request`. At most one is in flight.
  bool start_barrier(std::chrono::microseconds now);
  void update_time(std::chrono::microseconds now);
  std::chrono::microseconds next_deadline() const { return deadline_; }

 private:
  static constexpr auto no_deadline = std::chrono::microseconds::max();

  void update_table();

  std::string node_password_; ///< its hash
  store::user_table_ptr replicated_ = store::user_table::initial();
  store::user_table_ptr applied_;
  store::user_table_ptr table_ = replicated_;

  barrier_id last_sent_ = 0;
  barrier_id last_passed_ = 0;
  bool is_requested_ = false;
  bool is_in_flight_ = false;
  bool has_quorum_ = true; ///< false if the last barrier has failed or is overdue
  bool is_starting_ = false;
  std::chrono::microseconds deadline_ = no_deadline; ///< of the barrier in flight, or for the next attempt
};

} // namespace troupe::redis
