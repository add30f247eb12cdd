#include "app/sim/diagnosis/report.hpp"

#include "app/sim/reports/json_report.hpp"
#include "protocol/quote.hpp"

#include <algorithm>
#include <fmt/ranges.h>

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
  out.member("likely_fails", item.likely_fails);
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

/// By rule, and by the signature of a crash or the remedy of a symptom.
using entry_map = std::map<std::pair<rule, std::string>, diagnosis_report::entry>;

diagnosis_report::entry& add_finding(entry_map& entries, const diagnosis::finding& found,
                                     const experiment& plan) {
  const bool is_symptom = describe(found.broken).kind == rule_kind::symptom;
  const auto [position, is_new] =
      entries.try_emplace({found.broken, is_symptom ? std::string(found.remedy) : found.signature},
                          diagnosis_report::entry{{found, {}}, &plan});
  auto& item = position->second;
  item.example.finding.count += is_new ? 0 : found.count;
  item.runs.push_back(plan.name);
  if (plan.is_course())
    item.course_runs.push_back(plan.name);
  return item;
}

/// Blames a rule that fits the run's symptom, whichever run has shown it broken, or else the symptom itself.
void add_likely_cause(entry_map& entries, const diagnosis_report::run& played) {
  const auto& cause = *played.likely_cause();
  const auto key_of = [&](rule suspect) {
    const auto* own = played.result.analysis.find(suspect);
    return std::pair(suspect, own ? own->signature : "");
  };
  const auto link = [&](diagnosis_report::entry& item) {
    item.fails.push_back(played.plan->name);
    item.likely_fails.push_back(played.plan->name);
  };
  const auto blamed = cause.blame([&](rule suspect) { return entries.contains(key_of(suspect)); });
  if (blamed.empty())
    link(add_finding(entries, cause.symptom, *played.plan));
  for (const auto suspect : blamed) {
    auto& item = entries.at(key_of(suspect));
    if (item.fit.empty())
      item.fit = fmt::format("It fits {}: {}", played.plan->name, cause.symptom.summary);
    link(item);
  }
}

/// Whether the cause can be behind the effect. A bug in a log shows only now and then, but any other would
/// have shown in many of the effect's runs.
bool may_explain(const diagnosis_report::entry& cause, const diagnosis_report::entry& effect) {
  const auto shared = std::ranges::count_if(
      effect.runs, [&](const auto& name) { return std::ranges::count(cause.runs, name) > 0; });
  return needs_positions(cause.rule().id) || 2 * shared >= std::ssize(effect.runs);
}

} // namespace

bool diagnosis_report::run::counts_for(rule which) const {
  return plan->is_course() || describe(which).kind != rule_kind::grade;
}

bool diagnosis_report::run::fails_by(const diagnosis::finding& found) const {
  return std::ranges::count(result.analysis.causes, found.broken) > 0 &&
         result.analysis.find(found.broken) == &found;
}

const diagnosis::likely_cause* diagnosis_report::run::likely_cause() const {
  return plan->is_course() && result.analysis.likely ? &*result.analysis.likely : nullptr;
}

bool diagnosis_report::run::fails_without_finding() const {
  return !result.verdict.passed() && result.analysis.causes.empty() && !likely_cause();
}

std::string diagnosis_report::entry::list_failures() const {
  auto proven = fails;
  std::erase_if(proven, [&](const auto& name) { return std::ranges::count(likely_fails, name) > 0; });
  auto text = proven.empty() ? "" : fmt::format("fails {}", fmt::join(proven, ", "));
  return likely_fails.empty() ? text
                              : fmt::format("{}{}likely fails {}", text, text.empty() ? "" : "; ",
                                            fmt::join(likely_fails, ", "));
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
  entry_map distinct;
  for (const auto& [plan, played] : runs)
    for (const auto& found : played.result.analysis.findings) {
      if (!played.counts_for(found.broken))
        continue;
      auto& item = add_finding(distinct, found, *plan);
      if (!plan->is_course() || !played.fails_by(found))
        continue;
      item.fails.push_back(plan->name);
      if (!played.result.analysis.proven_cause())
        item.likely_fails.push_back(plan->name);
    }
  for (const auto& [plan, played] : runs)
    if (played.likely_cause())
      add_likely_cause(distinct, played);
  findings.clear();
  for (auto& [key, item] : distinct)
    for (const auto cause : item.rule().may_follow_from)
      if (const auto earlier = distinct.find({cause, ""});
          earlier != distinct.end() && may_explain(earlier->second, item)) {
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
  const auto is_found = [&](rule which) {
    return std::ranges::any_of(findings, [&](const entry& item) { return item.rule().id == which; });
  };
  coverage result;
  for (const auto& [plan, played] : runs)
    if (!played.script.missed.empty() && plan->kind != experiment::purpose::calibration)
      result.not_reached[plan->script->name] = played.script.missed;
    else if (plan->script)
      result.not_reached.erase(plan->script->name);
  for (const auto& description : diagnosis::all_rules()) {
    const auto id = description.id;
    if (is_found(id))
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
      result.not_seen_broken.push_back(description.name);
    else if (is_checked)
      result.not_exercised[description.name] = description.situation;
    else if (needs_positions(id) && is_found(rule::misplaced_entry))
      result.not_checked[description.name] = "misplaced-entry hides the positions in the log";
    else
      result.not_checked[description.name] =
          std::ranges::max_element(reasons, {}, [](const auto& item) { return item.second; })->first;
  }
  return result;
}

std::vector<diagnosis_report::lost_tier> diagnosis_report::find_lost_tiers() const {
  std::vector<lost_tier> found;
  for (const auto& [plan, played] : runs)
    if (plan->is_course() && played.result.verdict.passed())
      for (const auto& grade : played.result.analysis.grades) {
        const auto same =
            std::ranges::find(found, grade.remedy, [](const lost_tier& item) { return item.example.remedy; });
        (same == found.end() ? found.emplace_back(lost_tier{grade}) : *same).scenarios.push_back(plan->name);
      }
  std::ranges::stable_sort(found, std::greater(),
                           [](const lost_tier& item) { return item.scenarios.size(); });
  return found;
}

bool diagnosis_report::has_violation_or_failure() const {
  return !start_failure.empty() ||
         std::ranges::any_of(findings, [](const entry& item) { return is_violation(item.rule().id); }) ||
         std::ranges::any_of(runs, [](const auto& item) { return !item.second.result.verdict.passed(); });
}

/// Scripts depend on chance, so some of them may miss their situation, but not all.
std::string diagnosis_report::find_untested() const {
  bool has_tested = false;
  for (const auto& [plan, played] : runs) {
    const auto& verdict = played.result.verdict;
    if (plan->is_course() && verdict.is_inconclusive())
      return fmt::format("in {}, {}", plan->name, verdict.untested.front());
    has_tested = has_tested || (played.script.missed.empty() && !verdict.is_inconclusive() &&
                                !played.result.stats.is_partial);
  }
  return has_tested ? "" : "no run has reached its situation and its end";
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
    out.member("recognized", report.is_recognized());
    out.member("protocol_mismatches", report.protocol_mismatches);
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
    out.member("checked", rules.not_seen_broken);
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
