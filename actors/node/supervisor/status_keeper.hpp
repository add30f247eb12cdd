#pragma once
// Words the status of a node, and logs when its problems begin and end.

#include "actors/net/log_limiter.hpp"
#include "actors/node/supervisor/admission.hpp"
#include "actors/node/supervisor/node_view.hpp"
#include "actors/runtime/flap_damper.hpp"
#include "actors/runtime/host.hpp"

#include <set>

namespace troupe::actors {

/// The problem of a node whose disk does not respond.
std::string describe_hung_disk();

/// The problem of a node that has dissenters.
std::string describe_dispute(const node_view& node);

/// Why a node that has applied the entry of its start is not ready yet.
inline constexpr auto replay_is_not_compared =
    "this node waits until a majority has confirmed the replies of its replay";

class status_keeper {
 public:
  /// The references must outlive this object.
  status_keeper(const node_view& node, const admission& reach, const host& services, duration max_call_time)
      : node_(node), reach_(reach), host_(services), max_call_time_(max_call_time) {}

  /// Brings the status up to date with the view. Returns whether it has changed.
  bool update(instant now);
  const node_status& status() const { return status_; }
  /// Logs a line at most once a minute, and returns whether it has.
  bool log_rarely(log_level level, const std::string& line, instant now);

 private:
  /// A problem whose beginning and end are logged.
  struct logged_problem {
    const char* end_line;
    flap_damper damper{std::chrono::minutes(1)};
  };

  std::string track(logged_problem& problem, std::string text, instant now);
  std::string describe_wait() const;
  std::string describe_link_to_leader() const;
  std::string describe_membership() const;
  std::string describe_health(instant now);
  member_status status_of(const node_member& member, node_role role);
  void log_reachability(const node_status& next, instant now);

  const node_view& node_;
  const admission& reach_;
  const host& host_;
  duration max_call_time_;
  node_status status_;
  bool has_been_ready_ = false;
  std::map<replica_id, member_report> last_reports_;
  logged_problem hang_{"the state machine has returned"}, hung_disk_{"the disk has finished its write"},
      lag_{"this node has caught up"}, link_to_leader_{"this node reaches the leader again"},
      disagreement_{"the members' replies agree again"}, dispute_{"a majority has the same replies again"},
      held_writes_{"writes no longer wait for other members"};
  std::map<std::string, std::string> failures_; ///< by name, as last seen
  std::set<std::string> absent_; ///< the members of which the log has last said that they are out of reach
  net::log_limiter log_limiter_;
};

} // namespace troupe::actors
