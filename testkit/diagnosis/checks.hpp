#pragma once
// The parts of `analyze`, and what they share. Private to this folder.

#include "testkit/diagnosis/analysis.hpp"
#include "testkit/diagnosis/raft_run.hpp"

#include <fmt/format.h>
#include <functional>
#include <utility>

namespace troupe::diagnosis {

/// One case of a broken rule.
struct breach {
  finding found;
  /// Whether this case explains that a later leader lacks the acknowledged put. May be empty.
  std::function<bool(put_index)> has_lost = {};
};

struct check_result {
  std::vector<breach> breaches;
  std::size_t occasions = 0; ///< see rule_description::situation
};

// election_rules.cpp
check_result check_double_vote(const raft_run& run);
check_result check_leader_without_majority(const raft_run& run);
check_result check_vote_for_stale_log(const raft_run& run);
check_result check_stale_term_accepted(const raft_run& run);
check_result check_votes_ignored(const raft_run& run);

// log_rules.cpp
check_result check_ack_before_majority(const raft_run& run);
check_result check_unchecked_commit(const raft_run& run);
check_result check_read_before_commit(const raft_run& run);
check_result check_read_by_deposed_leader(const raft_run& run);
/// The put of the key whose acknowledgement came last before that time.
std::optional<put_index> last_acknowledged(const transcript& run, const std::string& key, instant time);

// advice.cpp
check_result check_fails_while_leaderless(const raft_run& run);
check_result check_stale_redirects(const raft_run& run);
check_result check_election_churn(const raft_run& run);
check_result check_slow_repair(const raft_run& run);

// grades.cpp
/// Adds the explanations to `result`, and the finding `needless-messages`.
void explain_grades(const raft_run& run, const course::scenario& scenario, const course::run_stats& stats,
                    analysis& result);

/// These quote a message. `decision` is a sending that shows the code behind it.
exhibit sending(const message& item, std::string remark);
exhibit decision(const message& item, std::string remark);
exhibit arrival(const message& item, std::string remark);
/// `1 put`, `2 puts`.
std::string count_of(std::size_t count, std::string_view noun);
/// `0001, 0002 and 0004`.
std::string list_of(const std::vector<replica_id>& replicas);

} // namespace troupe::diagnosis
