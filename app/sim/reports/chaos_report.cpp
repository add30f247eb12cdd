#include "app/sim/reports/chaos_report.hpp"

#include <algorithm>
#include <filesystem>
#include <fmt/format.h>

namespace troupe::sim {

namespace {

constexpr std::size_t max_violations_shown = 4;

} // namespace

std::string trace_path_for_seed(const std::string& path, std::uint64_t seed) {
  const std::filesystem::path base(path);
  return (base.parent_path() / fmt::format("{}-{}{}", base.stem().string(), seed, base.extension().string()))
      .string();
}

std::string describe_failure(std::uint64_t seed, std::string_view cluster,
                             const testkit::chaos::run_result& outcome, const failure_artifacts& artifacts) {
  std::string text = fmt::format("seed {} FAILED: {}\n", seed, outcome.violations.front());
  for (std::size_t i = 1; i < std::min(outcome.violations.size(), max_violations_shown); ++i)
    text += fmt::format("  also: {}\n", outcome.violations[i]);
  text += fmt::format("replay: {}\n{}\nlast events:\n{}", artifacts.replay, cluster, artifacts.recent_events);
  if (!artifacts.trace.empty())
    text += fmt::format("\ntrace: {}", artifacts.trace);
  if (!artifacts.report.empty())
    text += fmt::format("\nreport: {}", artifacts.report);
  if (!artifacts.write_errors.empty())
    text += fmt::format("\ncannot write {}: {}", artifacts.trace.empty() ? "trace" : "report",
                        artifacts.write_errors);
  return text;
}

} // namespace troupe::sim
