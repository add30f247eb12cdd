// Tests the append and counter checkers of `troupe-server-tools live`.

#include "server/tools/lists.hpp"

#include <doctest/doctest.h>

namespace troupe::test::live_test {

using tools::check_counter;
using tools::outcome;

namespace {

/// Operations on one string. Each has a process of its own.
struct string_history {
  tools::list_history::invocation begin_append(const std::string& element) {
    return recorded.invoke(++process, {{true, "\"l\"", {element}}});
  }
  tools::list_history::invocation begin_read(std::vector<std::string> result) {
    return recorded.invoke(++process, {{false, "\"l\"", std::move(result)}});
  }
  void end(const tools::list_history::invocation& call, outcome status = outcome::ok) {
    recorded.complete(call, status, "a:1");
  }
  void append(const std::string& element, outcome status = outcome::ok) {
    end(begin_append(element), status);
  }
  void read(std::vector<std::string> result) { end(begin_read(std::move(result))); }
  /// How often the anomaly with this text in its description occurs.
  std::size_t count(std::string_view text) const {
    for (const auto& found : recorded.check())
      if (found.description.find(text) != std::string::npos)
        return found.count;
    return 0;
  }

  tools::list_history recorded;
  int process = 0;
};

std::string first_anomaly(const std::vector<tools::anomaly>& anomalies) {
  return anomalies.empty() ? "" : anomalies.front().description;
}

} // namespace

TEST_CASE_FIXTURE(string_history, "live: an acknowledged append must appear exactly once in the final read") {
  const auto first = begin_append("1");
  append("2", outcome::unknown);
  end(first);
  append("3", outcome::failed);
  const auto check_final_read = [&](std::vector<std::string> elements, std::string_view anomaly) {
    read(std::move(elements));
    CHECK((anomaly.empty() ? recorded.check().empty() : count(anomaly) == 1));
  };
  SUBCASE("without the unknown one") { check_final_read({"1"}, ""); }
  SUBCASE("with the unknown one") { check_final_read({"2", "1"}, ""); }
  SUBCASE("twice") {
    check_final_read({"1", "2", "2"}, "duplicate element");
    CHECK(recorded.check().front().example.back().find(" s: a:1: appends 2 to") != std::string::npos);
  }
  SUBCASE("with the failed one") { check_final_read({"1", "3"}, "aborted read"); }
  SUBCASE("with other bytes") { check_final_read({"1", "]\xff"}, "garbage read"); }
  SUBCASE("lost") {
    check_final_read({"2"}, "lost write");
    const auto example = recorded.check().front().example;
    REQUIRE(example.size() == 2);
    CHECK(example.front().find(" s: a:1: appends 1 to") != std::string::npos);
  }
}

TEST_CASE_FIXTURE(string_history,
                  "live: a read must contain every element acknowledged or read before its call") {
  const auto fast = begin_append("1"), slow = begin_append("2"), early = begin_read({});
  end(fast);
  end(early);
  std::size_t stale = 0;
  SUBCASE("neither") { read({"1"}); }
  SUBCASE("acknowledged") {
    for (; stale < 2; ++stale)
      read({});
  }
  SUBCASE("read") {
    read({"1", "2"});
    read({"1"});
    stale = 1;
  }
  end(slow);
  read({"1", "2"});
  CHECK(count("stale read") == stale);
  CHECK(recorded.check().empty() == (stale == 0));
}

TEST_CASE("live: the counter must lie between the acknowledged and the attempted increments") {
  CHECK(check_counter(10, 2, 10).empty());
  CHECK(check_counter(10, 2, 12).empty());
  CHECK(first_anomaly(check_counter(10, 2, 9)) == "lost increment");
  CHECK(first_anomaly(check_counter(10, 2, 13)) == "duplicate increment");
}

} // namespace troupe::test::live_test
