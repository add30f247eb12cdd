#include "testkit/check/transactions/check.hpp"

#include "testkit/check/transactions/cycles.hpp"
#include "testkit/check/transactions/internal.hpp"

#include <fmt/format.h>

namespace troupe::transactions {

namespace {

finding describe(const history_of_lists& history, const std::vector<grown_list>& lists, const cycle& c) {
  finding f;
  f.name = name_of(c);
  f.what = c.size() == 2 ? "each transaction must precede the other"
                         : "each transaction must precede the next, and the last must precede the first";
  const auto names = [](std::size_t n) { return fmt::format("T{}", n + 1); };
  for (std::size_t n = 0; n < c.size(); ++n) {
    const auto& l = c[n];
    f.transactions.push_back(witness_of(history, l.from));
    f.why.push_back(explain(history, lists, l.from, l.by, names(n), names((n + 1) % c.size())));
  }
  return f;
}

} // namespace

check_result check(const history_of_lists& history, std::chrono::nanoseconds time) {
  using clock = std::chrono::steady_clock;
  const auto end = clock::now() + time;
  check_result result;
  notebook notes(history);
  judge_each_alone(history, notes);
  const auto lists = grow(history, notes);
  const auto all = depend(history, lists, notes);
  result.findings = notes.take();
  const auto cycles = find_cycles(history, all, [&] { return clock::now() >= end; });
  for (const auto& c : cycles.all)
    result.findings.push_back(describe(history, lists, c));
  result.is_smallest = cycles.are_smallest;
  return result;
}

} // namespace troupe::transactions
