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
std::optional<std::string> find_violation(const core& c);

/// The id of the leader message that `message` responds to, or nullopt if there is none.
std::optional<message_number> answered_by(const peer_message& m);

/// Checks invariants across the replicas of a cluster, incrementally. Call observe() after every step.
class observer {
 public:
  /// @param initial    the configuration of an empty log
  /// @param committed  the entries committed before checking starts, from index 1
  explicit observer(configuration initial, std::vector<entry_ptr> committed = {});

  /// Checks a replica's state and the effects of its last step. Returns a description of the first violation,
  /// if any.
  std::optional<std::string> observe(const core& c, const effects& e);
  /// Resets the baseline when a replica starts or restarts. It may legitimately have lost its commit index,
  /// and any term or vote that was not durable.
  void started(const core& c);

  /// Compares the logs of two replicas entry by entry (log matching).
  static std::optional<std::string> compare_logs(const core& a, const core& b);

  /// The members according to a replica's log. Precondition: the replica was observed.
  const configuration& members_of(replica_id id) const { return seen_.at(id).members.what; }

  const std::vector<entry_ptr>& committed() const { return committed_; }
  const std::map<term_number, replica_id>& leaders() const { return leaders_; }

 private:
  struct placed_configuration {
    log_index index; ///< 0 for the initial configuration
    configuration what;
  };
  struct seen {
    term_number term;
    replica_id voted_for = nobody;
    log_index commit;
    role_kind role = role_kind::follower;
    log_index last_index;
    std::map<replica_id, log_index> match; ///< of a leader's followers
    instant leader_heard_at;
    message_number answered;      ///< the latest leader message that the replica responded to
    placed_configuration members; ///< the latest in its log
  };

  /// Leader, follower and term. A stale leader may still be sending while the follower talks to its
  /// successor.
  using relation = std::tuple<replica_id, replica_id, term_number>;
  void note_lacking(const relation& r, log_index first);
  std::optional<std::string> check_progress(const core& c, const effects& e, const seen& before) const;
  std::optional<std::string> check_committed(const core& c, const effects& e);
  std::optional<std::string> check_leader(const core& c, const seen& before);
  std::optional<std::string> check_numbers(const core& c, const std::vector<outgoing>& messages);
  std::optional<std::string> check_sign_of_life(const core& c, const effects& e, seen& before) const;
  std::optional<std::string> check_needed(const core& c, const std::vector<outgoing>& messages);
  std::optional<std::string> check_changes(const core& c, const effects& e, const seen& before) const;
  std::optional<std::string> check_standing(const core& c, const seen& before,
                                            const placed_configuration& members) const;
  placed_configuration newest_members(const core& c, const effects& e, const seen& before) const;
  placed_configuration members_up_to(const core& c, log_index index) const;
  void note(const core& c, placed_configuration members);

  configuration initial_;
  std::map<replica_id, seen> seen_;
  std::map<term_number, replica_id> leaders_;
  /// The last message sent, by leader and follower.
  std::map<std::pair<replica_id, replica_id>, message_number> sent_;
  /// The first index that a follower may be missing, as far as its leader can know.
  std::map<relation, log_index> lacks_;
  /// committed_[i] is the first entry seen committed at index i + 1; null if only a snapshot was seen.
  std::vector<entry_ptr> committed_;
  std::vector<term_number> committed_in_; ///< the term in which each entry was committed
};

} // namespace troupe::raft
