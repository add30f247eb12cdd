#pragma once
// The rules that a replica is checked against, and the evidence that it has broken one.

#include "testkit/diagnosis/transcript.hpp"

#include <functional>
#include <span>

namespace troupe::diagnosis {

/// Causes come before their usual effects. Each has a file in rules/, and docs/reference/rules.md explains
/// it.
enum class rule {
  crash,
  leader_without_majority,
  double_vote,
  stale_term_accepted,
  misplaced_entry,
  accepted_mismatch,
  kept_conflict,
  dropped_entry,
  phantom_entry,
  vote_for_stale_log,
  ack_beyond_append,
  ack_before_majority,
  commit_without_majority,
  old_term_commit,
  unchecked_commit,
  skipped_entry,
  applied_twice,
  uncommitted_read,
  read_by_follower,
  read_before_commit,
  read_by_deposed_leader,
  votes_ignored,
  no_campaign,
  needless_refusal,
  term_ignored,
  leader_ignored,
  slow_repair,
  unanswered_commit,
  election_churn,
  fails_while_leaderless,
  stale_redirects,
  needless_messages,
  // The symptoms, in causes/:
  answers_nothing,
  elections_without_votes,
  no_leader,
  short_terms,
  dropped_requests,
  misaddressed_reply,
  endless_retries,
  stuck_replication,
  slow_start,
  few_messages,
  unanswered_put,
  second_reply,
  reordered_puts,
  missing_put,
  unapplied_put,
  unwritten_value,
};

enum class rule_kind {
  crash,
  safety,   ///< the messages prove that the replica does what Raft forbids
  progress, ///< advice: Raft allows it, but it can stall the cluster
  grade,    ///< advice: it costs a grade in the course's scenarios
  symptom   ///< no rule, but what led up to a failure. It is reported only as that failure's likely cause
};

struct rule_description {
  rule id;
  std::string_view name; ///< such as `double-vote`
  rule_kind kind;
  std::string_view section; ///< of the extended Raft paper; empty if there is none
  std::string_view remedy;  ///< what to do, in one line
  std::string_view demand;  ///< whole sentences
  /// In which a replica with this bug shows it, as a clause; empty if any run will do.
  std::string_view situation{};
  std::vector<rule> may_follow_from{}; ///< the rules whose bugs can break this one too
  /// What the faulty line tends to contain, in lower case and with spaces between. It only suggests where to
  /// read.
  std::string_view code_words{};
};

/// The rules that every run is checked against, which excludes the symptoms.
std::span<const rule_description> all_rules();
const rule_description& describe(rule which);
std::optional<rule> rule_named(std::string_view name);
/// Whether its check needs the log positions in the messages.
bool needs_positions(rule which);
/// Whether breaking it is an error. The other rules are advice.
inline bool is_violation(rule which) { return describe(which).kind <= rule_kind::safety; }

/// A message that is part of a proof.
struct evidence_item {
  enum class moment { sending, arrival };

  /// The replica or client that has sent or received the message at that moment.
  replica_id subject() const { return when == moment::sending ? from : to; }

  bool operator==(const evidence_item&) const = default;

  std::uint64_t serial = 0; ///< 0 for a crash, which is no message
  replica_id from;
  replica_id to;
  moment when = moment::sending;
  instant at;
  std::string remark;      ///< what the subject does, such as "votes for 0002"
  std::string content;     ///< the message on one line
  bool shows_code = false; ///< whether the code that ran at this moment is of interest
  instant sent = at;
};

struct finding {
  rule broken = rule::ack_before_majority;
  replica_id replica;                  ///< that has broken it; `no_replica` for all
  std::string summary;                 ///< whole sentences
  std::vector<evidence_item> evidence; ///< in the order of time; never empty
  std::string key{};                   ///< of the requests in the evidence, if there are any
  std::size_t count = 1;               ///< how often the rule was broken; the evidence is of one case
  std::string_view remedy{};           ///< the rule's, unless the check has a better one for this case
  std::string_view code_words{};       ///< if not empty, they replace the rule's
  // Only for a crash:
  std::string signature{};           ///< is the same for the crashes that have one cause
  std::string place{};               ///< `file:line`; empty if the output does not say
  std::vector<std::string> output{}; ///< what the replica has printed about it
};

/// What fits a failure whose cause is not proven.
struct likely_cause {
  /// The suspects to blame, of those that `is_broken` accepts. If there is none, the symptom stands for the
  /// cause.
  std::vector<rule> blame(const std::function<bool(rule)>& is_broken) const;

  finding symptom;
  std::vector<rule> suspects{}; ///< the rules whose bugs have this symptom, the best fit first
  bool act_together = false;    ///< whether all broken suspects are blamed, and not only the first
};

/// A length of time with a fitting unit, such as `75 ms`.
std::string format_span(duration span);

} // namespace troupe::diagnosis
