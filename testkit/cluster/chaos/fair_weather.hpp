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

namespace troupe::chaos {

/// Requires at least three replicas, all running and caught up. Sets a constant network latency and zero
/// storage latency, then injects single faults: a follower crash, a leader crash and a lost disk.
class fair_weather {
 public:
  /// Installs the cluster's `on_message` hook.
  fair_weather(cluster& c, const schedule& s);
  fair_weather(const fair_weather&) = delete;
  fair_weather& operator=(const fair_weather&) = delete;

  /// Runs the checks and returns the violations.
  std::vector<std::string> judge();

 private:
  void note(replica_id from, replica_id to, const peer_message& message);
  void judge_writes();
  void judge_reads();
  bool is_sending_state(replica_id except) const;
  void judge_without_follower();
  void judge_lost_disk();
  void judge_writes_without(replica_id lost, std::string_view what_happened);
  void judge_handover_to_the_dead(replica_id dead);
  void judge_end_of_leader();
  std::optional<request_number> ask_follower_of_the_dead();
  void judge_redirect(request_number n);

  replica_id some_follower() const;
  bool await(request_number n);
  bool write(duration* took = nullptr);
  std::size_t heartbeats_since(instant t) const;
  bool voter_has_told(const std::vector<replica_id>& knowing, replica_id winner, instant won) const;
  void broken(std::string rule_and_what) { violations_.push_back(std::move(rule_and_what)); }

  cluster& cluster_;
  raft::options options_;
  duration hop_; ///< one-way network latency
  replica_id leader_ = nobody;
  std::uint64_t writes_ = 0;
  std::size_t messages_ = 0; ///< peer messages, excluding snapshot transfers
  /// Time of the first vote response, by voter, candidate and term.
  std::map<std::tuple<replica_id, replica_id, term_number>, instant> votes_;
  std::vector<std::string> violations_;
};

} // namespace troupe::chaos
