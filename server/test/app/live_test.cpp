// Tests the append and counter checkers of `troupe-server-tools live`.

#include "server/tools/lists.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using live::check_appends;
using live::check_counter;
using live::outcome;
using live::timestamp;
using namespace std::chrono_literals;

namespace {

live::append make_append(const std::string& element, timestamp call_time, timestamp return_time,
                         outcome status = outcome::ok) {
  return {"l", element, "a:1", call_time, return_time, status};
}
live::read make_read(std::vector<std::string> elements, timestamp call_time, timestamp return_time) {
  return {"l", std::move(elements), "b:1", call_time, return_time};
}
std::string first_anomaly(const std::vector<live::anomaly>& anomalies) {
  return anomalies.empty() ? "" : anomalies.front().description;
}

} // namespace

TEST_CASE("live: an acknowledged append must appear exactly once in the final read") {
  const std::vector<live::append> appends{make_append("1", 0ms, 1ms),
                                          make_append("2", 1ms, 9ms, outcome::unknown)};
  CHECK(check_appends(appends, {}, {make_read({"1"}, 20ms, 21ms)}).empty());
  CHECK(check_appends(appends, {}, {make_read({"2", "1"}, 20ms, 21ms)}).empty());
  const auto lost = check_appends(appends, {}, {make_read({"2"}, 20ms, 21ms)});
  CHECK(first_anomaly(lost) == "lost write");
  CHECK(lost.front().example.size() == 2);
  CHECK(first_anomaly(check_appends(appends, {}, {make_read({"1", "2", "2"}, 20ms, 21ms)})) ==
        "duplicate write");
  CHECK(first_anomaly(check_appends({make_append("1", 0ms, 1ms, outcome::failed)}, {},
                                    {make_read({"1"}, 20ms, 21ms)})) == "failed write took effect");
}

TEST_CASE("live: a read must contain every element acknowledged or read before its call") {
  const std::vector<live::append> appends{make_append("1", 0ms, 10ms), make_append("2", 0ms, 50ms)};
  const auto final_reads = std::vector{make_read({"1", "2"}, 90ms, 91ms)};
  CHECK(
      check_appends(appends, {make_read({}, 9ms, 30ms), make_read({"1"}, 11ms, 60ms)}, final_reads).empty());
  CHECK(first_anomaly(check_appends(appends, {make_read({}, 11ms, 12ms)}, final_reads)) == "stale read");
  CHECK(
      first_anomaly(check_appends(appends, {make_read({"1", "2"}, 11ms, 12ms), make_read({"1"}, 13ms, 14ms)},
                                  final_reads)) == "stale read");
}

TEST_CASE("live: the counter must lie between the acknowledged and the attempted increments") {
  CHECK(check_counter(10, 2, 10).empty());
  CHECK(check_counter(10, 2, 12).empty());
  CHECK(first_anomaly(check_counter(10, 2, 9)) == "lost increment");
  CHECK(first_anomaly(check_counter(10, 2, 13)) == "duplicate increment");
}
