#include "app/web/report/page.hpp"

#include "actors/json/writer.hpp"
#include "actors/system/parallel.hpp"
#include "app/web/report/contents.hpp"
#include "app/web/report/tables.hpp"
#include "protocol/invariant.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/witness.hpp"
#include "testkit/check/trace/client_attempts.hpp"
#include "testkit/check/trace/completeness.hpp"
#include "testkit/check/trace/explanation.hpp"
#include "testkit/check/trace/invariant_checker.hpp"
#include "testkit/trace/notices.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <ostream>

namespace troupe::web {

namespace {

/// The check result for the whole run.
struct verdict {
  std::string state = "ok"; ///< ok, violation, unknown
  std::string summary;
  std::vector<std::int64_t> rows; ///< the evidence; the violation occurs at the last row
  operation_ids culprits;
  operation_ids counterexample;
};

void check_history(const trace::timeline& timeline, const trace::request_list& requests,
                   std::chrono::nanoseconds limit, verdict& outcome) {
  const auto observed = trace::history_of(timeline, requests);
  const auto mark_unchecked = [&outcome](const std::string& reason) {
    if (outcome.state != "ok")
      return;
    outcome.state = "unknown";
    outcome.summary += "; replies not checked: " + reason;
  };
  const auto mark_incomplete = [&] { mark_unchecked("the trace is incomplete"); };
  const auto mark_if_vacuous = [&] {
    if (!trace::find_damage(timeline).empty())
      mark_incomplete();
    else if (const auto reason = trace::find_missing_success(observed); !reason.empty())
      mark_unchecked(reason);
  };
  if (observed.is_truncated || trace::find_mid_run_start(timeline) ||
      !trace::missing_members(timeline.files()).empty())
    return mark_incomplete();
  const auto [mismatches, unknown_reason] = observed.has_other_commands && !observed.has_log_gaps
                                                ? trace::replay_log(timeline, observed)
                                                : trace::replay_result();
  if (!unknown_reason.empty())
    return mark_unchecked(unknown_reason);
  if (!mismatches.empty()) {
    outcome.state = "violation";
    outcome.summary = mismatches.front();
    return;
  }
  if (observed.has_other_commands && observed.has_log_gaps)
    return mark_incomplete();
  if (observed.has_other_commands ||
      !history::find_order_violation(observed.operations, observed.writes_in_log)) {
    mark_if_vacuous();
    if (outcome.state == "ok")
      outcome.summary += fmt::format(", {} requests linearizable",
                                     std::ranges::count(requests.all(), false, &trace::request::is_internal));
    return;
  }
  history::check_limits limits;
  limits.time = limit;
  const auto result = history::check(observed.operations, limits);
  if (result.counterexample && observed.has_log_gaps)
    return mark_incomplete();
  if (result.counterexample) {
    const auto& explanation = *result.counterexample;
    for (const auto& op : explanation.conflict)
      outcome.counterexample.emplace(op.client, op.id);
    outcome.culprits.emplace(explanation.conflict[explanation.offending_index].client,
                             explanation.conflict[explanation.offending_index].id);
    if (outcome.state != "violation")
      outcome.summary = fmt::format("not linearizable: {}", explanation.message);
    outcome.state = "violation";
  } else if (outcome.state == "ok" && result.verdict == history::verdict::unknown) {
    outcome.state = "unknown";
    outcome.summary += fmt::format("; linearizability unknown: {}", result.unknown_reason);
  } else {
    mark_if_vacuous();
  }
}

/// The verdict of a simulator that saw the replicas from outside. Its cause is the message that is wrong, if
/// there is one.
verdict recorded_verdict(const trace::timeline& timeline, const trace::trace_record& violation) {
  verdict outcome;
  outcome.state = "violation";
  outcome.summary = violation.text.str();
  const auto* reply = timeline.cause_of(violation);
  const bool has_reply = reply && reply->kind == trace::event_kind::network;
  outcome.rows.push_back(row_of(timeline, has_reply ? *reply : violation));
  if (has_reply && trace::is_client_id(reply->to))
    outcome.culprits.emplace(reply->to.str(), reply->mid.str());
  return outcome;
}

verdict check_run(const trace::timeline& timeline, const trace::request_list& requests,
                  std::chrono::nanoseconds limit) {
  const bool is_foreign = !timeline.has_actors();
  const auto violation = trace::find_violation(timeline);
  const bool has_bodies = std::ranges::any_of(timeline.records(), trace::has_body);
  if (violation && violation->events.back()->event == "violation" && (is_foreign || has_bodies))
    return recorded_verdict(timeline, *violation->events.back());
  verdict outcome;
  if (const auto loss = trace::find_lost_records(timeline); !loss.empty()) {
    if (violation)
      return recorded_verdict(timeline, *violation->events.back());
    outcome.state = "unknown";
    outcome.summary = "not checked: " + loss;
    return outcome;
  }
  if (is_foreign && !has_bodies) {
    outcome.state = "unknown";
    outcome.summary = "not checked: the replicas recorded nothing";
    return outcome;
  }
  outcome.summary = is_foreign ? "no check failed" : "no Raft invariant violated";
  if (violation) {
    outcome.state = "violation";
    outcome.summary = violation->description;
    for (const auto* record : violation->events)
      if (record)
        outcome.rows.push_back(row_of(timeline, *record));
  }
  check_history(timeline, requests, limit, outcome);
  if (!violation || violation->events.back()->event != "violation")
    return outcome;
  // Such a violation may be recorded at the end of the run. Show the offending reply or request instead.
  if (!outcome.culprits.empty())
    outcome.rows.clear();
  else
    outcome.rows.resize(1);
  return outcome;
}

void write_file(json::json_writer& out, const trace::recording& file) {
  out.member("path", file.path);
  out.member("mode", file.mode);
  out.member("program", file.program);
  out.member("scenario", file.scenario);
  out.member("replica", file.replica);
  out.member("command", file.command);
  out.member("seed", std::to_string(file.seed)); // JavaScript numbers cannot represent all 64-bit seeds
}

/// What `troupe-trace stats` warns of.
std::vector<std::string> find_warnings(const trace::timeline& timeline) {
  std::vector<std::string> warnings;
  for (const auto& file : timeline.files())
    for (const auto& text : trace::warnings_about(file))
      warnings.push_back(fmt::format("{}: {}", file.path, text));
  if (auto text = trace::warning_of_missing_files(timeline); !text.empty())
    warnings.push_back(std::move(text));
  return warnings;
}

std::string format_header(const tables& data, const trace::timeline& timeline, const verdict& outcome,
                          std::size_t chunks, const annotations& notes) {
  std::string text;
  json::json_writer out(text);
  out.object([&] {
    out.member("format", 1);
    out.member("files", timeline.files(), [&](const auto& file) { write_file(out, file); });
    out.member("warnings", find_warnings(timeline));
    out.member("replicas", data.replicas);
    out.key("names");
    out.object([&] {
      for (const auto& [id, name] : data.names)
        out.member(id, name);
    });
    out.member("is_foreign", data.is_foreign);
    out.member("has_unique_mids", timeline.has_nodes());
    out.member("strings", data.strings.all());
    out.member("zero_ns", data.zero_ns);
    describe_columns(out, data.columns);
    out.member("records_per_chunk", records_per_chunk);
    out.member("chunks", chunks);
    out.key("verdict");
    out.object([&] {
      out.member("state", outcome.state);
      out.member("summary", outcome.summary);
      out.member("rows", outcome.rows);
    });
    const auto write_fact = [&](const trace::fact& fact) {
      const auto* record = timeline.find(fact.event);
      out.member("text", fact.text);
      out.member("row", record ? row_of(timeline, *record) : -1);
      out.member("is_at_arrival", fact.is_at_arrival);
    };
    out.member("facts", trace::explain_failure(timeline), write_fact);
    out.member("findings", notes.findings, write_fact);
    out.member("source", notes.source);
    out.member("grades", notes.grades);
  });
  return text;
}

tables fill_tables(const trace::timeline& timeline, const trace::request_list& requests) {
  const trace::delay_finder finder(timeline);
  const auto leaders = trace::find_leaders(timeline, finder.known());
  auto data = make_tables(timeline, leaders);
  add_rows(data, timeline);
  add_states(data, timeline);
  add_leaders(data, timeline, leaders);
  add_pauses(data, timeline, finder.known());
  add_carried_values(data, timeline);
  add_actor_paths(data, timeline);
  add_operations(data, timeline, requests, finder);
  return data;
}

} // namespace

void write(const trace::timeline& timeline, std::ostream& out, std::chrono::nanoseconds limit,
           const annotations& notes) {
  const auto page = viewer();
  const auto placeholder = page.find(trace_placeholder);
  require(placeholder != page.npos, "the HTML template has no trace placeholder");
  auto pending_contents = in_background([&] { return format_contents(timeline); });
  const trace::request_list requests(timeline);
  auto pending_data = in_background([&] { return fill_tables(timeline, requests); });
  auto outcome = check_run(timeline, requests, limit);
  if (outcome.state == "ok" && !notes.doubt.empty()) {
    outcome.state = "unknown";
    outcome.summary = "inconclusive: " + notes.doubt;
  } else if (outcome.state == "ok" && (!notes.findings.empty() || notes.grades.size() > 1)) {
    outcome.state = "unknown";
    outcome.summary = "passed, but see the findings and the grades";
  }
  auto data = pending_data.get();
  add_highlights(data, requests, outcome.culprits, outcome.counterexample);
  const auto [chunks, tags, filters] = pending_contents.get();
  out << page.substr(0, placeholder);
  out << format_script("trace",
                       pack(format_header(data, timeline, outcome, chunks.size(), notes), data.columns));
  for (const auto& script : chunks)
    out << script;
  out << tags << filters << page.substr(placeholder + trace_placeholder.size());
}

} // namespace troupe::web
