#pragma once
// What a rule consists of, and the words that all rules use. Private to the diagnosis.

#include "testkit/course/run_log.hpp"
#include "testkit/diagnosis/finding.hpp"
#include "testkit/diagnosis/log_bounds.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <functional>
#include <utility>

namespace troupe::diagnosis::rules {

using namespace std::chrono_literals;

/// All that is known about a run.
struct checked_run : raft_run {
  /// All arguments must outlive the run.
  checked_run(const transcript& source, const protocol& roles, const course::scenario& config,
              const course::run_stats& counts)
      : raft_run(source, roles), scenario(config), stats(counts), tree(*this), logs(*this, tree),
        wrong_comparison(find_wrong_comparison()) {}

  instant end() const { return {stats.elapsed}; }

  const course::scenario& scenario;
  const course::run_stats& stats;
  log_tree tree;
  log_bounds logs;
  /// If the first wrong reply was to a cas, the get that would have seen the same. A failed comparison
  /// hides the value: then it is that of a put that may have been repeated, or else empty.
  std::optional<operation> wrong_comparison;

 private:
  std::optional<operation> find_wrong_comparison() const;
};

/// One case of a broken rule. The functions say which failures it explains, and may be empty.
struct instance {
  finding found;
  /// Whether it has let a later leader be elected without this acknowledged put.
  std::function<bool(put_index)> has_lost = {};
  /// Whether it has left the accused replica's own log without this put.
  std::function<bool(put_index)> has_omitted = {};
  /// Whether it has kept this request from being served.
  std::function<bool(const operation&)> has_stalled = {};
};

struct check_result {
  std::vector<instance> instances;
  bool is_exercised = false; ///< see rule_description::situation
};

/// What a check has to know about the run.
enum class input {
  vote_requests,
  votes,
  appends,
  acks,
  values,
  positions,
  last_entries,
  match_indexes,
  tiers
};

struct definition {
  rule_description description;
  std::vector<input> inputs;
  check_result (*check)(const checked_run&);
};

/// In the order of `rule`.
std::span<const definition> all();

definition crash();
definition leader_without_majority();
definition double_vote();
definition stale_term_accepted();
definition misplaced_entry();
definition accepted_mismatch();
definition kept_conflict();
definition dropped_entry();
definition phantom_entry();
definition vote_for_stale_log();
definition ack_beyond_append();
definition ack_before_majority();
definition commit_without_majority();
definition old_term_commit();
definition unchecked_commit();
definition skipped_entry();
definition applied_twice();
definition uncommitted_read();
definition read_by_follower();
definition read_before_commit();
definition read_by_deposed_leader();
definition votes_ignored();
definition no_campaign();
definition needless_refusal();
definition term_ignored();
definition leader_ignored();
definition slow_repair();
definition unanswered_commit();
definition election_churn();
definition fails_while_leaderless();
definition stale_redirects();
definition needless_messages();

/// These quote a message. `decision` is a sending, and `handling` an arrival, with the code that ran for it.
evidence_item sending(const message& item, std::string remark);
evidence_item decision(const message& item, std::string remark);
evidence_item arrival(const message& item, std::string remark);
evidence_item handling(const message& item, std::string remark);
/// `1 put`, `2 puts`.
std::string count_of(std::size_t count, std::string_view noun);
/// `0001, 0002 and 0004`.
std::string list_of(const std::vector<replica_id>& replicas);
/// `40 x, 12 y, 3 z`, for the largest counts.
std::string largest_of(std::map<std::string, std::size_t> counts, int max_parts = 4);

/// A test for instance::has_stalled, which the requests of this period pass.
std::function<bool(const operation&)> sent_during(instant from, instant until);

} // namespace troupe::diagnosis::rules
