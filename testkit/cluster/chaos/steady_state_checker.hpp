#pragma once
// Checks efficiency after the faults have ended: bounds on message counts, latency and duplicate replies. No
// such bounds hold during the fault phase.

#include "testkit/cluster/chaos/schedule.hpp"

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

namespace troupe::testkit::chaos {

/// Requires at least three replicas, all running and caught up. Sets a constant network latency and zero
/// storage latency, then injects single faults: a follower crash, a leader crash and a lost disk.
class steady_state_checker {
 public:
  /// Installs the cluster's `on_message` hook.
  steady_state_checker(client_cluster& cluster, const cluster_setup& setup);
  steady_state_checker(const steady_state_checker&) = delete;
  steady_state_checker& operator=(const steady_state_checker&) = delete;

  /// Runs the checks and returns the violations.
  std::vector<std::string> check();

 private:
  void on_message(replica_id from, replica_id to, const peer_message& message);
  void check_write_cost();
  void check_read_cost();
  bool is_sending_snapshot(replica_id except) const;
  void check_follower_crash();
  void check_lost_disk();
  void check_writes_without(replica_id faulty, std::string_view condition);
  void check_failed_transfer(replica_id dead);
  void check_failover();
  std::optional<request_number> read_from_stale_follower();
  void check_redirect(request_number request_no);

  bool still_leads();
  bool await_reply(request_number request_no);
  request_number submit_write();
  bool write() { return await_reply(submit_write()); }
  std::size_t heartbeats_since(instant when) const;
  bool winner_learned_commit(const std::vector<replica_id>& informed, replica_id winner,
                             instant elected_at) const;
  void add_violation(std::string violation) { violations_.push_back(std::move(violation)); }

  client_cluster& cluster_;
  raft::options options_;
  duration latency_; ///< one-way network latency
  replica_id leader_ = no_replica;
  std::uint64_t writes_ = 0;
  std::size_t messages_ = 0; ///< peer messages, excluding snapshot transfers
  /// Time of the first vote response, by voter, candidate and term.
  std::map<std::tuple<replica_id, replica_id, term_number>, instant> votes_;
  std::vector<std::string> violations_;
};

} // namespace troupe::testkit::chaos
