#pragma once
// External checks of Raft's safety properties (figure 3), for tests and simulations.

#include "protocol/raft/core.hpp"

#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

namespace troupe::raft {

/// Checks the invariants of a single core. Returns a description of the first violation, if any.
std::optional<std::string> find_violation(const core& node);

/// The id of the leader message that `message` responds to, or nullopt if there is none.
std::optional<message_id> responded_message_id(const peer_message& message);

/// Checks invariants across the replicas of a cluster, incrementally. Call observe() after every step.
class invariant_checker {
 public:
  /// @param initial    the configuration of an empty log
  /// @param committed  the entries committed before checking starts, from index 1
  explicit invariant_checker(configuration initial, std::vector<entry_ptr> committed = {});

  /// Checks a replica's state and the effects of its last step. Returns a description of the first violation,
  /// if any.
  std::optional<std::string> observe(const core& node, const effects& output);
  /// Resets the baseline when a replica starts or restarts. It may legitimately have lost its commit index,
  /// and any term or vote that was not durable.
  void on_start(const core& node);

  /// Compares the logs of two replicas entry by entry (log matching).
  static std::optional<std::string> compare_logs(const core& a, const core& b);

  bool has_observed(replica_id id) const { return replicas_.contains(id); }
  /// The members according to a replica's log. Precondition: the replica was observed.
  const configuration& members_of(replica_id id) const { return replicas_.at(id).members.config; }

  const std::vector<entry_ptr>& committed() const { return committed_; }
  const std::map<term_number, replica_id>& leaders() const { return leaders_; }

 private:
  struct indexed_configuration {
    log_index index; ///< 0 for the initial configuration
    configuration config;
  };
  struct replica_state {
    term_number term;
    replica_id voted_for = no_replica;
    log_index commit;
    role_kind role = role_kind::follower;
    log_index last_index;
    std::map<replica_id, log_index> match; ///< of a leader's followers
    instant last_leader_contact;
    message_id acked;              ///< the latest leader message that the replica responded to
    indexed_configuration members; ///< the latest in its log
  };

  /// Leader, follower and term. A stale leader may still be sending while the follower talks to its
  /// successor.
  using follower_key = std::tuple<replica_id, replica_id, term_number>;
  void record_missing(const follower_key& key, log_index first);
  std::optional<std::string> check_monotonicity(const core& node, const effects& output,
                                                const replica_state& before) const;
  std::optional<std::string> check_committed(const core& node, const effects& output);
  std::optional<std::string> check_leader(const core& node, const replica_state& before);
  std::optional<std::string> check_sequences(const core& node, const std::vector<outgoing>& messages);
  std::optional<std::string> check_leader_contact(const core& node, const effects& output,
                                                  replica_state& before) const;
  std::optional<std::string> check_no_redundant_sends(const core& node,
                                                      const std::vector<outgoing>& messages);
  std::optional<std::string> check_config_changes(const core& node, const effects& output,
                                                  const replica_state& before) const;
  std::optional<std::string> check_non_voter_role(const core& node, const replica_state& before,
                                                  const indexed_configuration& members) const;
  indexed_configuration latest_config(const core& node, const effects& output,
                                      const replica_state& before) const;
  indexed_configuration config_at(const core& node, log_index index) const;
  void record_state(const core& node, indexed_configuration members);

  configuration initial_;
  std::map<replica_id, replica_state> replicas_;
  std::map<term_number, replica_id> leaders_;
  /// The last message sent, by leader and follower.
  std::map<std::pair<replica_id, replica_id>, message_id> sent_;
  /// The first index that a follower may be missing, as far as its leader can know.
  std::map<follower_key, log_index> first_missing_;
  /// committed_[i] is the first entry seen committed at index i + 1; null if only a snapshot was seen.
  std::vector<entry_ptr> committed_;
  std::vector<term_number> commit_terms_; ///< the term in which each entry was committed
};

} // namespace troupe::raft
