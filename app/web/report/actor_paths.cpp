// Writes the records of a user's own actors, and the paths through them.

#include "testkit/check/trace/actor_paths.hpp"

#include "app/web/report/tables.hpp"
#include "testkit/trace/actor_records.hpp"

namespace troupe::web {

namespace {

void add_handlings(tables& out, const trace::timeline& timeline) {
  column row{"handling_row"}, machine{"handling_machine"}, sender{"handling_sender"}, text{"handling_text"};
  for (const auto& record : timeline.records()) {
    if (record.kind != trace::event_kind::actor)
      continue;
    row.add(row_of(timeline, record));
    machine.add(out.strings.intern(record.replica));
    sender.add(out.strings.intern(record.from_replica));
    text.add(out.strings.intern(trace::message_of(record)));
  }
  for (auto* col : {&row, &machine, &sender, &text})
    out.columns.push_back(std::move(*col));
}

} // namespace

void add_actor_paths(tables& out, const trace::timeline& timeline) {
  if (!timeline.has_user_actors())
    return;
  add_handlings(out, timeline);
  const trace::actor_paths paths(timeline);
  column number{"step_path"}, row{"step_row"}, previous{"step_previous"}, shared{"step_shared"},
      text{"step_text"}, duplicate_row{"duplicate_row"}, duplicate_text{"duplicate_text"};
  for (const auto& path : paths.all())
    for (const auto& step : path) {
      number.add(&path - paths.all().data());
      row.add(row_of(timeline, *step.record));
      previous.add(step.previous ? row_of(timeline, *step.previous) : -1);
      // One commit may have the entries of several paths.
      shared.add(step.is_borrowed || (step.submitted && step.record == step.submitted->commit) ? 1 : 0);
      text.add(out.strings.intern(step.submitted ? describe_submission(step) : ""));
    }
  for (const auto* const retry : paths.duplicates()) {
    duplicate_row.add(row_of(timeline, *retry->sending));
    duplicate_text.add(out.strings.intern(describe_duplicate(*retry)));
  }
  for (auto* col : {&number, &row, &previous, &shared, &text, &duplicate_row, &duplicate_text})
    out.columns.push_back(std::move(*col));
}

} // namespace troupe::web
