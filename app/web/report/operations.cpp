// Writes the clients' requests as the tables from which the viewer draws its operations.

#include "actors/system/parallel.hpp"
#include "app/web/report/tables.hpp"

#include <algorithm>
#include <fmt/ranges.h>

namespace troupe::web {

namespace {

using trace::answer;
using trace::trace_record;

/// `Outcome` in app/web/src/model/operations.ts. `Step` there has the values of `answer`.
enum class outcome { unanswered, ok, failed };

/// A redirect that the client has not followed is no outcome, unless a foreign replica has sent it.
outcome outcome_of(const trace::request& asked, bool is_foreign) {
  const auto given = asked.outcome();
  return given == answer::ok                                                      ? outcome::ok
         : given == answer::failed || (given == answer::redirected && is_foreign) ? outcome::failed
                                                                                  : outcome::unanswered;
}

std::string result_of(const trace::attempt& made, bool is_foreign) {
  if (made.answer == answer::redirected)
    return is_foreign ? "redirect to " + made.text : "";
  return made.arrival ? made.text : "";
}

/// Where a request has taken effect: a read when it was executed, a write when it was committed.
struct linearization {
  const trace_record* record = nullptr;
  std::int64_t time = 0;
  std::uint64_t index = 0; ///< 0 if it has no entry
};

std::vector<linearization> find_linearizations(const trace::timeline& timeline,
                                               const trace::request_list& requests) {
  std::vector<linearization> points;
  for (const auto& asked : requests.all()) {
    const auto& made = asked.decisive();
    const auto* const execution = made.reply ? timeline.cause_of(*made.reply) : nullptr;
    points.push_back(made.reply && made.answer == answer::ok
                         ? linearization{execution ? execution : made.reply, made.reply->sent}
                         : linearization());
  }
  trace::for_each_commit(timeline, [&](const trace_record& record, const trace::value& entry) {
    for (const auto& logged : trace::logged_requests(entry["payload"])) {
      const auto* const asked = requests.find(logged["id"]["client"].text, logged["id"]["MID"].text);
      if (auto* const point =
              asked ? &points[static_cast<std::size_t>(asked - requests.all().data())] : nullptr;
          point && point->index == 0)
        *point = {&record, record.begin, entry["index"].number()};
    }
  });
  return points;
}

std::vector<trace::delay> find_longest_delays(const trace::delay_finder& finder,
                                              const std::vector<trace::request>& requests) {
  constexpr std::size_t batch = 500;
  std::vector<trace::delay> longest(requests.size());
  parallel_for_batches(requests.size(), batch, [&](std::size_t i) {
    if (requests[i].has_latency())
      if (auto delays = finder.explain(requests[i], 1); !delays.empty())
        longest[i] = std::move(delays.front());
  });
  return longest;
}

} // namespace

void add_operations(tables& out, const trace::timeline& timeline, const trace::request_list& requests,
                    const trace::delay_finder& finder) {
  column client{"op_client"}, kind{"op_kind"}, key{"op_key"}, written{"op_value"}, expected{"op_expected"},
      result{"op_result"}, call{"op_call", true}, done{"op_done", true}, sendings{"op_sendings"},
      point_time{"op_linearization_time", true}, point_row{"op_linearization_row"}, index{"op_index"},
      outcomes{"op_outcome"}, untraced{"op_untraced"}, timed{"op_timed"}, step_operation{"attempt_operation"},
      step_row{"attempt_row"}, step_answer{"attempt_step"}, mid_operation{"mid_operation"},
      mid_text{"mid_text"}, delay{"op_delay", true}, delay_text{"op_delay_text"}, fields{"op_fields"},
      key_operation{"key_operation"}, key_text{"key_text"};
  const auto points = find_linearizations(timeline, requests);
  const auto delays = find_longest_delays(finder, requests.all());
  for (std::size_t i = 0; i < requests.all().size(); ++i) {
    const auto& asked = requests.all()[i];
    if (asked.is_internal)
      continue;
    const auto number = static_cast<std::int64_t>(client.count());
    const auto& words = asked.command;
    const auto ending = outcome_of(asked, out.is_foreign);
    client.add(out.strings.intern(asked.client));
    kind.add(out.strings.intern(words.empty() ? "" : words[0]));
    key.add(out.strings.intern(words.size() > 1 && !asked.is_typed ? words[1] : ""));
    fields.add(out.strings.intern(asked.is_typed ? words[1] : ""));
    for (const auto& text : asked.keys) {
      key_operation.add(number);
      key_text.add(out.strings.intern(text));
    }
    written.add(out.strings.intern(
        words.size() > 2 ? fmt::to_string(fmt::join(words.begin() + 2, words.end(), " ")) : ""));
    expected.add(out.strings.intern(asked.expected));
    result.add(out.strings.intern(result_of(asked.decisive(), out.is_foreign)));
    call.add(asked.began_at() - out.zero_ns);
    done.add(ending == outcome::unanswered ? 0 : asked.ended_at() - out.zero_ns);
    sendings.add(std::ssize(asked.attempts));
    point_time.add(points[i].record ? points[i].time - out.zero_ns : 0);
    point_row.add(points[i].record ? row_of(timeline, *points[i].record) : -1);
    index.add(static_cast<std::int64_t>(points[i].index));
    delay.add(delays[i].ns);
    delay_text.add(out.strings.intern(delays[i].text));
    outcomes.add(static_cast<std::int64_t>(ending));
    untraced.add(asked.is_reply_untraced ? 1 : 0);
    timed.add(asked.attempts.front().sending || asked.attempts.front().receipt ? 1 : 0);
    for (const auto& mid : asked.mids()) {
      mid_operation.add(number);
      mid_text.add(out.strings.intern(mid));
    }
    for (const auto& step : asked.steps) {
      step_operation.add(number);
      step_row.add(row_of(timeline, *step.record));
      step_answer.add(static_cast<std::int64_t>(step.answer));
    }
  }
  for (auto* col : {&client, &kind, &key, &written, &expected, &result, &call, &done, &sendings, &point_time,
                    &point_row, &index, &outcomes, &untraced, &timed, &delay, &delay_text})
    out.columns.push_back(std::move(*col));
  for (auto* col : {&step_operation, &step_row, &step_answer, &mid_operation, &mid_text, &fields,
                    &key_operation, &key_text})
    out.columns.push_back(std::move(*col));
}

void add_highlights(tables& out, const trace::request_list& requests, const operation_ids& culprits,
                    const operation_ids& counterexample) {
  std::map<const trace::request*, int> levels;
  for (const auto& [client, mid] : counterexample)
    levels[requests.find(client, mid)] = 1;
  for (const auto& [client, mid] : culprits)
    levels[requests.find(client, mid)] = 2;
  auto& highlight = out.columns.emplace_back("op_highlight");
  for (const auto& asked : requests.all())
    if (!asked.is_internal)
      highlight.add(levels.contains(&asked) ? levels[&asked] : 0);
}

} // namespace troupe::web
