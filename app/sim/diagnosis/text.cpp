// A diagnosis in words, and for the terminal.

#include "app/sim/diagnosis/report.hpp"
#include "app/sim/reports/summary.hpp"
#include "protocol/quote.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::sim {

namespace {

using group = diagnosis_report::group;
using ending = diagnosis_report::ending;

std::string describe(const diagnosis::pattern& item) {
  auto text = printable(item.type);
  for (const auto& [name, value] : item.where)
    text += fmt::format(" {}={}", printable(name), printable(value));
  if (!item.term.empty())
    text += ", term in " + quote(item.term);
  if (!item.entries.empty())
    text += ", entries in " + quote(item.entries);
  for (const auto& [which, source] : item.positions)
    text += fmt::format("\n{:22}{} is {}", "", to_string(which),
                        source.name.empty() ? "absent" : quote(to_string(source)));
  return text;
}

std::string heading(std::string_view text, bool colour) {
  return fmt::format("\n{}{}{}\n", colour ? "\033[1m" : "", text, colour ? "\033[0m" : "");
}

/// A paragraph that hangs from a short label.
std::string labelled(std::string_view label, std::string_view text) {
  return paragraph(text, 4).replace(0, 3, fmt::format("{:>3}", label));
}

std::string paragraphs(const std::vector<std::string>& texts) {
  std::string lines;
  for (const auto& text : texts)
    lines += paragraph(text, 0);
  return lines;
}

// ---- the summary

/// Where to begin reading, what happened, and what to do.
std::string summarize(const diagnosis_report::entry& item, std::size_t number) {
  const auto& found = item.example.finding;
  const auto label = fmt::format("{}.", number);
  const auto place = place_of(item.example);
  auto title = fmt::format("{}{}{}, in run {}", item.rule().name, place.empty() ? "" : " at ", place,
                           item.shown_in->name);
  title += item.fails.empty() ? "" : "; " + item.list_failures();
  title += item.may_lead_to.empty() ? "" : fmt::format("; may lead to {}", item.may_lead_to);
  title +=
      item.may_follow_from.empty() ? "" : fmt::format("; may follow from {}", item.may_follow_from.front());
  const auto end = item.rank() == group::crash ? std::string::npos : found.summary.find(". ");
  return labelled(label, title) +
         paragraph(found.summary.substr(0, end == std::string::npos ? end : end + 1), 4) +
         paragraph(item.fit, 4) + paragraph(found.remedy, 4);
}

bool is_unexplained(const diagnosis_report::run& run) {
  return run.fails_without_finding() && !run.result.analysis.is_invalid_message;
}

/// The runs that such a message has failed, and what was wrong with it in one of them.
std::string summarize_invalid_messages(const diagnosis_report& report, bool colour) {
  const diagnosis_report::run* example = nullptr;
  std::vector<std::string> names;
  std::size_t others = 0;
  for (const auto& [plan, run] : report.runs) {
    if (!run.result.analysis.is_invalid_message)
      continue;
    if (!example || (plan->is_course() && names.empty()))
      example = &run;
    if (plan->is_course())
      names.push_back(plan->name);
    else
      ++others;
  }
  if (!example)
    return {};
  if (others > 0)
    names.push_back(app::pluralize(others, "other run"));
  return heading(invalid_message_title, colour) + labelled("-", describe_failure(*example)) +
         paragraph(
             fmt::format("Correct that message: the simulator fails a run for a single one. This fails {}.",
                         fmt::join(names, ", ")),
             4);
}

/// The failed runs without a cause. Those that are not the course's are only named until the violations and
/// the scenarios are fixed.
std::string summarize_unexplained(const diagnosis_report& report, bool colour) {
  constexpr std::size_t max_other_runs = 3;
  const bool has_violation = std::ranges::any_of(
      report.findings, [](const auto& item) { return is_violation(item.rule().id) || !item.fails.empty(); });
  std::string text;
  std::vector<std::string> others;
  std::map<course::failure_kind, std::vector<const diagnosis_report::run*>> scenarios;
  for (const auto& [plan, run] : report.runs)
    if (plan->is_course() && is_unexplained(run))
      scenarios[run.result.stats.first_failure->kind].push_back(&run);
  for (const auto& [kind, alike] : scenarios) {
    std::vector<std::string_view> names;
    for (const auto* run : std::span(alike).subspan(1))
      names.push_back(run->plan->name);
    text += labelled(
        "-",
        describe_failure(*alike.front()) +
            (names.empty() ? "" : fmt::format(" (also {}: {})", to_string(kind), fmt::join(names, ", "))));
  }
  for (std::size_t count = scenarios.size(); const auto& [plan, run] : report.runs) {
    if (plan->is_course() || !is_unexplained(run) || !report.milestones.empty())
      continue;
    if (!has_violation && ++count <= max_other_runs)
      text += labelled("-", describe_failure(run));
    else
      others.push_back(plan->name);
  }
  if (!others.empty())
    text += labelled("-", fmt::format("{}{}.", text.empty() ? "" : "Also: ", fmt::join(others, ", ")));
  return text.empty()
             ? ""
             : heading("Failures that no rule explains (the page tells what happened; try an ordinary run "
                       "with --shrink)",
                       colour) +
                   text;
}

/// Whether the summary of the lost tiers already gives this advice.
bool is_told_by_tiers(const diagnosis_report& report, const diagnosis_report::entry& item) {
  return item.rank() == group::grade && std::ranges::any_of(report.find_lost_tiers(), [&](const auto& lost) {
           return lost.example.remedy == item.example.finding.remedy;
         });
}

/// @param max_findings  beyond these, a finding gets only its name, its place and its failed scenarios
std::string summarize_findings(const diagnosis_report& report, std::size_t max_findings, bool colour) {
  auto spare = static_cast<std::ptrdiff_t>(max_findings) -
               std::ranges::count_if(report.findings, [](const auto& item) { return !item.fails.empty(); });
  std::size_t causes = 0;
  std::string text;
  std::size_t number = 0;
  for (const auto which :
       {group::crash, group::cause_of_failure, group::violation, group::progress, group::grade}) {
    std::string lines;
    std::vector<std::string> rest;
    for (const auto& item : report.findings) {
      if (item.rank() != which)
        continue;
      const auto place = place_of(item.example);
      ++number;
      if (item.fails.empty() ? !is_told_by_tiers(report, item) && spare-- > 0 : ++causes <= max_findings)
        lines += summarize(item, number);
      else
        rest.push_back(fmt::format("{}{}{}", item.rule().name, place.empty() ? "" : " (" + place + ')',
                                   item.fails.empty() ? "" : " [" + item.list_failures() + ']'));
    }
    lines += rest.empty() ? "" : labelled("-", fmt::format("On the page: {}.", fmt::join(rest, ", ")));
    text += lines.empty() ? "" : heading(to_string(which), colour) + lines;
    text += which == group::cause_of_failure
                ? summarize_invalid_messages(report, colour) + summarize_unexplained(report, colour)
                : "";
  }
  return text;
}

/// One cell for each scenario of the course.
std::string summarize_grades(const diagnosis_report& report, bool colour) {
  constexpr std::size_t columns = 4;
  const auto results = report.course_results();
  std::string text;
  for (std::size_t count = 0; const auto& run : results) {
    const auto grade = !run.verdict.passed() ? "FAILED"
                       : run.is_undecided()  ? "cut"
                       : run.verdict.tiers   ? fmt::format("{}", fmt::join(*run.verdict.tiers, " "))
                                             : "passed";
    ++count;
    const bool is_last = count % columns == 0 || count == results.size();
    text += fmt::format("    {:<12} {:<{}}{}", run.plan.scenario->name, grade, is_last ? 0 : 7,
                        is_last ? "\n" : "");
  }
  return text.empty()
             ? ""
             : heading("Tiers for messages, failures, duplicates and latency (0 and 1 earn full credit)",
                       colour) +
                   text;
}

/// The main reason for each metric's lost tiers, and up to `max_further` other reasons.
std::string summarize_lost_tiers(const diagnosis_report& report, std::size_t max_further) {
  std::string text;
  std::set<std::string> metrics;
  std::vector<std::string> rest;
  for (std::size_t further = 0; const auto& [example, scenarios] : report.find_lost_tiers()) {
    auto title = fmt::format("{} in {}", example.metric, fmt::join(scenarios, ", "));
    if (metrics.insert(example.metric).second || ++further <= max_further)
      text += labelled("-", fmt::format("{}{}: {}", title, scenarios.size() > 1 ? ". In the first" : "",
                                        example.reason)) +
              paragraph(example.remedy, 4);
    else
      rest.push_back(std::move(title));
  }
  return rest.empty() ? text : text + labelled("-", fmt::format("On the page: {}.", fmt::join(rest, "; ")));
}

/// The findings and the grades, in as much detail as fits.
std::string summarize_within(const diagnosis_report& report, std::ptrdiff_t max_lines, bool colour) {
  constexpr std::size_t max_findings = 10, findings_before_tiers = 3;
  for (auto findings = max_findings, tiers = report.find_lost_tiers().size();;) {
    auto text = summarize_findings(report, findings, colour) + summarize_grades(report, colour) +
                summarize_lost_tiers(report, tiers);
    if (std::ranges::count(text, '\n') <= max_lines || findings == 0)
      return text;
    --(tiers > 0 && tiers + findings_before_tiers >= findings ? tiers : findings);
  }
}

/// A paragraph for a replica that polls; empty for any other.
std::string suggest_waiting(const diagnosis_report& report) {
  constexpr double min_turns_per_second = 200;
  double turns = 0, seconds = 0;
  for (const auto& [plan, run] : report.runs) {
    turns += static_cast<double>(run.result.idle_turns);
    seconds += in_seconds(run.result.stats.elapsed) * static_cast<double>(run.result.plan.scenario->replicas);
  }
  if (seconds < 1 || turns < min_turns_per_second * seconds)
    return {};
  return fmt::format(
      "Each replica woke up {:.0f} times a second without a message, which makes these runs slow. Instead of "
      "polling, wait in `select` for a message, with the time until your next timer as its timeout.",
      turns / seconds);
}

/// A paragraph that says what was not recognized, and what to do about it.
std::string describe_unrecognized(const diagnosis_report& report) {
  const auto& known = report.protocol;
  return fmt::format(
      "{}. If your replica has these messages, list them in {}, and pass that with --protocol; see \"The "
      "protocol\" in docs/reference/rules.md.",
      known.is_recognized()
          ? fmt::format("A part of the protocol was not recognized, because {}", known.doubts.begin()->second)
          : fmt::format("The protocol was not recognized, because {}. So nothing was provoked",
                        known.why_unrecognized()),
      report.protocol_file.empty() ? "a file" : "a copy of " + report.protocol_file);
}

/// A sentence after a space, or nothing.
std::string describe_conclusion(const diagnosis_report& report) {
  if (!report.protocol_mismatches.empty())
    return fmt::format(" The verdict is unknown for the rules that need these parts of the protocol file, "
                       "which never matched: {}.",
                       fmt::join(report.protocol_mismatches, "; "));
  if (report.has_violation_or_failure())
    return {};
  const auto untested = report.find_untested();
  return untested.empty() ? " No violation was found."
                          : fmt::format(" The verdict is unknown: {}.", untested);
}

// ---- the evidence

std::string format_evidence(const diagnosis_report& report, bool colour) {
  auto text = list_protocol(report);
  for (std::size_t number = 0; const auto& item : report.findings)
    text += heading(fmt::format("{}. {}: {}", ++number, is_violation(item.rule().id) ? "Violation" : "Advice",
                                title_of(item.rule().id)),
                    colour) +
            format_finding(item.example) + paragraph(describe_reach(report, item), 2) +
            fmt::format("{}  replay: {}\n", report.runs.at(item.shown_in).page.files,
                        report.replay_of(*item.shown_in));
  for (const auto& [plan, run] : report.runs)
    if (run.fails_without_finding())
      text += fmt::format("\n{}{}{}{}  replay: {}\n", paragraph(describe_failure(run), 0),
                          run.page.story.empty() ? "" : list_steps(run), run.page.story, run.page.files,
                          report.replay_of(*plan));
  auto results = report.course_results();
  std::erase_if(results, std::mem_fn(&run_result::is_undecided));
  if (!results.empty())
    text += '\n' + format_table(sim::summarize(results), colour) + format_grades(results);
  return text + '\n';
}

} // namespace

std::string_view to_string(group which) {
  constexpr std::array<std::string_view, 5> names{"Crashes", "Causes of failed scenarios",
                                                  "Violations of Raft", "Advice on progress",
                                                  "Advice on grades"};
  return names.at(static_cast<std::size_t>(which));
}

std::string describe_outcome(const diagnosis_report& report) {
  if (!report.start_failure.empty())
    return "It does not start: it sent no valid message. No rule was checked.";
  const auto* partial = report.end == ending::interrupted  ? "Interrupted. "
                        : report.end == ending::time_limit ? "The time limit has ended the diagnosis early. "
                                                           : "";
  if (report.runs.empty() && report.end == ending::complete)
    return report.protocol_mismatches.empty() ? describe_unrecognized(report)
                                              : "No run was played." + describe_conclusion(report);
  if (report.runs.empty())
    return fmt::format("{}No run was completed, so no rule was checked.", partial);
  std::array<std::size_t, 2> played{}, failed{}; // the others, and the course's
  for (const auto& [plan, run] : report.runs) {
    ++played.at(plan->is_course() ? 1 : 0);
    failed.at(plan->is_course() ? 1 : 0) += run.result.verdict.passed() ? 0 : 1;
  }
  return fmt::format("{}{} of {} of the course failed, and {} of {}.{}", partial, failed[1],
                     app::pluralize(played[1], "scenario"), failed[0], app::pluralize(played[0], "other run"),
                     describe_conclusion(report));
}

std::vector<std::string> describe_milestones(const diagnosis_report& report) {
  std::vector<std::string_view> reached;
  std::vector<std::string_view> missing;
  for (const auto& step : report.milestones)
    (step.is_reached ? reached : missing).push_back(step.name);
  if (missing.empty())
    return {};
  const bool is_deaf = std::ranges::any_of(
      report.findings, [](const auto& item) { return item.rule().id == diagnosis::rule::answers_nothing; });
  const auto& next = *std::ranges::find(report.milestones, false, &diagnosis::milestone::is_reached);
  return {fmt::format("What works: {}.", fmt::join(reached, ", ")),
          fmt::format("What is missing, or was not recognized: {}.", fmt::join(missing, ", ")),
          fmt::format("Next{}: {}{}", next.may_be_unrecognized ? ", unless it was only not recognized" : "",
                      is_deaf && reached.size() > 1 ? "Read your messages; see answers-nothing below. Then: "
                                                    : "",
                      next.task)};
}

std::string describe_reach(const diagnosis_report& report, const diagnosis_report::entry& item) {
  const auto* script = item.shown_in->script;
  auto text =
      fmt::format("It happened {} in {}. This case and its figures are from {}{}{}.",
                  app::pluralize(item.example.finding.count, "time"), app::pluralize(item.runs.size(), "run"),
                  item.shown_in->name, script ? ", in which " : "", script ? script->situation : "");
  if (!item.fails.empty())
    text += fmt::format(" It {}.{}{}", item.list_failures(), item.fit.empty() ? "" : " ", item.fit);
  else if (!item.course_runs.empty())
    text += fmt::format(" The course's own faults reached it in {}.", fmt::join(item.course_runs, ", "));
  else if (!report.course_results().empty())
    text += " The course's own faults did not reach it this time.";
  if (!item.may_follow_from.empty())
    text += fmt::format(" It can be a bug of its own, or follow from {}.",
                        fmt::join(item.may_follow_from, " or "));
  return text;
}

std::string describe_failure(const diagnosis_report::run& run) {
  const auto& grades = run.result.analysis.grades;
  const auto rate = std::ranges::find(grades, "rate", &diagnosis::grade_explanation::metric);
  const auto& failure = *run.result.stats.first_failure;
  return fmt::format("{}{}{}: {}", run.plan->name, run.plan->script ? ", in which " : "",
                     run.plan->script ? run.plan->script->situation : "",
                     failure.kind == course::failure_kind::failed_check && rate != grades.end()
                         ? rate->text()
                         : to_string(failure));
}

std::string list_steps(const diagnosis_report::run& run) {
  std::string text;
  for (const auto& [at, step] : run.script.steps)
    text += fmt::format("  {:>8.3f} s  {}\n", in_seconds(at.since_start), step);
  return text.empty() ? "" : "  What was done to the messages:\n" + text;
}

std::string list_protocol(const diagnosis_report& report) {
  std::string text = !report.protocol_mismatches.empty()
                         ? "The protocol file does not fit the messages. This was assumed:\n"
                     : report.protocol.is_recognized() ? "The protocol was recognized:\n"
                                                       : "Only this much of the protocol was recognized:\n";
  for (const auto& [role, patterns] : report.protocol.patterns)
    for (const auto& item : patterns)
      text += fmt::format("  {:<17} {}\n", to_string(role), describe(item));
  if (report.protocol.timers.need_messages)
    text +=
        "  The replicas look at their timers only after a message, so the scripts keep sending requests.\n";
  if (!report.protocol_file.empty())
    text += fmt::format("  To correct this, edit a copy of {}, and pass it with --protocol.\n",
                        report.protocol_file);
  return text;
}

std::vector<std::string> describe_coverage(const diagnosis_report& report, bool is_verbose) {
  constexpr std::size_t max_names = 2;
  const auto rules = report.find_coverage();
  std::vector<std::string> texts;
  if (auto advice = suggest_waiting(report); !advice.empty())
    texts.push_back(std::move(advice));
  std::vector<std::string_view> partial;
  for (const auto& [plan, run] : report.runs)
    if (run.result.stats.is_partial)
      partial.push_back(plan->name);
  if (!partial.empty())
    texts.push_back(fmt::format("Cut short, so their counts are partial: {}.", fmt::join(partial, ", ")));
  const bool is_brief = report.end == ending::unfinished_replica && !is_verbose;
  const auto is_in_doubt = [](const auto& step) { return !step.is_reached && step.may_be_unrecognized; };
  if (!report.protocol.doubts.empty() ||
      (is_brief ? std::ranges::any_of(report.milestones, is_in_doubt) : !report.protocol.is_recognized()))
    texts.push_back(describe_unrecognized(report));
  if (is_brief) {
    texts.push_back(fmt::format("Not checked: {} rules. The harder runs are played once a put succeeds.",
                                rules.not_checked.size() + rules.not_exercised.size()));
    return texts;
  }
  std::map<std::string, std::vector<std::string_view>> names; // by what is said of them
  for (const auto& [name, reason] : rules.not_checked)
    names["Not checked, because " + reason].push_back(name);
  for (const auto& [name, situation] : rules.not_exercised)
    names[is_verbose ? "Not exercised, because in no run " + situation : "Not exercised"].push_back(name);
  for (const auto& [name, awaited] : rules.not_reached)
    names[is_verbose ? "Runs that waited in vain for " + awaited : "Runs that did not reach their situation"]
        .push_back(name);
  for (const auto& [plan, run] : report.runs)
    if (run.result.analysis.contradiction)
      names["Runs whose log positions contradict each other, for no known reason"].push_back(plan->name);
  if (is_verbose && !rules.not_seen_broken.empty())
    names["Checked, and not seen"] = rules.not_seen_broken;
  for (const auto& [statement, list] : names) {
    const auto shown = is_verbose || list.size() <= max_names + 1 ? list.size() : max_names;
    texts.push_back(fmt::format("{}: {}{}.", statement, fmt::join(std::span(list).first(shown), ", "),
                                shown < list.size() ? fmt::format(" and {} more", list.size() - shown) : ""));
  }
  texts.push_back(
      fmt::format("Not seen broken, which is no proof: {}. Never checked: restarts and duplicated messages.",
                  app::pluralize(rules.not_seen_broken.size(), "rule")));
  return texts;
}

std::string format_text(const diagnosis_report& report, text_detail detail, bool colour) {
  const bool has_evidence = detail != text_detail::summary;
  auto text = paragraph(fmt::format("{}: {}", report.replica, describe_outcome(report)), 0);
  if (report.runs.empty())
    return text + report.start_failure;
  if (!report.milestones.empty())
    text += '\n' + paragraphs(describe_milestones(report));
  auto footer = '\n' + paragraphs(describe_coverage(report, detail == text_detail::coverage));
  if (!report.page.empty())
    footer += fmt::format("Evidence and source: {}\n", report.page);
  if (!report.findings.empty() || report.has_violation_or_failure())
    footer += fmt::format(
        "To replay a run with its evidence, which replaces that page, add: --seed {} --only RUN\n",
        report.seed);
  constexpr std::ptrdiff_t max_lines = 70;
  text += summarize_within(report,
                           has_evidence ? PTRDIFF_MAX : max_lines - std::ranges::count(text + footer, '\n'),
                           colour) +
          footer;
  return has_evidence ? format_evidence(report, colour) + text : text;
}

} // namespace troupe::sim
