#include "test/testkit/check/history_support.hpp"
#include "testkit/check/history/linearization.hpp"

#include <doctest/doctest.h>
#include <random>
#include <set>

using namespace troupe;
using namespace troupe::test;
using history::find_linearizations;
using history::verdict;

namespace {

std::vector<std::size_t> indices_of(const history::key_linearization& linearization) {
  std::vector<std::size_t> indices;
  for (const auto& op : linearization.order)
    indices.push_back(op.operation);
  return indices;
}

/// A short single-key history with random results, so it may not be linearizable.
operations random_history(std::uint32_t seed) {
  std::minstd_rand rng(seed);
  const auto random_below = [&](std::uint32_t bound) { return static_cast<int>(rng() % bound); };
  const auto random_value = [&] { return std::to_string(random_below(3)); };
  operations history;
  const auto count = 2 + random_below(7);
  for (int i = 0; i < count; ++i) {
    const auto call_time = random_below(12);
    const auto return_time = call_time + 1 + random_below(6);
    switch (random_below(5)) {
    case 0:
      history.push_back(put(call_time, return_time, random_value()));
      break;
    case 1:
      history.push_back(append(call_time, return_time, random_below(4) == 0 ? "" : random_value()));
      break;
    case 2:
      history.push_back(cas(call_time, return_time, random_value(), random_value(), random_below(2) == 0));
      break;
    case 3:
      history.push_back(erase(call_time, return_time));
      break;
    default:
      history.push_back(get(call_time, return_time, random_below(3) == 0 ? "" : random_value()));
    }
    if (random_below(4) == 0)
      history.back() = indeterminate(history.back());
  }
  return history;
}

/// Reference model. Returns the next state, or nullopt if the operation's result is illegal.
std::optional<std::string> model_step(const operation& op, const std::string& state) {
  const bool completed = op.completion == completion::ok;
  if (op.kind == operation_kind::get)
    return !completed || op.result == state ? std::optional(state) : std::nullopt;
  if (op.kind == operation_kind::cas) {
    const bool applies = state == op.expected;
    if (completed && applies != op.applied)
      return std::nullopt;
    return applies ? op.value : state;
  }
  return op.kind == operation_kind::append ? state + op.value
         : op.kind == operation_kind::put  ? op.value
                                           : "";
}

/// Checks that the order has no duplicates, is legal and respects real time.
void check_order(const operations& history, const history::key_linearization& linearization) {
  std::set<std::size_t> seen;
  std::string state;
  for (std::size_t i = 0; i < linearization.order.size(); ++i) {
    const auto& op = history[linearization.order[i].operation];
    CHECK(seen.insert(linearization.order[i].operation).second);
    for (std::size_t before = 0; before < i; ++before)
      if (op.completion == completion::ok)
        CHECK(op.return_time >= history[linearization.order[before].operation].call_time);
    const auto next = model_step(op, state);
    REQUIRE(next.has_value());
    state = *next;
    CHECK(linearization.order[i].value == state);
  }
}

} // namespace

TEST_CASE("linearization: reads determine the order of concurrent writes") {
  const operations ops{put(1, 10, "a"), put(2, 9, "b"), get(11, 12, "a")};
  const auto keys = find_linearizations(ops, {});
  REQUIRE(keys.size() == 1);
  CHECK(keys[0].verdict == verdict::linearizable);
  CHECK(indices_of(keys[0]) == std::vector<std::size_t>{1, 0, 2});
  CHECK(keys[0].order.back().value == "a");
}

TEST_CASE("linearization: a pending write is placed before its reader, or last") {
  const operations ops{indeterminate(put(1, 2, "a")), indeterminate(put(1, 2, "b")), get(5, 6, "b")};
  const auto keys = find_linearizations(ops, {});
  CHECK(indices_of(keys[0]) == std::vector<std::size_t>{1, 2, 0});
}

TEST_CASE("linearization: includes no-ops") {
  const operations ops{append(1, 2, ""), put(3, 4, "a"), append(5, 6, ""), indeterminate(put(5, 9, "b")),
                       get(7, 8, "a")};
  const auto keys = find_linearizations(ops, {});
  CHECK(indices_of(keys[0]) == std::vector<std::size_t>{0, 1, 2, 4, 3});
}

TEST_CASE("linearization: is partial up to the offending operation") {
  const operations ops{put(1, 2, "a"), get(3, 4, "a"), get(5, 6, "b"), get(7, 8, "a")};
  const auto keys = find_linearizations(ops, {});
  CHECK(keys[0].verdict == verdict::not_linearizable);
  CHECK(indices_of(keys[0]) == std::vector<std::size_t>{0, 1});
}

TEST_CASE("linearization: is computed per key") {
  auto ops = operations{put(1, 2, "a"), put(1, 2, "b"), get(3, 4, "a"), get(3, 4, "b")};
  ops[1].key = ops[3].key = "other";
  const auto keys = find_linearizations(ops, {});
  REQUIRE(keys.size() == 2);
  CHECK(indices_of(keys[0]) == std::vector<std::size_t>{0, 2});
  CHECK(indices_of(keys[1]) == std::vector<std::size_t>{1, 3});
}

TEST_CASE("linearization: falls back to the log order when a limit is reached") {
  operations ops{put(1, 20, "a"), put(1, 20, "b"), put(1, 20, "c")};
  for (int i = 0; i < 40; ++i) // inflate the search space
    ops.push_back(cas(2, 19, std::to_string(i % 5), std::to_string(i % 7)));
  history::check_limits limits;
  limits.memory_bytes = 1;
  const auto keys = find_linearizations(ops, {2, 0, 1}, limits);
  CHECK(keys[0].verdict == verdict::unknown);
  CHECK(indices_of(keys[0]) == std::vector<std::size_t>{2, 0, 1});
}

TEST_CASE("linearization: is always legal, and complete exactly for linearizable histories") {
  std::size_t complete = 0;
  std::size_t partial = 0;
  for (std::uint32_t seed = 1; seed <= 4000; ++seed) {
    CAPTURE(seed);
    const auto ops = random_history(seed);
    const auto keys = find_linearizations(ops, {});
    REQUIRE(keys.size() == 1);
    check_order(ops, keys[0]);
    CHECK(keys[0].verdict == history::check(ops).verdict);
    const bool is_complete = keys[0].order.size() == ops.size();
    CHECK(is_complete == (keys[0].verdict == verdict::linearizable));
    complete += is_complete ? 1 : 0;
    partial += !is_complete && !keys[0].order.empty() ? 1 : 0;
  }
  CHECK(complete > 500);
  CHECK(partial > 500);
}
