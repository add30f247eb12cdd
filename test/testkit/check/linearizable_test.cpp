#include "test/testkit/check/history_support.hpp"
#include "testkit/check/history/describe.hpp"
#include "testkit/check/history/linearizable.hpp"

#include <doctest/doctest.h>
#include <numeric>
#include <random>
#include <stdexcept>

namespace troupe::test::linearizable_test {

using history::check;
using history::verdict;

namespace {

verdict verdict_of(const operations& history) { return check(history).verdict; }

operation with_key(std::string key, operation op) {
  op.key = std::move(key);
  return op;
}

/// A sequential history of alternating puts and gets.
operations long_history(std::int64_t length) {
  operations history;
  for (std::int64_t i = 0; i < length; i += 2) {
    history.push_back(put(2 * i, 2 * i + 1, std::to_string(i)));
    history.push_back(get(2 * i + 2, 2 * i + 3, std::to_string(i)));
  }
  return history;
}

/// Uses a fake clock that advances by one second on every read.
history::check_limits fake_clock_limits(std::chrono::seconds limit) {
  history::check_limits limits;
  limits.time = limit;
  limits.now = [time = std::chrono::nanoseconds(0)]() mutable { return time += std::chrono::seconds(1); };
  return limits;
}

/// Two concurrent cas operations for each pair of five values. Each of the many legal orders ends at "0", but
/// the final get returns "1".
operations hard_history() {
  operations history{put(1, 2, "0")};
  for (int i = 0; i < 50; ++i)
    if (i / 5 % 5 != i % 5)
      history.push_back(cas(3 + i, 100 + i, std::to_string(i / 5 % 5), std::to_string(i % 5)));
  history.push_back(get(200, 201, "1"));
  return history;
}

/// A linearizable history of concurrent clients that read and write unique values.
operations busy_history(std::int64_t clients, std::int64_t length) {
  std::minstd_rand rng(1);
  const auto random_below = [&](std::int64_t bound) { return static_cast<std::int64_t>(rng()) % bound; };
  operations history;
  std::vector<std::int64_t> effect_times;
  std::vector<std::int64_t> idle_at(static_cast<std::size_t>(clients), 0);
  for (std::int64_t i = 0; i < length; ++i) {
    auto& last_return = idle_at[static_cast<std::size_t>(i % clients)];
    const auto call_time = last_return + 1 + random_below(20);
    effect_times.push_back(call_time + random_below(50));
    last_return = effect_times.back() + random_below(50);
    history.push_back(random_below(2) == 0 ? put(call_time, last_return, std::to_string(i))
                                           : get(call_time, last_return, ""));
  }
  std::vector<std::size_t> order(history.size());
  std::iota(order.begin(), order.end(), 0);
  std::stable_sort(order.begin(), order.end(),
                   [&](auto a, auto b) { return effect_times[a] < effect_times[b]; });
  std::string value;
  for (const auto i : order)
    if (history[i].kind == operation_kind::put)
      value = history[i].value;
    else
      history[i].result = value;
  return history;
}

} // namespace

TEST_SUITE_BEGIN("linearizability");

TEST_CASE("the empty history is linearizable") {
  const auto result = check({});
  CHECK(result.verdict == verdict::linearizable);
  CHECK(result.keys == 0);
}

TEST_CASE("a missing or deleted key reads as empty") {
  CHECK(verdict_of({get(1, 2, "")}) == verdict::linearizable);
  CHECK(verdict_of({get(1, 2, "a")}) == verdict::not_linearizable);
  CHECK(verdict_of({put(1, 2, "a"), erase(3, 4), get(5, 6, "")}) == verdict::linearizable);
  CHECK(verdict_of({put(1, 2, "a"), erase(3, 4), get(5, 6, "a")}) == verdict::not_linearizable);
  CHECK(verdict_of({erase(3, 4), cas(5, 6, "", "b"), get(7, 8, "b")}) == verdict::linearizable);
}

TEST_CASE("a read returns the last completed write or a concurrent one") {
  CHECK(verdict_of({put(1, 2, "a"), put(3, 6, "b"), get(4, 5, "a")}) == verdict::linearizable);
  CHECK(verdict_of({put(1, 2, "a"), put(3, 6, "b"), get(4, 5, "b")}) == verdict::linearizable);
  CHECK(verdict_of({put(1, 2, "a"), put(3, 6, "b"), get(7, 8, "a")}) == verdict::not_linearizable);
}

TEST_CASE("a write stays visible once it has been read") {
  CHECK(verdict_of({put(1, 10, "a"), get(2, 3, "a"), get(4, 5, "")}) == verdict::not_linearizable);
  CHECK(verdict_of({put(1, 10, "a"), get(2, 3, ""), get(4, 5, "a")}) == verdict::linearizable);
}

TEST_CASE("an append extends the value at its linearization point") {
  CHECK(verdict_of({append(1, 9, "a"), append(2, 8, "b"), get(10, 11, "ba")}) == verdict::linearizable);
  CHECK(verdict_of({append(1, 2, "a"), append(3, 4, "b"), get(10, 11, "ba")}) == verdict::not_linearizable);
  CHECK(verdict_of({append(1, 2, "a"), append(3, 4, "b"), get(10, 11, "a")}) == verdict::not_linearizable);
  CHECK(verdict_of({append(1, 2, "a"), put(3, 4, ""), append(5, 6, "a"), get(10, 11, "a")}) ==
        verdict::linearizable);
}

TEST_CASE("a cas is applied if and only if the value matches") {
  CHECK(verdict_of({put(1, 2, "a"), cas(3, 4, "a", "b"), get(5, 6, "b")}) == verdict::linearizable);
  CHECK(verdict_of({put(1, 2, "a"), cas(3, 4, "x", "b")}) == verdict::not_linearizable);
  CHECK(verdict_of({put(1, 2, "a"), cas(3, 4, "x", "b", false), get(5, 6, "a")}) == verdict::linearizable);
  CHECK(verdict_of({put(1, 2, "a"), cas(3, 4, "a", "b", false)}) == verdict::not_linearizable);
  CHECK(verdict_of({put(1, 2, "a"), put(3, 9, "b"), cas(4, 5, "a", "c", false)}) == verdict::linearizable);
}

TEST_CASE("the value reported by a failed cas must be current and differ from the expected one") {
  CHECK(verdict_of({put(1, 2, "a"), failed_cas(3, 4, "x", "a")}) == verdict::linearizable);
  CHECK(verdict_of({put(1, 2, "a"), failed_cas(3, 4, "x", "z")}) == verdict::not_linearizable);
  CHECK(verdict_of({put(1, 2, "x"), failed_cas(3, 4, "x", "x")}) == verdict::not_linearizable);
}

TEST_CASE("a write reported as not applied has no effect") {
  auto too_long = put(3, 4, "long");
  too_long.applied = false;
  CHECK(verdict_of({put(1, 2, "a"), too_long, get(5, 6, "a")}) == verdict::linearizable);
  CHECK(verdict_of({put(1, 2, "a"), too_long, get(5, 6, "long")}) == verdict::not_linearizable);
}

TEST_CASE("a refused write has no effect") {
  CHECK(verdict_of({put(1, 2, "a"), refused(put(3, 4, "b")), get(5, 6, "a")}) == verdict::linearizable);
  CHECK(verdict_of({put(1, 2, "a"), refused(put(3, 4, "b")), get(5, 6, "b")}) == verdict::not_linearizable);
}

TEST_CASE("an indeterminate write takes effect at most once, at any time after its call") {
  const auto lost = indeterminate(put(3, 0, "b"));
  CHECK(verdict_of({put(1, 2, "a"), lost, get(5, 6, "a"), get(7, 8, "a")}) == verdict::linearizable);
  CHECK(verdict_of({put(1, 2, "a"), lost, get(5, 6, "a"), get(7, 8, "b")}) == verdict::linearizable);
  CHECK(verdict_of({put(1, 2, "a"), lost, get(5, 6, "b"), get(7, 8, "a")}) == verdict::not_linearizable);
  CHECK(verdict_of({get(1, 2, "b"), lost}) == verdict::not_linearizable);
  CHECK(verdict_of({indeterminate(append(1, 0, "b")), get(5, 6, "bb")}) == verdict::not_linearizable);
}

TEST_CASE("keys are checked independently") {
  const auto result =
      check({with_key("a", put(1, 2, "x")), with_key("b", get(3, 4, "")), with_key("a", get(5, 6, "x")),
             with_key("b", get(7, 8, "x")), with_key("c", get(7, 8, ""))});
  CHECK(result.verdict == verdict::not_linearizable);
  REQUIRE(result.counterexample);
  CHECK(result.counterexample->key == "b");
  CHECK(result.keys == 3);
}

TEST_CASE("a return and a call with equal timestamps are concurrent") {
  CHECK(verdict_of({put(1, 5, "a"), get(5, 6, "")}) == verdict::linearizable);
  CHECK(verdict_of({put(1, 4, "a"), get(5, 6, "")}) == verdict::not_linearizable);
}

TEST_CASE("an operation that returns before its call is rejected") {
  CHECK_THROWS_AS(check({put(5, 4, "a")}), std::invalid_argument);
  CHECK(verdict_of({indeterminate(put(5, 4, "a"))}) == verdict::linearizable);
}

TEST_CASE("the order of the input operations does not matter") {
  CHECK(verdict_of({get(5, 6, "b"), put(3, 4, "b"), put(1, 2, "a")}) == verdict::linearizable);
  CHECK(verdict_of({get(5, 6, "a"), put(3, 4, "b"), put(1, 2, "a")}) == verdict::not_linearizable);
}

TEST_CASE("a long sequential history is checked in linear time without deep recursion") {
  const auto history = long_history(100'000);
  const auto result = check(history);
  CHECK(result.verdict == verdict::linearizable);
  CHECK(result.configurations <= history.size());
  auto wrong = long_history(10'000);
  wrong.push_back(get(1'000'000, 1'000'001, "16"));
  const auto rejected = check(wrong);
  REQUIRE(rejected.verdict == verdict::not_linearizable);
  CHECK(rejected.counterexample->conflict.size() == 2);
}

TEST_CASE("unobserved pending writes do not blow up the search") {
  auto history = long_history(100);
  for (int i = 0; i < 300; ++i)
    history.push_back(indeterminate(put(i, 0, fmt::format("lost {}", i))));
  history.push_back(cas(500, 501, "never written", "x", false));
  const auto result = check(history);
  CHECK(result.verdict == verdict::linearizable);
  CHECK(result.configurations < 1000);
}

TEST_CASE("reads prune the search with many concurrent writers") {
  const auto result = check(busy_history(100, 2000));
  CHECK(result.verdict == verdict::linearizable);
  CHECK(result.configurations < 5000);
}

TEST_CASE("reads prune the search with concurrent puts and appends") {
  operations history;
  for (int i = 0; i < 20; ++i) {
    history.push_back(put(i, 200 - i, fmt::format("v{}.", i)));
    history.push_back(append(20 + i, 150 - i, fmt::format("+{}.", i)));
  }
  for (const auto* read : {"v3.+7.+1.", "v5.+2.", "v5.+2.+19.", "v8.+4.+11.+9.", "v13.+0."})
    history.push_back(get(50, 60, read));
  history.push_back(get(300, 301, "v6.+18."));
  const auto result = check(history);
  CHECK(result.verdict == verdict::linearizable);
  CHECK(result.configurations < 100);
  history.push_back(append(160, 161, "!"));
  history.push_back(get(302, 303, "v4.+18.!"));
  const auto rejected = check(history);
  CHECK(rejected.verdict == verdict::not_linearizable);
  CHECK(rejected.configurations < 10'000);
}

TEST_CASE("a write whose readers are all enabled causes no branching") {
  operations history;
  for (int i = 0; i < 30; ++i) {
    history.push_back(put(i, 200 - i, fmt::format("v{}", i)));
    history.push_back(get(30 + i, 100 - i, fmt::format("v{}", i)));
    history.push_back(put(i, 200 - i, fmt::format("never read {}", i)));
  }
  history.push_back(put(300, 301, "w"));
  CHECK(check(history).verdict == verdict::linearizable);
  history.push_back(get(302, 303, "v3"));
  const auto result = check(history);
  CHECK(result.verdict == verdict::not_linearizable);
  CHECK(result.configurations < 10'000);
}

TEST_CASE("exceeding the time limit gives an unknown verdict") {
  const auto result = check(hard_history(), fake_clock_limits(std::chrono::seconds(3)));
  CHECK(result.verdict == verdict::unknown);
  CHECK(result.unknown_reason == "key \"k\": time limit exceeded");
}

TEST_CASE("exceeding the memory limit gives an unknown verdict") {
  auto limits = fake_clock_limits(std::chrono::hours(1000));
  limits.memory_bytes = 100'000;
  const auto result = check(hard_history(), limits);
  CHECK(result.verdict == verdict::unknown);
  CHECK(result.unknown_reason == "key \"k\": memory limit exceeded");
}

TEST_CASE("an unknown verdict on one key does not hide a violation on another") {
  auto history = hard_history();
  history.push_back(with_key("z", get(1, 2, "never written")));
  auto limits = fake_clock_limits(std::chrono::hours(1000));
  limits.memory_bytes = 100'000;
  const auto result = check(history, limits);
  CHECK(result.verdict == verdict::not_linearizable);
  CHECK(result.counterexample->key == "z");
  CHECK(result.unknown_reason.empty());
}

TEST_SUITE_END();

TEST_SUITE_BEGIN("linearizability: counterexamples");

TEST_CASE("a stale read is reported with an operation that saw the newer value") {
  auto history = long_history(200);
  history.push_back(get(1000, 1001, "100"));
  const auto result = check(history);
  REQUIRE(result.counterexample);
  const auto& example = *result.counterexample;
  REQUIRE(example.conflict.size() == 2);
  CHECK(history::format_operation(example.conflict[0]) == "get -> \"198\"");
  CHECK(history::format_operation(example.conflict[1]) == "get -> \"100\"");
  CHECK(example.offending_index == 1);
  REQUIRE(example.matching_writes.size() == 1);
  CHECK(history::format_operation(example.matching_writes[0]) == "put \"100\"");
  CHECK(example.legal_values == std::vector<std::string>{"198"});
  CHECK(example.message ==
        "the get of client c1000 cannot have read \"100\": after get -> \"198\" of client c398 no "
        "write produces that value in time");
}

TEST_CASE("a read of a value that was never written is a counterexample by itself") {
  auto history = long_history(20);
  history.push_back(get(1000, 1001, "x"));
  history.push_back(get(1002, 1003, "18"));
  const auto result = check(history);
  REQUIRE(result.counterexample);
  CHECK(result.counterexample->conflict.size() == 1);
  CHECK(result.counterexample->message ==
        "the get of client c1000 cannot have read \"x\": no order of the writes "
        "called before it returned produces that value");
}

TEST_CASE("each kind of illegal cas result has its own message") {
  const auto message_of = [](const operations& history) { return check(history).counterexample->message; };
  CHECK(message_of({put(1, 2, "a"), cas(3, 4, "x", "b")})
            .find("the cas of client c3 cannot have observed the expected value \"x\"") == 0);
  CHECK(message_of({put(1, 2, "a"), cas(3, 4, "a", "b", false)})
            .find("must have observed the expected value \"a\"") != std::string::npos);
  CHECK(message_of({put(1, 2, "a"), failed_cas(3, 4, "x", "z")})
            .find("the cas of client c3 cannot have found \"z\"") == 0);
}

TEST_CASE("a counterexample is drawn as a timeline") {
  const auto result = check({put(1, 2, "a"), put(3, 40, "b"), get(5, 6, "b"), get(7, 8, "a")});
  REQUIRE(result.counterexample);
  CHECK(
      history::describe(*result.counterexample, history::time_unit::counter) ==
      R"(key "k": the get of client c7 cannot have read "a": after get -> "b" of client c5 no write produces that value in time
      |-|      client c5: get -> "b" (from 5 to 6)
          |-|  client c7: get -> "a" (from 7 to 8)  <--
writes of that value:
  |-|          client c1: put "a" (from 1 to 2)
legal results: "b"
)");
}

TEST_CASE("long values are reported by their first difference") {
  const std::string text(200, 'x');
  const auto result =
      check({put(1, 2, fmt::format("{0}a{0}", text)), get(5, 6, fmt::format("{0}b{0}", text))});
  REQUIRE(result.counterexample);
  const auto shown = history::describe(*result.counterexample, history::time_unit::counter);
  CHECK(shown.find("first difference at byte 201: \"bxx") != std::string::npos);
  CHECK(shown.find(std::string(100, 'x')) == std::string::npos);
}

TEST_CASE("unprintable keys and values are escaped") {
  const auto result = check({with_key("k\n\x1b", get(1, 2, "\x07\xFF\xC3\xA4"))});
  REQUIRE(result.counterexample);
  const auto shown = history::describe(*result.counterexample, history::time_unit::counter);
  CHECK(shown.find("key \"k\\n\\x1b\": ") == 0);
  CHECK(shown.find("\\x07\\xff") != std::string::npos);
}

TEST_SUITE_END();

} // namespace troupe::test::linearizable_test
