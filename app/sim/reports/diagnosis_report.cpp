#include "app/sim/reports/diagnosis_report.hpp"

#include "app/command_line.hpp"
#include "app/sim/reports/json_report.hpp"
#include "app/sim/reports/summary.hpp"
#include "protocol/quote.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::sim {

namespace {

using diagnosis::rule;
using run_kind = diagnosis_report::run_kind;

/// The names of the runs that show the broken rule.
std::vector<std::string> runs_with(const diagnosis_report& report, rule broken, bool only_course) {
  std::vector<std::string> names;
  for (const auto& run : report.runs)
    if (counts_for(broken, run.kind) && run.result.analysis.find(broken) &&
        (!only_course || run.kind == run_kind::course))
      names.push_back(run.name);
  return names;
}

/// What is known about the rules that no run was seen to break.
struct coverage {
  std::vector<std::string_view> held;
  std::map<std::string_view, std::string> not_checked;   ///< with the reason
  std::map<std::string_view, std::string> not_exercised; ///< with the situation that never arose
};

coverage coverage_of(const diagnosis_report& report) {
  coverage result;
  for (const auto& rule : diagnosis::all_rules()) {
    if (!runs_with(report, rule.id, false).empty())
      continue;
    std::string reason = "no run for it was completed";
    std::optional<std::size_t> occasions;
    for (const auto& run : report.runs) {
      const auto& analysis = run.result.analysis;
      if (counts_for(rule.id, run.kind) && analysis.unchecked.contains(rule.id))
        reason = analysis.unchecked.at(rule.id);
      else if (counts_for(rule.id, run.kind))
        occasions = occasions.value_or(0) +
                    (analysis.occasions.contains(rule.id) ? analysis.occasions.at(rule.id) : 0);
    }
    if (!occasions)
      result.not_checked[rule.name] = reason;
    else if (*occasions == 0 && is_violation(rule.id))
      result.not_exercised[rule.name] = rule.situation;
    else
      result.held.push_back(rule.name);
  }
  return result;
}

std::string describe(const diagnosis::pattern& item) {
  auto text = printable(item.type);
  for (const auto& [name, value] : item.where)
    text += fmt::format(" {}={}", printable(name), printable(value));
  if (!item.term.empty())
    text += ", term in " + quote(item.term);
  return item.entries.empty() ? text : text + ", entries in " + quote(item.entries);
}

std::string format_protocol(const diagnosis_report& report) {
  std::string text =
      report.protocol.is_recognized()
          ? "The protocol was recognized:\n"
          : paragraph(
                "The protocol was not recognized: that needs requests for votes and appends "
                "with their terms, and votes. So nothing was provoked, and only some rules were checked.",
                0);
  for (const auto& [role, patterns] : report.protocol.patterns)
    for (const auto& item : patterns)
      text += fmt::format("  {:<17} {}\n", to_string(role), describe(item));
  if (!report.protocol_file.empty())
    text += fmt::format("  To correct this, edit a copy of {}, and pass it with --protocol.\n",
                        report.protocol_file);
  return text;
}

std::string format_reach(const diagnosis_report& report, const diagnosis_report::entry& item) {
  const auto& run = report.runs[item.run];
  const auto reached = runs_with(report, item.example.finding.broken, true);
  const auto played = std::ranges::count(report.runs, run_kind::course, &diagnosis_report::run::kind);
  return paragraph(
      fmt::format("This is from the run {}{}{}. {}", run.name, run.situation.empty() ? "" : ", in which ",
                  run.situation,
                  !reached.empty()
                      ? fmt::format("The course's own faults reached it in {}.", fmt::join(reached, ", "))
                  : played > 0 ? fmt::format("The course's own faults did not reach it in {}.",
                                             app::pluralize(static_cast<std::uint64_t>(played), "run"))
                               : "No scenario of the course was played."),
      2);
}

std::string format_findings(const diagnosis_report& report, bool colour) {
  std::string text;
  for (std::size_t number = 0; const auto& item : report.findings) {
    const auto& found = item.example.finding;
    const auto runs = runs_with(report, found.broken, false).size();
    // The count is of all runs, but the figures below it are of one.
    const auto scope = runs > 1 ? fmt::format(". In {}:", report.runs[item.run].name) : "";
    text += fmt::format("\n{}{}. {}: {}, {} in {}{}{}\n{}{}{}  replay: {}\n", colour ? "\033[1m" : "",
                        ++number, is_violation(found.broken) ? "Violation" : "Advice", title_of(found.broken),
                        app::pluralize(found.count, "time"), app::pluralize(runs, "run"), scope,
                        colour ? "\033[0m" : "", format_finding(item.example), format_reach(report, item),
                        item.files, report.runs[item.run].replay);
  }
  return text;
}

std::string format_failed_runs(const diagnosis_report& report) {
  std::map<std::string, std::vector<std::string>> groups;
  std::string details;
  for (const auto& run : report.runs) {
    const auto& failure = run.result.stats.first_failure;
    if (run.result.verdict.passed() || !failure)
      continue;
    const auto cause = run.result.analysis.cause;
    groups[fmt::format("{}, {}", to_string(failure->kind),
                       cause ? fmt::format("because of {}", describe(*cause).name)
                             : "with no proven link to a rule")]
        .push_back(run.name);
    if (!run.failure_details.empty())
      details += fmt::format("\n{} failed: {}\n{}  replay: {}\n", run.name, to_string(*failure),
                             run.failure_details, run.replay);
  }
  std::string text = groups.empty() ? "" : "\nFailed runs:\n";
  for (const auto& [group, names] : groups)
    text += paragraph(fmt::format("{}: {}", group, fmt::join(names, ", ")), 2);
  return text + details;
}

std::string format_course(const diagnosis_report& report, bool colour) {
  std::vector<run_result> results;
  for (const auto& run : report.runs)
    if (run.kind == run_kind::course)
      results.push_back(run.result);
  return results.empty() ? "" : '\n' + format_table(summarize(results), colour) + format_grades(results);
}

/// For failed runs without any violation. A correct Raft can miss a demand of the course, so only a history
/// that is not linearizable is called a bug.
std::string format_unexplained(const diagnosis_report& report) {
  const bool has_bug = std::ranges::any_of(report.runs, [](const auto& run) {
    const auto& failure = run.result.stats.first_failure;
    return failure && failure->kind == course::failure_kind::not_linearizable;
  });
  return paragraph(
      fmt::format("The replica {} that no rule explains. Read what happened under \"Failed runs\", and open "
                  "the pages. To reduce a failure to a few requests, run a failed scenario of the course, or "
                  "`troupe-sim chaos`, with --shrink.",
                  has_bug ? "still has a bug" : "still fails for a reason"),
      0);
}

std::string format_verdict(const diagnosis_report& report) {
  std::vector<std::string_view> violations;
  std::vector<std::string_view> advice;
  for (const auto& item : report.findings)
    (is_violation(item.example.finding.broken) ? violations : advice)
        .push_back(describe(item.example.finding.broken).name);
  const auto failed =
      std::ranges::count_if(report.runs, [](const auto& run) { return !run.result.verdict.passed(); });
  auto text = fmt::format("\n{}{} of {} failed.\n", report.is_interrupted ? "Interrupted. So far, " : "",
                          failed, app::pluralize(report.runs.size(), "run"));
  if (!violations.empty())
    text += paragraph(fmt::format("Violations: {}.", fmt::join(violations, ", ")), 0);
  else
    text += failed > 0 ? format_unexplained(report) : "No violation was found.\n";
  return advice.empty() ? text : text + paragraph(fmt::format("Advice: {}.", fmt::join(advice, ", ")), 0);
}

std::string format_coverage(const coverage& rules) {
  auto text = rules.held.empty()
                  ? ""
                  : paragraph(fmt::format("Checked, and not seen: {}.", fmt::join(rules.held, ", ")), 0);
  for (const auto& [name, situation] : rules.not_exercised)
    text += paragraph(fmt::format("Not exercised: {}, which needs a run in which {}.", name, situation), 0);
  std::map<std::string_view, std::vector<std::string_view>> by_reason;
  for (const auto& [name, reason] : rules.not_checked)
    by_reason[reason].push_back(name);
  for (const auto& [reason, names] : by_reason)
    text += paragraph(fmt::format("Not checked, because {}: {}.", reason, fmt::join(names, ", ")), 0);
  return text +
         paragraph(
             "Never checked here: restarts, duplicated messages, and the commit of an earlier term's entries "
             "(5.4.2). A rule that held in these runs can still break in others.",
             0);
}

void write_entry(json::json_writer& out, const diagnosis_report& report,
                 const diagnosis_report::entry& item) {
  const auto& found = item.example.finding;
  write_finding(out, found);
  out.member("runs", runs_with(report, found.broken, false));
  out.member("reached_by_course", !runs_with(report, found.broken, true).empty());
  out.member("replay", report.runs[item.run].replay);
  out.member("page", item.page);
  out.member("code", item.example.code, [&](const executed_turn& turn) {
    out.member("time", turn.exhibit.at.since_start);
    out.member("replica", turn.exhibit.subject());
    out.member("lines", turn.lines, [&](const source_line& line) {
      out.member("file", line.path);
      out.member("line", line.number);
      out.member("text", line.text);
    });
  });
}

} // namespace

bool diagnosis_report::has_violation_or_failure() const {
  return !start_failure.empty() || std::ranges::any_of(findings, [](const entry& item) {
    return is_violation(item.example.finding.broken);
  }) || std::ranges::any_of(runs, [](const run& item) { return !item.result.verdict.passed(); });
}

std::string format_text(const diagnosis_report& report, bool colour) {
  if (!report.start_failure.empty())
    return fmt::format("{} does not start: it sent no valid message.\n{}No rule was checked.\n",
                       report.replica, report.start_failure);
  if (report.runs.empty() && report.is_interrupted)
    return "Interrupted before the first run was complete. No rule was checked.\n";
  return fmt::format("Diagnosis of {}, with the transport {} and seed {}\n\n", report.replica,
                     report.transport, report.seed) +
         format_protocol(report) + format_findings(report, colour) + format_failed_runs(report) +
         format_course(report, colour) + format_verdict(report) + format_coverage(coverage_of(report));
}

std::string format_json(const diagnosis_report& report) {
  const auto rules = coverage_of(report);
  std::string text;
  json::json_writer out(text, json::layout::indented);
  out.object([&] {
    out.member("replica", printable(report.replica, SIZE_MAX));
    out.member("seed", report.seed);
    out.member("started", !report.transport.empty());
    out.member("transport", report.transport);
    out.member("recognized", report.protocol.is_recognized());
    out.member("interrupted", report.is_interrupted);
    out.member("findings", report.findings, [&](const auto& item) { write_entry(out, report, item); });
    out.member("checked", rules.held);
    out.member("not_exercised", rules.not_exercised);
    out.member("not_checked", rules.not_checked);
    out.member("runs", report.runs, [&](const diagnosis_report::run& run) {
      out.member("replay", run.replay);
      write_run(out, run.result);
    });
  });
  return text;
}

} // namespace troupe::sim
