#include "test/support/property.hpp"
#include "test/testkit/check/history_support.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/search.hpp"

#include <rapidcheck.h>

namespace troupe::test::history_property_test {

using history::verdict;

namespace {

int random_below(int bound) { return *rc::gen::resize(100, rc::gen::inRange(0, bound)); }

std::string random_value(int distinct_values = 5) {
  static const std::vector<std::string> values{"", "a", "b", "ab", "aa"};
  return values[static_cast<std::size_t>(random_below(distinct_values))];
}

/// "a" and "b" make different append orders collide. "c" can only come from an append.
std::string random_suffix() {
  static const std::vector<std::string> suffixes{"", "a", "a", "b", "b", "c"};
  return suffixes[static_cast<std::size_t>(random_below(6))];
}

struct scheduled_operation {
  operation op;
  std::int64_t effect_time = 0;
};

/// Applies the operation to `state` and fills in its result.
void execute(operation& op, std::string& state) {
  switch (op.kind) {
  case operation_kind::get:
    op.result = state;
    break;
  case operation_kind::put:
    state = op.value;
    break;
  case operation_kind::append:
    state += op.value;
    break;
  case operation_kind::erase:
    state.clear();
    break;
  case operation_kind::cas:
    op.applied = state == op.expected;
    if (op.applied)
      state = op.value;
    else if (random_below(2) == 0)
      op.result = state;
  }
}

/// A random history of a correct store, with refused operations, lost requests and lost replies. Timestamps
/// and values come from small ranges, so that they collide. A third of the histories are highly concurrent.
operations correct_history(int max_operations, int distinct_values = 5) {
  std::vector<scheduled_operation> plan;
  const int count = 1 + random_below(max_operations);
  const auto kinds = 3 + random_below(3);
  const auto [calls, delay] = random_below(3) == 0 ? std::pair(3, 9) : std::pair(12, 4);
  for (int i = 0; i < count; ++i) {
    auto op = make_operation(static_cast<operation_kind>(random_below(kinds)), random_below(calls), 0);
    const auto effect_time = op.call_time + random_below(delay);
    op.return_time = effect_time + random_below(delay);
    op.value = op.kind == operation_kind::append ? random_suffix() : random_value(distinct_values);
    op.expected = op.kind == operation_kind::cas ? random_value(distinct_values) : "";
    plan.push_back({op, effect_time});
  }
  std::stable_sort(plan.begin(), plan.end(), [](const scheduled_operation& a, const scheduled_operation& b) {
    return a.effect_time < b.effect_time;
  });
  std::string state;
  operations result;
  for (auto& entry : plan) {
    const int roll = random_below(10);
    if (roll == 0) {
      result.push_back(refused(entry.op));
      continue;
    }
    if (roll != 1)
      execute(entry.op, state);
    result.push_back(roll <= 3 ? indeterminate(entry.op) : entry.op);
  }
  return result;
}

/// Changes the result, value or timing of a random operation.
void mutate(operations& history) {
  auto& op = history[static_cast<std::size_t>(random_below(static_cast<int>(history.size())))];
  if (random_below(3) == 0) {
    const auto shift = random_below(6);
    op.call_time += shift;
    op.return_time += shift;
  } else if (op.completion == completion::ok && op.kind == operation_kind::get) {
    op.result = random_value();
  } else if (op.completion == completion::ok && op.kind == operation_kind::cas) {
    op.applied = !op.applied;
    op.result.reset();
    if (!op.applied && random_below(2) == 0)
      op.result = random_value();
  } else {
    op.value = random_value();
  }
}

/// Line numbers identify the operations in a counterexample.
void number_lines(operations& history) {
  std::size_t line = 0;
  for (auto& op : history)
    op.line = ++line;
}

/// The history at the return of the offender. Members of the conflict that return at the same time count as
/// completed.
operations history_until(const operations& history, const operation& offender,
                         const std::vector<std::size_t>& conflict) {
  operations prefix;
  for (const auto& op : history)
    if (std::find(conflict.begin(), conflict.end(), op.line) != conflict.end() ||
        (op.completion == completion::ok && op.return_time < offender.return_time))
      prefix.push_back(op);
    else if (op.call_time <= offender.return_time && op.completion != completion::refused && op.applied)
      prefix.push_back(indeterminate(op));
  return prefix;
}

/// Whether the history is linearizable when all operations outside `lines` are optional.
bool linearizable_with_only(const operations& prefix, const std::vector<std::size_t>& lines) {
  std::vector<bool> is_optional;
  for (const auto& op : prefix)
    is_optional.push_back(std::find(lines.begin(), lines.end(), op.line) == lines.end());
  return brute_force_checker::is_linearizable(prefix, is_optional);
}

void check_counterexample(const operations& history, const history::counterexample& example) {
  RC_ASSERT(example.offending_index < example.conflict.size());
  RC_ASSERT(!example.limit_reached);
  const auto& offender = example.conflict[example.offending_index];
  std::vector<std::size_t> lines;
  for (const auto& op : example.conflict)
    lines.push_back(op.line);
  auto prefix = history_until(history, offender, lines);
  RC_ASSERT(!linearizable_with_only(prefix, lines));
  for (const auto line : lines) {
    auto fewer = lines;
    fewer.erase(std::find(fewer.begin(), fewer.end(), line));
    RC_ASSERT(linearizable_with_only(prefix, fewer));
  }
  const auto same = [&](const operation& op) { return op.line == offender.line; };
  auto& slot = *std::find_if(prefix.begin(), prefix.end(), same);
  for (const auto& value : example.legal_values) {
    slot = get(offender.call_time, offender.return_time, value);
    RC_ASSERT(brute_force_checker::is_linearizable(prefix));
  }
  prefix.erase(std::find_if(prefix.begin(), prefix.end(), [&](const operation& op) { return &op == &slot; }));
  RC_ASSERT(brute_force_checker::is_linearizable(prefix)); // the prefix without the offender is linearizable
}

bool search_succeeds(const operations& history, const std::vector<bool>& is_optional) {
  std::vector<history::search_operation> ops;
  for (std::size_t i = 0; i < history.size(); ++i)
    ops.push_back(
        {&history[i], is_optional[i] ? history::check_mode::optional : history::check_mode::as_recorded});
  const history::check_limits limits;
  history::budget search_budget(limits);
  history::key_history steps(ops);
  return history::search(steps, search_budget).run() == history::search_result::linearizable;
}

verdict verdict_of(const operations& history) { return history::check(history).verdict; }

} // namespace

TEST_SUITE_BEGIN("linearizability: properties");

TEST_CASE("histories of a correct store are linearizable") {
  check_property("linearizable", [] { RC_ASSERT(verdict_of(correct_history(40)) == verdict::linearizable); });
}

TEST_CASE("the linearizability verdict matches brute force") {
  check_property("matches brute force", [] {
    // These histories shrink poorly, so generate many small ones.
    for (int repetition = 0; repetition < 50; ++repetition) {
      auto history = correct_history(6);
      for (int changes = random_below(4); changes > 0; --changes)
        mutate(history);
      RC_ASSERT((verdict_of(history) == verdict::linearizable) ==
                brute_force_checker::is_linearizable(history));
    }
  });
}

TEST_CASE("counterexamples are non-linearizable and minimal") {
  check_property("non-linearizable and minimal", [] {
    for (int repetition = 0; repetition < 50; ++repetition) {
      auto history = correct_history(6);
      for (int changes = 1 + random_below(3); changes > 0; --changes)
        mutate(history);
      number_lines(history);
      const auto result = history::check(history);
      if (result.verdict == verdict::not_linearizable)
        check_counterexample(history, *result.counterexample);
    }
  });
}

TEST_CASE("the search matches brute force when some operations are optional") {
  check_property("matches brute force", [] {
    for (int repetition = 0; repetition < 50; ++repetition) {
      auto history = correct_history(7, 2);
      for (int changes = random_below(4); changes > 0; --changes)
        mutate(history);
      std::vector<bool> is_optional(history.size());
      for (auto&& flag : is_optional)
        flag = random_below(2) == 0;
      const bool linearizable = search_succeeds(history, is_optional);
      RC_ASSERT(linearizable == brute_force_checker::is_linearizable(history, is_optional));
    }
  });
}

TEST_CASE("an unread pending write before an append can justify a failed cas") {
  operations history{put(0, 0, "a"), indeterminate(put(1, 0, "ab")), append(2, 3, "b"),
                     cas(4, 5, "ab", "x", false)};
  CHECK(verdict_of(history) == verdict::linearizable);
  history.erase(history.begin() + 1);
  CHECK(verdict_of(history) == verdict::not_linearizable);
}

TEST_CASE("an optional step does not replace an equivalent required step") {
  const operations history{put(0, 0, "e"), cas(1, 4, "e", "a"), cas(2, 8, "e", "a"), get(2, 3, "a")};
  CHECK(search_succeeds(history, {false, true, false, false}));
  CHECK(search_succeeds(history, {false, false, true, false}));
  CHECK(!search_succeeds(history, {false, false, false, true}));
}

TEST_CASE("an optional write can be skipped if a later write has the same value") {
  CHECK(search_succeeds({put(0, 0, "b"), put(1, 2, "a"), get(3, 4, "b"), put(5, 6, "a"), get(7, 8, "a")},
                        {false, true, false, false, false}));
  CHECK(!search_succeeds({put(0, 0, "b"), put(1, 2, "a"), get(3, 4, "b"), get(7, 8, "a")},
                         {false, true, false, false}));
}

TEST_SUITE_END();

} // namespace troupe::test::history_property_test
