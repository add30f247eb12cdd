#pragma once
// The clock behind `apply_context::time`: a `cluster_clock` without a replicated offset.

#include "actors/runtime/flap_damper.hpp"
#include "actors/runtime/host.hpp"
#include "protocol/cluster/cluster_clock.hpp"

namespace troupe::actors {

struct node_view;

/// Each `now` is the time on the actors' clock.
class log_clock {
 public:
  /// Both arguments must outlive this object.
  log_clock(const host& services, const std::vector<replica_id>& voters)
      : host_(services), voters_(voters), clock_(services.self, services.clock_lag) {}

  /// Decides whose wall clocks count. Usually those are the voters', but the only voter of a restored cluster
  /// has its learners confirm its date, and waits for those for which its writes wait. Call after each
  /// change.
  void choose_witnesses(const node_view& node, instant now);

  /// Returns a request for all peers, if one is due. Call several times per second.
  std::optional<cluster::clock_request> poll(wall_time last_timestamp, instant now);
  cluster::clock_request request(instant now) const { return {read(now).now}; }
  cluster::clock_response respond(const cluster::clock_request& request, instant now) const;
  void on_response(replica_id from, const cluster::clock_response& response, instant now);
  void on_leader(replica_id leader, instant now);

  /// Whether a write may get a timestamp. After a restart of all members, the leader first tries to add the
  /// downtime. Once this has returned true, the time does not jump any more, except while a restored cluster
  /// holds its writes. Its reads then go on at the time of the restored state.
  bool prepare_to_stamp(instant now);
  /// Returns the argument of `set_log_clock`, if it has changed.
  std::optional<std::chrono::microseconds> take_origin(instant now);
  bool is_synchronized() const { return clock_.is_synchronized(); }

 private:
  cluster::cluster_clock::context read(instant now) const;
  void adjust(instant now);
  void update_lag(instant now);
  void log_skew(instant now);

  const host& host_;
  const std::vector<replica_id>& voters_;
  std::vector<replica_id> witnesses_; ///< empty if they are the voters
  bool awaits_witnesses_ = false;
  cluster::cluster_clock clock_;
  replica_id leader_ = no_replica;
  instant next_poll_;
  std::chrono::milliseconds offset_{0}; ///< of the wall clocks from log time, as measured while leading
  std::optional<std::chrono::microseconds> published_;
  flap_damper own_skew_{std::chrono::minutes(10)}, log_skew_{std::chrono::minutes(10)};
};

} // namespace troupe::actors
