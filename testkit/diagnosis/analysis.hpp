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
  /// The only one of the causes. Of several, none is proven, because the run may fail alike without it.
  std::optional<rule> proven_cause() const;
  /// The first cause, if it is a rule of Raft that is violated.
  std::optional<rule> violated_cause() const;

  std::vector<finding> findings; ///< one for each broken rule and distinct crash, in the order of `rule`
  /// The rules whose evidence explains the run's first failure. The finding of each is that case.
  std::vector<rule> causes;
  std::optional<likely_cause> likely; ///< of the first failure, if that has no `causes`, and something fits
  bool is_invalid_message = false;    ///< whether that failure is one, and so its own cause
  std::set<rule> exercised;           ///< see rule_description::situation
  std::map<rule, std::string> unchecked; ///< the reason for each rule whose inputs are unknown
  std::optional<instant>
      contradiction; ///< when the log positions became impossible, if no violation explains it
  std::vector<grade_explanation> grades;
  protocol known; ///< by which the messages were read
};

analysis analyze(const transcript& run, const protocol& known, const course::scenario& scenario,
                 const course::run_stats& stats);

} // namespace troupe::diagnosis
