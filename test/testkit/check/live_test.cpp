// Tests the append and counter checkers of `troupe-check live`.

#include "testkit/check/live/lists.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using live::judge;
using live::judge_count;
using live::moment;
using live::outcome;
using namespace std::chrono_literals;

namespace {

live::append appended(const std::string& element, moment asked, moment answered, outcome o = outcome::done) {
  return {"l", element, "a:1", asked, answered, o};
}
live::read seen(std::vector<std::string> elements, moment asked, moment answered) {
  return {"l", std::move(elements), "b:1", asked, answered};
}
std::string first(const std::vector<live::finding>& all) { return all.empty() ? "" : all.front().what; }

} // namespace

TEST_CASE("live: an acknowledged append must appear exactly once in the final read") {
  const std::vector<live::append> all{appended("1", 0ms, 1ms), appended("2", 1ms, 9ms, outcome::unknown)};
  CHECK(judge(all, {}, {seen({"1"}, 20ms, 21ms)}).empty());
  CHECK(judge(all, {}, {seen({"2", "1"}, 20ms, 21ms)}).empty());
  const auto lost = judge(all, {}, {seen({"2"}, 20ms, 21ms)});
  CHECK(first(lost) == "lost write");
  CHECK(lost.front().story.size() == 2);
  CHECK(first(judge(all, {}, {seen({"1", "2", "2"}, 20ms, 21ms)})) == "duplicate write");
  CHECK(first(judge({appended("1", 0ms, 1ms, outcome::refused)}, {}, {seen({"1"}, 20ms, 21ms)})) ==
        "failed write took effect");
}

TEST_CASE("live: a read must contain every element acknowledged or read before its call") {
  const std::vector<live::append> all{appended("1", 0ms, 10ms), appended("2", 0ms, 50ms)};
  const auto last = std::vector{seen({"1", "2"}, 90ms, 91ms)};
  CHECK(judge(all, {seen({}, 9ms, 30ms), seen({"1"}, 11ms, 60ms)}, last).empty());
  CHECK(first(judge(all, {seen({}, 11ms, 12ms)}, last)) == "stale read");
  CHECK(first(judge(all, {seen({"1", "2"}, 11ms, 12ms), seen({"1"}, 13ms, 14ms)}, last)) == "stale read");
}

TEST_CASE("live: the counter must lie between the acknowledged and the attempted increments") {
  CHECK(judge_count(10, 2, 10).empty());
  CHECK(judge_count(10, 2, 12).empty());
  CHECK(first(judge_count(10, 2, 9)) == "lost increment");
  CHECK(first(judge_count(10, 2, 13)) == "duplicate increment");
}
