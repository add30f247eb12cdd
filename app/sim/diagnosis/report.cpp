#include "app/sim/diagnosis/report.hpp"

#include "app/sim/reports/json_report.hpp"
#include "protocol/quote.hpp"

#include <algorithm>

namespace troupe::sim {

namespace {

using diagnosis::rule, diagnosis::rule_kind;

void write_entry(json::json_writer& out, const diagnosis_report& report,
                 const diagnosis_report::entry& item) {
  write_finding(out, item.example.finding);
  out.member("place", place_of(item.example));
  out.member("runs", item.runs);
  out.member("reached_by_course", !item.course_runs.empty());
  out.member("fails", item.fails);
  out.member("may_follow_from", item.may_follow_from);
  out.member("replay", report.replay_of(*item.shown_in));
  out.member("page", report.runs.at(item.shown_in).page.path);
  out.member("code", item.example.code, [&](const executed_turn& turn) {
    out.member("time", turn.cited.at.since_start);
    out.member("replica", turn.cited.subject());
    out.member("lines", turn.lines, [&](const source_line& line) {
      out.member("file", line.path);
      out.member("line", line.number);
      out.member("text", line.text);
    });
  });
}

} // namespace

bool diagnosis_report::run::counts_for(rule which) const {
  return plan->is_course() || describe(which).kind != rule_kind::grade;
}

bool diagnosis_report::run::fails_by(const diagnosis::finding& found) const {
  return result.analysis.cause == found.broken ||
         (found.broken == rule::crash && !result.stats.deaths.empty());
}

bool diagnosis_report::run::is_unexplained() const {
  return !result.verdict.passed() &&
         std::ranges::none_of(result.analysis.findings, [&](const auto& found) { return fails_by(found); });
}

diagnosis_report::group diagnosis_report::entry::rank() const {
  const auto kind = rule().kind;
  if (kind == rule_kind::crash)
    return group::crash;
  if (!fails.empty() || !may_lead_to.empty())
    return group::cause_of_failure;
  return kind == rule_kind::safety     ? group::violation
         : kind == rule_kind::progress ? group::progress
                                       : group::grade;
}

void diagnosis_report::collect_findings() {
  std::map<std::pair<rule, std::string>, entry> distinct;
  for (const auto& [plan, played] : runs)
    for (const auto& found : played.result.analysis.findings) {
      if (!played.counts_for(found.broken))
        continue;
      const auto [position, is_new] =
          distinct.try_emplace({found.broken, found.signature}, entry{{found, {}}, plan});
      auto& item = position->second;
      item.example.finding.count += is_new ? 0 : found.count;
      item.runs.push_back(plan->name);
      if (plan->is_course())
        item.course_runs.push_back(plan->name);
      if (plan->is_course() && played.fails_by(found))
        item.fails.push_back(plan->name);
    }
  findings.clear();
  for (auto& [key, item] : distinct)
    for (const auto cause : item.rule().may_follow_from)
      if (const auto earlier = distinct.find({cause, ""}); earlier != distinct.end()) {
        item.may_follow_from.push_back(describe(cause).name);
        if (!item.fails.empty())
          earlier->second.may_lead_to = item.rule().name;
      }
  for (auto& [key, item] : distinct)
    findings.push_back(std::move(item));
  std::ranges::stable_sort(findings, {}, [](const entry& item) {
    return std::tuple(item.rank(), !item.may_follow_from.empty(), item.course_runs.empty());
  });
}

diagnosis_report::coverage diagnosis_report::find_coverage() const {
  coverage result;
  for (const auto& [plan, played] : runs)
    if (!played.script.missed.empty() && plan->kind != experiment::purpose::calibration)
      result.not_reached[plan->script->name] = played.script.missed;
    else if (plan->script)
      result.not_reached.erase(plan->script->name);
  for (const auto& description : diagnosis::all_rules()) {
    const auto id = description.id;
    if (std::ranges::any_of(findings, [&](const entry& item) { return item.rule().id == id; }))
      continue;
    std::map<std::string, std::size_t> reasons{{"no run for it was completed", 0}};
    bool is_checked = false;
    bool is_exercised = false;
    for (const auto& [plan, played] : runs) {
      const auto& analysis = played.result.analysis;
      if (!played.counts_for(id))
        continue;
      is_checked |= !analysis.unchecked.contains(id);
      is_exercised |=
          analysis.exercised.contains(id) && (played.script.missed.empty() || description.situation.empty());
      if (analysis.unchecked.contains(id))
        ++reasons[analysis.unchecked.at(id)];
    }
    if (is_exercised)
      result.held.push_back(description.name);
    else if (is_checked)
      result.not_exercised[description.name] = description.situation;
    else
      result.not_checked[description.name] =
          std::ranges::max_element(reasons, {}, [](const auto& item) { return item.second; })->first;
  }
  return result;
}

bool diagnosis_report::has_violation_or_failure() const {
  return !start_failure.empty() ||
         std::ranges::any_of(findings, [](const entry& item) { return is_violation(item.rule().id); }) ||
         std::ranges::any_of(runs, [](const auto& item) { return !item.second.result.verdict.passed(); });
}

std::vector<run_result> diagnosis_report::course_results() const {
  std::vector<run_result> results;
  for (const auto& [plan, played] : runs)
    if (plan->is_course())
      results.push_back(played.result);
  return results;
}

std::string format_json(const diagnosis_report& report) {
  const auto rules = report.find_coverage();
  std::string text;
  json::json_writer out(text, json::layout::indented);
  out.object([&] {
    out.member("replica", printable(report.replica, SIZE_MAX));
    out.member("seed", report.seed);
    out.member("started", !report.transport.empty());
    out.member("transport", report.transport);
    out.member("recognized", report.protocol.is_recognized());
    out.member("interrupted", report.end == diagnosis_report::ending::interrupted);
    out.member("complete", report.end == diagnosis_report::ending::complete);
    out.member("start_failure", report.start_failure);
    out.member("page", report.page);
    out.member("milestones", report.milestones, [&](const diagnosis::milestone& step) {
      out.member("name", step.name);
      out.member("task", step.task);
      out.member("reached", step.is_reached);
    });
    out.member("findings", report.findings, [&](const auto& item) { write_entry(out, report, item); });
    out.member("checked", rules.held);
    out.member("not_exercised", rules.not_exercised);
    out.member("not_checked", rules.not_checked);
    out.member("not_reached", rules.not_reached);
    out.member("runs", report.runs, [&](const auto& run) {
      out.member("replay", report.replay_of(*run.first));
      out.member("course", run.first->is_course());
      write_run(out, run.second.result);
    });
  });
  return text;
}

} // namespace troupe::sim
