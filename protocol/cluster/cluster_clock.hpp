#pragma once
// One node's view of log time, and the rules that tie log time to Unix time (docs/design/cluster.md).

#include "protocol/cluster/clock_messages.hpp"

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace troupe::cluster {

/// Log time advances with the monotonic clock. Cluster time is log time plus a replicated offset, and follows
/// the wall clocks of a majority of the voters. This class reads no clock and sends no message.
///
/// The *lag* is how far cluster time is behind the wall clock while the node runs, for example because an
/// earlier downtime was not counted. The node stores it, and subtracts it from its wall clock until it is
/// synchronized, so that a restart does not mistake it for downtime.
class cluster_clock {
 public:
  using microseconds = std::chrono::microseconds;
  using milliseconds = std::chrono::milliseconds;

  /// How often the caller asks the other nodes for their clocks.
  static constexpr milliseconds poll_interval{500};
  /// A larger error of cluster time changes the offset; a smaller one is slewed away.
  static constexpr milliseconds step_threshold{500};

  struct context {
    instant now;
    wall_time wall_clock; ///< of this node, at `now`
    milliseconds offset;  ///< Unix time minus log time, as applied on this node
    const std::vector<replica_id>& voters;
  };
  struct adjustment {
    milliseconds downtime{0};             ///< how far log time has jumped
    std::optional<milliseconds> offset{}; ///< the new offset, which the caller has to propose
  };
  struct skew_report {
    bool majority_agrees = false;
    /// How far each clock is ahead of the majority's time or, without an agreement, of cluster time. Empty
    /// until a majority has responded.
    std::map<replica_id, milliseconds> skews{};
  };

  /// @param lag  as `update_lag` has last stored it
  explicit cluster_clock(replica_id self, milliseconds lag = {}) : self_(self), lag_(lag) {}

  /// The estimated log time; 0 before the cluster's first timestamp.
  wall_time log_time(instant now) const;
  /// Log time minus this node's monotonic time; empty before the cluster's first timestamp.
  std::optional<microseconds> origin() const { return origin_; }
  /// False after a start, until log time includes the time for which this node was down.
  bool is_synchronized() const { return is_synchronized_; }
  /// The time since 1970 to report to clients: cluster time, or the best substitute just after a start.
  microseconds unix_time(const context& local) const;
  skew_report skews(const context& local) const;

  /// Records that log time has reached `timestamp`.
  void observe(wall_time timestamp, instant now);
  clock_response respond(const clock_request& request, const context& local) const;
  /// Records a peer's clocks. Ignores a response that is late or out of range.
  void receive(replica_id from, bool from_leader, const clock_response& response, instant now);
  /// Passes the lag to `store` if it has changed. Call once per poll, and when the clock has become
  /// synchronized.
  /// @param local  has the offset that the node would have after a restart
  /// @param store  returns whether it has succeeded. While it returns nothing, it is still at work, and the
  ///   next poll asks it again. May be null
  void update_lag(const context& local, const std::function<std::optional<bool>(milliseconds)>& store);

  /// Call when this node is elected and has applied the entries of all earlier terms.
  void become_leader(instant now);
  /// Moves cluster time towards the majority's time. The leader calls it at least once per poll.
  adjustment adjust(const context& local);
  /// Whether a new leader may serve clients. After a restart it waits for a bounded time for a majority's
  /// clocks, and for the resulting offset to be applied.
  bool is_ready(const context& local) const;
  /// Stops waiting for a downtime measurement, so that log time will not jump; the offset absorbs the
  /// downtime instead. Call before setting a TTL, which a jump would shorten.
  void discard_downtime() { is_synchronized_ = true; }

 private:
  /// Bounds on a clock's origin: its reading minus this node's monotonic time.
  struct interval {
    microseconds low, high;
    microseconds nearest_to(microseconds value) const;
  };
  struct sample {
    interval wall_origin;
    instant received;
    bool is_synchronized; ///< otherwise the peer has subtracted its lag
  };

  enum class peers : unsigned char { all, synchronized };

  wall_time own_wall_clock(const context& local) const;
  std::map<replica_id, microseconds> wall_origins(const context& local, peers counted = peers::all) const;
  std::vector<microseconds> sorted_voter_origins(const context& local, peers counted = peers::all) const;
  bool has_quorum(const context& local) const;
  microseconds cluster_origin(const context& local) const;
  std::optional<microseconds> agreed_origin(const context& local, peers counted = peers::all) const;
  microseconds founding_origin(const context& local) const;
  void end_disagreement(const context& local);
  void raise_origin(microseconds at_least);
  adjustment synchronize(microseconds error, const context& local);
  void slew(microseconds error, instant now);

  replica_id self_;
  std::optional<microseconds> origin_;
  bool is_synchronized_ = false;
  std::map<replica_id, sample> samples_;
  milliseconds lag_;                         ///< as stored
  std::optional<milliseconds> storing_;      ///< the lag that is being stored
  instant next_store_{};                     ///< of the lag, after a failure
  std::optional<instant> disagreeing_since_; ///< see `end_disagreement`

  // As leader.
  instant leader_since_;
  instant next_slew_;
  std::optional<instant> skewed_since_;        ///< when the error first exceeded `step_threshold`
  std::optional<milliseconds> startup_offset_; ///< has to be applied before clients are served
};

/// Returns, for example, "1.5 s ahead of".
std::string describe_skew(std::chrono::milliseconds skew);

} // namespace troupe::cluster
