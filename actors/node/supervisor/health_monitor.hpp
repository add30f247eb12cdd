#pragma once
// Judges whether this node is fit to lead, and who could succeed it. docs/design/node.md gives the reasons.
// It has no clock and no socket.

#include "actors/messages.hpp"
#include "protocol/node_messages.hpp"

#include <deque>
#include <map>

namespace troupe::actors {

/// Remembers since when an index that only grows has been beyond this node.
class index_history {
 public:
  void add(log_index index, instant now);
  /// For how long the index has been greater than `reached`; 0 if it is not. Forgets the times of lower ones.
  duration age_beyond(log_index reached, instant now);

 private:
  std::deque<std::pair<log_index, instant>> steps_;
};

/// What the status says about the progress of a node and its peers.
struct node_health {
  bool is_lagging = false;
  bool is_disk_hung = false;
  duration call_time{0}; ///< for which the state machine has been in its current call
  log_index commit{}, applied{}, snapshot{};
  std::map<replica_id, member_report> reports{}; ///< of the peers that have sent one within the last second
};

class health_monitor {
 public:
  /// How often to call `check`.
  static constexpr duration interval = std::chrono::milliseconds(200);
  /// A write that takes this long counts as hung, and so does a backlog of this age as a lag.
  static constexpr duration max_delay = std::chrono::seconds(3);

  struct observation {
    log_progress log;
    log_index applied;
    duration call_time{0};
    bool is_disk_full = false;
    bool is_shutting_down = false;
    bool has_started = false; ///< it has applied the entry of its own start, and so all earlier ones
    bool is_voter = false;
  };
  struct verdict {
    raft::leader_fitness fitness; ///< for Raft
    member_report report;         ///< for the peers
    node_health health;
  };

  /// @param is_voter  a learner cannot take over, so nobody lags behind one
  void on_report(replica_id from, const member_report& report, bool is_voter, instant now);
  verdict check(const observation& own, instant now);

 private:
  struct peer {
    member_report report;
    instant received_at;
  };

  void choose_successors(raft::leader_fitness& fitness, log_index reached) const;

  std::map<replica_id, peer> peers_; ///< those that have reported recently
  index_history committed_;
  index_history best_peer_; ///< how far the furthest voter has got
};

} // namespace troupe::actors
