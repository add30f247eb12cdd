#pragma once
// The result of `troupe-sim diagnose`, and its three forms: text, a page, and JSON.

#include "app/sim/diagnosis/experiments.hpp"
#include "app/sim/reports/failure_report.hpp"
#include "testkit/diagnosis/milestones.hpp"

namespace troupe::sim {

struct diagnosis_report {
  struct run {
    /// Whether it can give evidence for the rule. Grades are only those of the course's scenarios.
    bool counts_for(diagnosis::rule which) const;
    /// Whether this finding of it is proven to have caused its first failure.
    bool fails_by(const diagnosis::finding& found) const;
    /// The likely cause of a scenario's failure, or null. The other runs cost no marks, and get none.
    const diagnosis::likely_cause* likely_cause() const;
    /// Whether it has failed, and no finding is the proven or a likely cause.
    bool fails_without_finding() const;

    const experiment* plan;
    run_result result;
    diagnosis::script_log script; ///< its times count from the start of the run
    run_page page{};
  };

  /// In the order of what costs marks.
  enum class group { crash, cause_of_failure, violation, progress, grade };

  /// The clearest case of a broken rule, or of one crash. Its count is that of all runs.
  struct entry {
    const diagnosis::rule_description& rule() const { return describe(example.finding.broken); }
    group rank() const;
    /// `fails crash-4; likely fails advanced-1, advanced-3`, or empty.
    std::string list_failures() const;

    illustrated_finding example;
    const experiment* shown_in;
    std::vector<std::string> runs{};         ///< that have it
    std::vector<std::string> course_runs{};  ///< those of the course
    std::vector<std::string> fails{};        ///< the course's scenarios that it has made fail, or likely has
    std::vector<std::string> likely_fails{}; ///< those of them for which that is not proven
    std::string fit{}; ///< what fits in the first of those, unless the example tells that
    std::vector<std::string_view> may_follow_from{}; ///< the other findings that can explain it
    std::string_view may_lead_to{}; ///< a finding that fails a scenario, and that this one can explain
    std::string view{};             ///< the fragment of a URL that shows its evidence on the run's page
  };

  /// What is known about the rules that no run was seen to break.
  struct coverage {
    std::vector<std::string_view> not_seen_broken;
    std::map<std::string_view, std::string> not_checked;   ///< with the reason
    std::map<std::string_view, std::string> not_exercised; ///< with the situation that never arose
    std::map<std::string_view, std::string> not_reached;   ///< by script, what it has waited for in vain
  };

  /// The scenarios that have passed, but have lost a tier for the same reason.
  struct lost_tier {
    diagnosis::grade_explanation example; ///< from the first of them
    std::vector<std::string> scenarios{};
  };

  enum class ending { complete, unfinished_replica, time_limit, interrupted };

  /// Fills `findings` from `runs`.
  void collect_findings();
  coverage find_coverage() const;
  /// The most frequent reasons come first.
  std::vector<lost_tier> find_lost_tiers() const;
  bool has_violation_or_failure() const;
  bool is_recognized() const { return protocol.is_recognized() && protocol_mismatches.empty(); }
  /// Why the runs would not be conclusive even with a recognized protocol, as a clause; empty if they would.
  std::string find_untested() const;
  std::vector<run_result> course_results() const;
  std::string replay_of(const experiment& item) const { return command + " --only " + item.name; }

  std::string replica;
  std::string command;       ///< repeats the diagnosis
  std::string transport;     ///< empty if the replica starts with none
  std::string start_failure; ///< lines that say why
  std::uint64_t seed = 0;
  diagnosis::protocol protocol;
  std::vector<std::string> protocol_mismatches; ///< see diagnosis::protocol_check
  std::string protocol_file;                    ///< a path, if the protocol could be saved
  std::string page;                             ///< likewise for index.html
  std::vector<diagnosis::milestone> milestones; ///< only of an unfinished replica
  std::map<const experiment*, run> runs;        ///< those that have a result
  std::vector<entry> findings;                  ///< by group, and causes before their effects
  ending end = ending::complete;
};

/// A heading, such as "Crashes".
std::string_view to_string(diagnosis_report::group which);

inline constexpr std::string_view invalid_message_title = "Failures caused by an invalid message";

// These parts are in both the text and the page. Each string is a paragraph, or has whole lines.
std::string describe_outcome(const diagnosis_report& report);
std::vector<std::string> describe_milestones(const diagnosis_report& report);
std::string describe_reach(const diagnosis_report& report, const diagnosis_report::entry& item);
std::string describe_failure(const diagnosis_report::run& run);
std::string list_steps(const diagnosis_report::run& run);
std::string list_protocol(const diagnosis_report& report);
std::vector<std::string> describe_coverage(const diagnosis_report& report, bool is_verbose);

enum class text_detail : std::uint8_t {
  summary,
  evidence, ///< also the evidence, which comes before the summary
  coverage, ///< also why each rule was not exercised
};
std::string format_text(const diagnosis_report& report, text_detail detail, bool colour);
/// A page without scripts, which links to the runs' pages in its own directory.
std::string format_page(const diagnosis_report& report);
/// See docs/reference/simulator.md.
std::string format_json(const diagnosis_report& report);

/// The text of page.css.
std::string_view diagnosis_style();

} // namespace troupe::sim
