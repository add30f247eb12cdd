#pragma once
// Checks one run against all rules, and explains its grades.

#include "testkit/course/run_log.hpp"
#include "testkit/diagnosis/finding.hpp"
#include "testkit/diagnosis/protocol.hpp"

namespace troupe::diagnosis {

/// A bad tier or a missed rate.
struct grade_explanation {
  std::string text() const {
    return figure + ' ' + reason + (remedy.empty() ? "" : " ") + std::string(remedy);
  }

  std::string metric; ///< `messages`, `failures`, `duplicates`, `latency` or `rate`
  std::string figure; ///< with its limit. Like the next two, it has whole sentences
  std::string reason;
  std::string_view remedy{}; ///< empty for a rate
};

struct analysis {
  /// Returns null if the rule was not found broken.
  const finding* find(rule which) const;
  /// The cause, if it is a rule of Raft that is violated.
  std::optional<rule> violated_cause() const;

  std::vector<finding> findings; ///< one for each broken rule and distinct crash, in the order of `rule`
  /// The rule that has led to the run's first failure, if the evidence connects them. Its finding is that
  /// case.
  std::optional<rule> cause;
  std::optional<likely_cause> likely;    ///< of the first failure, if that has no `cause`, and something fits
  std::set<rule> exercised;              ///< see rule_description::situation
  std::map<rule, std::string> unchecked; ///< the reason for each rule whose inputs are unknown
  std::optional<instant>
      contradiction; ///< when the log positions became impossible, if no violation explains it
  std::vector<grade_explanation> grades;
  protocol known; ///< by which the messages were read
};

analysis analyze(const transcript& run, const protocol& known, const course::scenario& scenario,
                 const course::run_stats& stats);

} // namespace troupe::diagnosis
