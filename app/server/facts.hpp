#pragma once
#include "actors/network/redis/server.hpp"
#include "actors/server.hpp"
#include "protocol/cluster/report.hpp"
#include "protocol/cluster/stall_detector.hpp"

#include <chrono>
#include <map>
#include <string>
#include <vector>

namespace troupe::app {

/// What a server knows of itself and of the others, for whoever asks. Belongs to the thread that serves
/// clients.
class facts_of_server {
 public:
  /// @param cluster  its name
  facts_of_server(replica_id self, std::string cluster) : self_(self), cluster_(std::move(cluster)) {}

  redis::facts facts(const actors::server& s);
  redis::cluster_facts cluster(const actors::server& s) const;

  /// Once a second.
  nodes::report report(const actors::server& s, redis::server& clients);
  /// What this server tells the others. `report` fills in all that changes.
  nodes::report& own() { return own_; }
  /// @param address  of its port for other servers
  void hear(const actors::server& s, replica_id from, const std::string& address, const nodes::report& r);
  /// Commands that write down where others are, if that is not where the log says. Two servers may see a
  /// third one at different addresses, so only one of them does this: the leader, and for the leader the
  /// first of the others.
  std::vector<command> moves(const actors::server& s) const;
  void hear(replica_id from, const nodes::state_digest& d) { compared_[from] = d; }
  /// Why this server must not go on: most of the others agree on data that is not what it has. Empty: they
  /// don't.
  std::string why_to_end(const actors::server& s) const;
  void lose(replica_id id);
  void note(std::map<replica_id, nodes::traffic> t) { traffic_ = std::move(t); }

 private:
  using steady = std::chrono::steady_clock;
  struct other {
    std::string address;
    nodes::report said;
    steady::time_point heard_at;
    /// How many entries it was ahead of this server when it said that: what either has applied since says
    /// nothing about them.
    std::int64_t lead;
    bool is_heard() const;
  };

  void detect_stalls();
  std::int64_t longest_lead() const;
  std::uint64_t behind(const other& o, log_index applied) const;

  replica_id self_;
  std::string cluster_;
  std::map<replica_id, other> others_;
  std::map<replica_id, nodes::traffic> traffic_;
  std::map<replica_id, nodes::state_digest> compared_; ///< the latest of each server
  std::map<replica_id, nodes::stall_detector> stalls_; ///< of this node and the reachable ones
  nodes::report own_;
  histogram reported_delays_; ///< of clients, when the others were told last
  std::uint64_t peak_ = 0;
};

} // namespace troupe::app
