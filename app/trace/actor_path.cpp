#include "app/trace/actor_path.hpp"

#include "app/print.hpp"
#include "app/trace/command.hpp"
#include "testkit/trace/actor_records.hpp"

#include <algorithm>
#include <ranges>
#include <utility>

namespace troupe::trace_app {

namespace {

constexpr std::size_t max_steps_before = 40, max_steps_after = 20;
constexpr std::size_t max_location_bytes = 40, max_step_bytes = 200;
constexpr std::size_t max_duplicates = 5;

std::string location_of_step(const trace::path_step& step) {
  const auto& record = *step.record;
  return ellipsize(record.kind == trace::event_kind::network ? record.to.str() : location_of(record),
                   max_location_bytes);
}

void print_steps(const trace::timeline& timeline, std::span<const trace::path_step> steps) {
  std::size_t width = 0;
  for (const auto& step : steps)
    width = std::max(width, location_of_step(step).size());
  for (auto since = steps.front().record->begin; const auto& step : steps) {
    const auto& record = *step.record;
    app::print("  {} +{:<10} #{:<6} {:<{}}  {}\n", format_seconds(record.begin - timeline.start_time()),
               format_duration(record.begin - std::exchange(since, record.begin)), record.id,
               location_of_step(step), width,
               ellipsize(step.submitted ? describe_submission(step) : describe(record), max_step_bytes));
  }
}

/// Prints the attempts of each command that is retried in these steps.
void print_retries(std::span<const trace::path_step> steps) {
  std::vector<const trace::submission*> last_attempts;
  for (const auto& [record, previous, submitted, is_borrowed] : steps)
    if (submitted && submitted->repeats && record == submitted->sending) {
      std::erase(last_attempts, submitted->repeats);
      last_attempts.push_back(submitted);
    }
  for (const auto* const last : last_attempts) {
    std::vector<const trace::submission*> attempts;
    for (const auto* made = last; made; made = made->repeats)
      attempts.push_back(made);
    app::print("one request of {} (#{}) has led to {} submissions of {}\n", last->client_request->from,
               last->client_request->id, attempts.size(),
               ellipsize(trace::message_of(*last->call), max_step_bytes));
    if (attempts.size() > max_steps_after)
      app::print("  ({} earlier ones omitted)\n", attempts.size() - max_steps_after);
    for (const auto* const made : attempts | std::views::take(max_steps_after) | std::views::reverse)
      app::print("  {}  {}, {}\n", made->mid,
                 made->commit ? fmt::format("committed as entry {}", made->index) : "no committed entry",
                 made->answer ? "answered " + ellipsize(trace::message_of(*made->answer), max_step_bytes)
                              : "not answered");
  }
}

} // namespace

void print_actor_path(const trace::timeline& timeline, const trace::actor_path& path,
                      const trace::trace_record& subject) {
  const auto at = static_cast<std::size_t>(
      std::ranges::lower_bound(path, &subject, {}, &trace::path_step::record) - path.begin());
  const auto first = at - std::min(at, max_steps_before);
  const auto steps = std::span(path).subspan(first, std::min(path.size(), at + max_steps_after) - first);
  app::print("its path through the actors:\n");
  if (first > 0)
    app::print("  ({} earlier steps omitted; see explain --event {})\n", first, steps.front().record->id);
  print_steps(timeline, steps);
  if (const auto later = path.size() - first - steps.size(); later > 0)
    app::print("  ({} later steps omitted)\n", later);
  print_retries(steps);
}

void print_duplicates(const trace::timeline& timeline, const trace::actor_paths& paths,
                      const trace::trace_record& subject) {
  auto retries = paths.duplicates();
  std::erase_if(retries, [&](const auto* retry) { return retry->commit > &subject; });
  if (retries.empty())
    return;
  app::print("commands that were committed twice for one request of a client:\n");
  const auto omitted = retries.size() - std::min(retries.size(), max_duplicates);
  if (omitted > 0)
    app::print("  ({} earlier ones omitted)\n", omitted);
  for (const auto* const retry : std::span(retries).subspan(omitted))
    app::print("  {} {}\n", format_seconds(retry->sending->begin - timeline.start_time()),
               ellipsize(describe_duplicate(*retry), max_step_bytes));
  app::print("explain {} shows how that came about\n", retries.back()->mid);
}

} // namespace troupe::trace_app
