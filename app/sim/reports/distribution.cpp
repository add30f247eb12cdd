#include "app/sim/reports/distribution.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <optional>

namespace troupe::sim {

namespace {

struct run_metric {
  std::string_view name;
  std::optional<double> (*extract)(const run_result&);
};

constexpr std::array run_metrics{
    run_metric{"total_msgs",
               [](const run_result& run) { return std::optional(double(run.stats.total_msgs)); }},
    run_metric{"failures", [](const run_result& run) { return std::optional(double(run.stats.failures())); }},
    run_metric{"duplicates",
               [](const run_result& run) { return std::optional(double(run.stats.duplicates)); }},
    run_metric{"redirects", [](const run_result& run) { return std::optional(double(run.stats.redirects)); }},
    run_metric{"median_latency", [](const run_result& run) { return run.latency.median; }},
    run_metric{"p99_latency", [](const run_result& run) { return run.latency.p99; }},
    run_metric{
        "longest_outage",
        [](const run_result& run) -> std::optional<double> { return in_seconds(run.stats.longest_outage); }},
};

distribution make_distribution(std::string_view name, std::vector<double> values) {
  std::sort(values.begin(), values.end());
  const auto rank = (values.size() * 99 + 99) / 100; // 1-based, rounded up
  return {name, values.front(), median(values), values[rank - 1], values.back()};
}

} // namespace

double median(std::vector<double> values) {
  std::sort(values.begin(), values.end());
  return (values[values.size() / 2] + values[(values.size() - 1) / 2]) / 2;
}

std::vector<distribution> distributions_of(const std::vector<const run_result*>& runs) {
  std::vector<distribution> result;
  for (const auto& metric : run_metrics) {
    std::vector<double> values;
    for (const auto* run : runs)
      if (const auto value = metric.extract(*run))
        values.push_back(*value);
    if (!values.empty())
      result.push_back(make_distribution(metric.name, std::move(values)));
  }
  return result;
}

std::string format_distribution_table(const std::string& scenario,
                                      const std::vector<distribution>& distributions) {
  auto text = fmt::format("{:<27} {:>12} {:>12} {:>12} {:>12}\n", scenario, "min", "median", "p99", "max");
  for (const auto& row : distributions)
    text += fmt::format("  {:<25} {:>12.6g} {:>12.6g} {:>12.6g} {:>12.6g}\n", row.metric, row.min, row.median,
                        row.p99, row.max);
  return text;
}

} // namespace troupe::sim
