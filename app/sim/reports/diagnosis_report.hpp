#pragma once
// The result of `troupe-sim diagnose`.

#include "app/sim/reports/finding_report.hpp"

namespace troupe::sim {

struct diagnosis_report {
  enum class run_kind { survey, provocation, chaos, course };

  struct run {
    std::string name;
    run_kind kind = run_kind::survey;
    std::string situation; ///< what a provocation does, as a clause
    std::string replay;    ///< a command
    run_result result;
    std::string failure_details{}; ///< lines; only for the first failure of each kind that no rule explains
  };

  /// The clearest case of a broken rule. Its count is that of all runs.
  struct entry {
    illustrated_finding example;
    std::size_t run = 0; ///< a position in `runs`
    std::string page{};  ///< a path; empty if it could not be written
    std::string files{}; ///< lines that name the files of the example
  };

  bool has_violation_or_failure() const;

  std::string replica;
  std::string transport;     ///< empty if the replica starts with none
  std::string start_failure; ///< lines that say why
  std::uint64_t seed = 0;
  diagnosis::protocol protocol;
  std::string protocol_file;   ///< a path, if the protocol could be saved
  std::vector<run> runs;       ///< those that were completed
  std::vector<entry> findings; ///< worst first
  bool is_interrupted = false;
};

/// Whether a run of this kind can give evidence for the rule. Advice is only about the course's scenarios.
constexpr bool counts_for(diagnosis::rule broken, diagnosis_report::run_kind kind) {
  return is_violation(broken) || kind == diagnosis_report::run_kind::course;
}

std::string format_text(const diagnosis_report& report, bool colour);
/// See docs/reference/rules.md.
std::string format_json(const diagnosis_report& report);

} // namespace troupe::sim
