#include "testkit/check/transactions/check.hpp"

#include "testkit/check/transactions/cycles.hpp"
#include "testkit/check/transactions/internal.hpp"

#include <fmt/format.h>

namespace troupe::transactions {

namespace {

anomaly describe(const list_append_history& history, const std::vector<version_order>& lists,
                 const cycle& edges) {
  anomaly result;
  result.name = name_of(edges);
  result.description = edges.size() == 2
                           ? "each transaction must precede the other"
                           : "each transaction must precede the next, and the last must precede the first";
  const auto label = [](std::size_t n) { return fmt::format("T{}", n + 1); };
  for (std::size_t n = 0; n < edges.size(); ++n) {
    const auto& edge = edges[n];
    result.transactions.push_back(summarize(history, edge.from));
    result.edges.push_back(
        explain(history, lists, edge.from, edge.dep, label(n), label((n + 1) % edges.size())));
  }
  return result;
}

} // namespace

check_result check(const list_append_history& history, std::chrono::nanoseconds time_limit) {
  using clock = std::chrono::steady_clock;
  const auto deadline = clock::now() + time_limit;
  check_result result;
  anomaly_collector anomalies(history);
  check_internal_consistency(history, anomalies);
  const auto lists = infer_version_orders(history, anomalies);
  const auto graph = build_dependency_graph(history, lists, anomalies);
  result.anomalies = anomalies.take();
  const auto cycles = find_cycles(history, graph, [&] { return clock::now() >= deadline; });
  for (const auto& edges : cycles.all)
    result.anomalies.push_back(describe(history, lists, edges));
  result.is_shortest = cycles.are_shortest;
  return result;
}

} // namespace troupe::transactions
