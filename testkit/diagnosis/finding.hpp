#pragma once
// The rules that a replica is checked against, and the evidence that it has broken one.

#include "testkit/diagnosis/transcript.hpp"

#include <span>

namespace troupe::diagnosis {

/// Worst first. docs/reference/rules.md explains each.
enum class rule {
  ack_before_majority,
  leader_without_majority,
  double_vote,
  vote_for_stale_log,
  stale_term_accepted,
  unchecked_commit,
  read_before_commit,
  read_by_deposed_leader,
  votes_ignored,
  // Advice on grades:
  fails_while_leaderless,
  stale_redirects,
  election_churn,
  slow_repair,
  needless_messages,
};

constexpr bool is_violation(rule which) { return which <= rule::votes_ignored; }

struct rule_description {
  rule id;
  std::string_view name;      ///< such as `double-vote`
  std::string_view section;   ///< of the extended Raft paper
  std::string_view demand;    ///< whole sentences
  std::string_view situation; ///< that puts a violation's rule to the test, as a clause
};

std::span<const rule_description> all_rules();
const rule_description& describe(rule which);
std::optional<rule> rule_named(std::string_view name);

/// A message that is part of a proof.
struct exhibit {
  enum class moment { sending, arrival };

  /// The replica or client that has sent or received the message at that moment.
  replica_id subject() const { return when == moment::sending ? from : to; }

  std::uint64_t serial = 0;
  replica_id from;
  replica_id to;
  moment when = moment::sending;
  instant at;
  std::string remark;      ///< what the subject does, such as "votes for 0002"
  std::string content;     ///< the message on one line
  bool shows_code = false; ///< whether the code that ran at this moment is of interest
};

struct finding {
  rule broken = rule::ack_before_majority;
  replica_id replica;            ///< that has broken it; `no_replica` for all
  std::string summary;           ///< whole sentences
  std::vector<exhibit> evidence; ///< in the order of time; never empty
  std::string key{};             ///< of the requests in the evidence, if there are any
  std::size_t count = 1;         ///< how often the rule was broken; the evidence is of one case
};

/// A length of time with a fitting unit, such as `75 ms`.
std::string format_span(duration span);

} // namespace troupe::diagnosis
