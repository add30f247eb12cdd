#include "app/sim/reports/run_printers.hpp"

#include <fmt/format.h>

namespace troupe::sim {

namespace {

/// Output lines shown per replica and run on real time.
constexpr std::size_t max_shown_lines = 1000;

} // namespace

virtual_run_printer::virtual_run_printer(terminal& console, bool verbose, const run_plan& plan)
    : console_(console), verbose_(verbose),
      prefix_(fmt::format("{} (seed {}) ", plan.scenario->name, plan.seed)) {}

void virtual_run_printer::on_replica_output(replica_id replica, duration since_start,
                                            const std::string& line) {
  if (verbose_)
    console_.line(
        fmt::format("{}{:.6f} s: {}: {}", prefix_, in_seconds(since_start), to_string(replica), line), true);
}

void virtual_run_printer::on_event(duration since_start, const std::string& text) {
  if (verbose_)
    console_.line(fmt::format("{}{:.6f} s: {}", prefix_, in_seconds(since_start), text));
}

real_run_printer::real_run_printer(terminal& console, const options& opts, const run_plan& plan,
                                   std::size_t run_index)
    : console_(console), run_index_(run_index), verbose_(opts.verbose || console.is_interactive()),
      prefix_(opts.jobs > 1 ? plan.scenario->name + " " : ""), state_{plan.scenario->name,
                                                                      {},
                                                                      plan.scenario->start_wait +
                                                                          plan.scenario->lifetime +
                                                                          plan.scenario->end_wait,
                                                                      no_replica} {
  console_.progress(run_index_, state_);
}

/// troupe-replica prefixes its lines with its ID; other replicas may not.
void real_run_printer::on_replica_output(replica_id replica, duration since_start, const std::string& line) {
  const auto count = ++lines_[replica];
  if (count > max_shown_lines + 1)
    return;
  const auto id = fmt::format("{}: ", to_string(replica));
  const std::string shown =
      count > max_shown_lines ? "(further output suppressed; a failed run leaves all of it in a file)" : line;
  console_.line(fmt::format("{}{}{}{}", prefix_,
                            verbose_ ? fmt::format("{:.3f} s: ", in_seconds(since_start)) : "",
                            shown.starts_with(id) ? "" : id, shown),
                true);
}

void real_run_printer::on_event(duration since_start, const std::string& text) {
  if (verbose_)
    console_.line(fmt::format("{}{:.3f} s: {}", prefix_, in_seconds(since_start), text));
}

void real_run_printer::on_progress(duration since_start, replica_id leader) {
  state_.elapsed = since_start;
  state_.leader = leader;
  console_.progress(run_index_, state_);
}

} // namespace troupe::sim
