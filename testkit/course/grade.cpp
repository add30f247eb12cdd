#include "testkit/course/grade.hpp"

#include <fmt/format.h>
#include <limits>

namespace troupe::course {

namespace {

/// Adds a failed check, and returns true, if `part` of `total` requests exceeds this fraction of the
/// `planned` ones. The two differ, because a get becomes a put while its client has no key, and because a run
/// can end early.
bool check_fraction(std::vector<std::string>& failed, std::string_view label, std::uint64_t part,
                    std::uint64_t total, double fraction, std::uint64_t planned) {
  const auto limit = fraction * static_cast<double>(planned);
  if (static_cast<double>(part) > limit)
    failed.push_back(fmt::format("{} of {} {}: the scenario allows {}", part, total, label,
                                 static_cast<std::uint64_t>(limit)));
  return static_cast<double>(part) > limit;
}

/// The course grades a run that has reached max_packets by what has happened until then.
std::string early_stop_warning(const scenario& scenario, const run_stats& stats) {
  return fmt::format("stopped at max_packets after {:.1f} s, {} of {} requests and {} of {} events{}",
                     in_seconds(stats.elapsed), stats.gets + stats.puts, scenario.requests,
                     stats.events.size(), scenario.events.size(),
                     stats.events.empty() && !scenario.events.empty() ? ", so no fault was tested"
                                                                      : ", so the rest was not tested");
}

/// The minimum number of messages needed to replicate the scenario's puts.
double min_messages(const scenario& scenario) {
  return static_cast<double>(scenario.requests) * static_cast<double>(scenario.replicas) *
         (1 - scenario.mix) * (1 - scenario.maximum_appends_batched_fraction);
}

/// Whether too many gets were not generated, even if all further requests are gets.
bool lacks_gets_for_good(const scenario& scenario, const run_stats& stats) {
  const auto max_planned = scenario.requests - (stats.puts - stats.gets_not_generated);
  return !scenario.workload &&
         static_cast<double>(stats.gets_not_generated) >
             scenario.maximum_get_generation_fail_fraction * static_cast<double>(max_planned);
}

std::vector<std::string> failed_checks(const scenario& scenario, const run_stats& stats) {
  std::vector<std::string> failed;
  for (const auto& violation : stats.violations)
    failed.push_back("violation: " + violation);
  if (stats.incorrect > 0)
    failed.push_back(fmt::format("{} incorrect: {}", stats.incorrect, stats.incorrect_reasons.front()));
  for (const auto& death : stats.deaths)
    failed.push_back("died: " + death);
  for (const auto& hang : stats.hangs) {
    // Only virtual time needs a replica to wait. The course's simulator goes on without it.
    const bool blocks_course =
        scenario.checks == check_set::course && hang.find(to_string(replica_error::not_waiting)) == hang.npos;
    failed.push_back((blocks_course ? "the course simulator would hang: " : "hang: ") + hang);
  }
  for (auto& line : find_missed_rates(scenario, stats).lines)
    failed.push_back(std::move(line));
  return failed;
}

bool aims_at_leader(event_type type) {
  using enum event_type;
  return type == kill_leader || type == crash_leader || type == pause_leader || type == part_leader;
}

/// Says why the scenario's faults have not been tested; empty if they have. If only some found no target, as
/// during an election, the others still test the replicas.
std::string find_missing_faults(const scenario& scenario, const run_stats& stats) {
  using enum event_type;
  bool has_skipped = false;
  bool has_injected = scenario.drops > 0;
  for (const auto& event : stats.events) {
    if (aims_at_leader(event.type) && !stats.has_had_leader)
      return fmt::format("no replica ever named a leader, so {} had no target", to_string(event.type));
    if (event.type == part_end || event.type == resume || event.type == restart)
      continue;
    (event.targets.empty() && !is_network_fault(event.type) ? has_skipped : has_injected) = true;
  }
  return has_skipped && !has_injected
             ? "no event of the scenario found a target, so its faults were not tested"
             : "";
}

std::vector<std::string> find_untested(const scenario& scenario, const run_stats& stats) {
  std::vector<std::string> untested;
  const bool needs_get = stats.gets > 0 || (scenario.workload && stats.gets_not_generated > 0);
  if (stats.gets_ok + stats.puts_ok == 0)
    untested.emplace_back("no request succeeded, so there was nothing to check");
  else if (needs_get && stats.gets_ok == 0)
    untested.emplace_back("no get succeeded, so no value was checked");
  if (auto reason = find_missing_faults(scenario, stats); !reason.empty())
    untested.push_back(std::move(reason));
  return untested;
}

} // namespace

missed_rates find_missed_rates(const scenario& scenario, const run_stats& stats) {
  missed_rates missed;
  auto& failed = missed.lines;
  if (scenario.workload) // these checks assume the course's steady workload
    return missed;
  if (stats.is_partial) { // its open requests could still have been answered
    missed.generated_gets = lacks_gets_for_good(scenario, stats);
    if (missed.generated_gets)
      failed.push_back(
          fmt::format("{} gets not generated: more than the scenario allows", stats.gets_not_generated));
    return missed;
  }
  if (stats.puts_ok == 0)
    failed.emplace_back("nothing was stored");
  check_fraction(failed, "gets unanswered", stats.gets_unanswered, stats.gets,
                 scenario.maximum_get_fail_fraction, stats.planned_gets());
  check_fraction(failed, "puts unanswered", stats.puts_unanswered, stats.puts,
                 scenario.maximum_put_fail_fraction, stats.planned_puts());
  missed.answers = !failed.empty();
  missed.generated_gets =
      check_fraction(failed, "gets not generated", stats.gets_not_generated, stats.planned_gets(),
                     scenario.maximum_get_generation_fail_fraction, stats.planned_gets());
  missed.messages = static_cast<double>(stats.total_msgs) < min_messages(scenario);
  if (missed.messages)
    failed.push_back(
        fmt::format("{} messages between replicas: fewer than the {:g} that replication requires",
                    stats.total_msgs, min_messages(scenario)));
  return missed;
}

bool is_bound_to_fail(const scenario& scenario, const run_stats& stats) {
  return stats.first_failure || lacks_gets_for_good(scenario, stats);
}

int tier_of(double value, const tier_limits& limits) {
  for (std::size_t i = 0; i < limits.size(); ++i)
    if (value < limits[i])
      return static_cast<int>(i);
  return worst_tier;
}

verdict grade(const scenario& scenario, const run_stats& stats) {
  verdict result{failed_checks(scenario, stats), std::nullopt, stats.warnings};
  auto untested = result.passed() ? find_untested(scenario, stats) : std::vector<std::string>();
  if (stats.stopped_at_max_packets)
    untested.push_back(early_stop_warning(scenario, stats));
  result.warnings.insert(result.warnings.end(), untested.begin(), untested.end());
  untested.insert(untested.end(), stats.untested.begin(), stats.untested.end());
  if (result.passed())
    result.untested = std::move(untested);
  if (stats.is_partial)
    result.warnings.push_back(
        fmt::format("cut short after {:.1f} s, so its counts are partial", in_seconds(stats.elapsed)));
  if (!scenario.benchmarks || (stats.is_partial && result.passed()))
    return result;
  const auto& limits = *scenario.benchmarks;
  const auto latency = stats.median_latency().value_or(std::numeric_limits<double>::infinity());
  if (result.passed())
    result.tiers = {tier_of(static_cast<double>(stats.total_msgs), limits.total_msgs),
                    tier_of(static_cast<double>(stats.failures()), limits.failures),
                    tier_of(static_cast<double>(stats.duplicates), limits.duplicates),
                    tier_of(latency, limits.median_latency)};
  else
    result.tiers = {worst_tier, worst_tier, worst_tier, worst_tier};
  return result;
}

} // namespace troupe::course
