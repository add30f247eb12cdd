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

/// Collects the status of this node and its peers for INFO, TROUPE MEMBERS and metrics. Use only on the
/// client thread.
class facts_of_server {
 public:
  facts_of_server(replica_id self, std::string cluster) : self_(self), cluster_(std::move(cluster)) {}

  redis::facts facts(const actors::server& s);
  redis::cluster_facts cluster(const actors::server& s) const;

  /// Builds the status report for peers. Call once per second.
  nodes::report report(const actors::server& s, redis::server& clients);
  /// This node's report. `make_report` updates the fields that change.
  nodes::report& own() { return own_; }
  /// @param address  the sender's peer address
  void hear(const actors::server& s, replica_id from, const std::string& address, const nodes::report& r);
  /// Returns commands that update members whose observed address differs from the replicated one. Nodes may
  /// observe different addresses, so only the leader updates followers, and only the first reachable follower
  /// updates the leader.
  std::vector<command> moves(const actors::server& s) const;
  void hear(replica_id from, const nodes::state_digest& d) { compared_[from] = d; }
  /// Returns a fatal error message if a majority agrees on a checksum that differs from this node's, else an
  /// empty string.
  std::string why_to_end(const actors::server& s) const;
  void lose(replica_id id);
  void note(std::map<replica_id, nodes::traffic> t) { traffic_ = std::move(t); }

 private:
  using steady = std::chrono::steady_clock;
  struct other {
    std::string address;
    nodes::report said;
    steady::time_point heard_at;
    /// The peer's applied index minus this node's when the report arrived. A later comparison would count the
    /// report's age as lag.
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
  std::map<replica_id, nodes::state_digest> compared_; ///< the latest from each peer
  std::map<replica_id, nodes::stall_detector> stalls_; ///< of this node and the reachable ones
  nodes::report own_;
  histogram reported_delays_; ///< client latency as of the previous report
  std::uint64_t peak_ = 0;
};

} // namespace troupe::app
