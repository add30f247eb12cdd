#pragma once
// Drives the cluster clock (decision 12), and decides when the log needs an entry so that a key can expire.

#include "server/actors/router/router_context.hpp"
#include "server/cluster/cluster_clock.hpp"

#include <set>

namespace troupe::actors {

class timekeeper {
 public:
  explicit timekeeper(const router_context& context) : context_(context), clock_(context.self()) {}

  wall_time log_time() const { return clock_.log_time(context_.now()); }
  /// Cluster time since 1970, minus this node's monotonic time.
  std::chrono::microseconds unix_origin() const;

  /// Records that log time has reached `timestamp`.
  void observe(wall_time timestamp, instant at) { clock_.observe(timestamp, at); }
  void on_commit() { is_entry_requested_ = false; }
  void on_leader_changed();
  void on_message(replica_id from, const cluster::clock_request& request);
  void on_message(replica_id from, const cluster::clock_response& response);
  /// Polls the other nodes' clocks if that is due.
  void on_tick();
  instant next_deadline() const;

  /// The new origin for Raft's timestamps, if it has changed. It must precede any proposal.
  std::optional<set_log_clock> take_clock_update();

  // ---- on the leader

  /// Call once the entries of earlier terms are applied, until it returns true: this leader then knows the
  /// time well enough to serve clients.
  bool prepare_to_lead();
  /// Call before proposing a write.
  void before_proposal(const raft::entry_data& write);
  /// The entry that corrects cluster time, if one is needed.
  std::optional<raft::entry_data> take_offset_proposal() {
    return std::exchange(offset_proposal_, std::nullopt);
  }
  /// Keys have to expire even if no client writes. Returns true if the caller must send `advance_time`, and
  /// then false until the next commit, which may take arbitrarily long.
  bool take_expiry_request();
  /// Whether the entry that `take_expiry_request` asked for may still be appended.
  bool is_entry_requested() const { return is_entry_requested_; }
  /// Suspends expiry requests while scripts need the log to stay as it is. Their entries advance time too.
  void hold_expiry(bool is_held) { is_expiry_held_ = is_held; }

  output_queue<to_router> output;

 private:
  cluster::cluster_clock::context clock_context(instant at) const;
  void poll_clocks();
  void adjust_clock();
  void log_clock_skew();
  /// The time until the next key expires; nullopt if this node need not act on that.
  std::optional<std::chrono::milliseconds> time_to_expiry() const;

  const router_context& context_;
  cluster::cluster_clock clock_;
  instant next_poll_;
  term_number leader_term_; ///< the last term in which `become_leader` was called
  bool is_leading_ = false; ///< `prepare_to_lead` has returned true in this term
  bool is_entry_requested_ = false;
  bool is_expiry_held_ = false;
  std::optional<std::chrono::microseconds> published_origin_;
  std::optional<raft::entry_data> offset_proposal_;
  std::set<replica_id> skewed_; ///< nodes whose clocks have been warned about
};

} // namespace troupe::actors
