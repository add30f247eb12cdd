#include "testkit/course/scenario.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::scenario_test {

using namespace std::chrono_literals;

static const std::string required_fields = R"("lifetime": 30, "replicas": 5, "requests": 100)";

static course::scenario parse(const std::string& extra) {
  return course::parse_scenario("{" + required_fields + (extra.empty() ? "" : ", " + extra) + "}", "test",
                                "file.json");
}

/// Returns the parse error for `text`, or "none".
static std::string parse_error_of(const std::string& text) {
  try {
    course::parse_scenario(text, "test", "file.json");
  } catch (const course::scenario_error& error) {
    return error.what();
  }
  return "none";
}
static std::string error_with_fields(const std::string& extra) {
  return parse_error_of("{" + required_fields + ", " + extra + "}");
}

TEST_CASE("omitted scenario fields get the course's defaults") {
  const auto config = parse("");
  CHECK(config.lifetime == 30s);
  CHECK(config.start_wait == 5s);
  CHECK(config.end_wait == 2s);
  CHECK(config.mix == 0.8);
  CHECK(config.drops == 0);
  CHECK(config.max_packets == 20000);
  CHECK_FALSE(config.seed);
  CHECK_FALSE(config.benchmarks);
  CHECK(config.maximum_get_fail_fraction == 0.5);
  CHECK(config.maximum_put_fail_fraction == 0.5);
  CHECK(config.maximum_get_generation_fail_fraction == 0.1);
  CHECK(config.maximum_appends_batched_fraction == 0.5);
  CHECK(config.warnings.empty());
}

TEST_CASE("seqpacket scenarios start sooner and include the waits in their lifetime") {
  const auto parse_seqpacket = [](const std::string& extra) {
    return course::parse_scenario("{" + required_fields + extra + "}", "test", "file.json",
                                  json::transport_kind::seqpacket);
  };
  const auto config = parse_seqpacket("");
  CHECK(config.start_wait == 2s);
  CHECK(config.lifetime == 26s);
  CHECK(config.end_wait == 2s);
  CHECK(parse_seqpacket(R"(, "start_wait": 1, "end_wait": 5)").lifetime == 24s);
  CHECK_THROWS_WITH(parse_seqpacket(R"(, "end_wait": 28)"),
                    "file.json: lifetime must exceed start_wait plus end_wait with the seqpacket transport");
}

TEST_CASE("all scenario fields are parsed") {
  const auto config =
      parse(R"("seed": 18446744073709551615, "mix": 0.25, "start_wait": 0.5, "end_wait": 0, "drops": 0.125,
    "max_packets": 77, "events": [{"type": "part_end", "time": 9.5}, {"type": "part_hard", "time": 1},
    {"type": "part_easy", "time": 2}, {"type": "kill_leader", "time": 3}, {"type": "kill_non_leader", "time": 4}],
    "tests": {"maximum_get_fail_fraction": 0.1, "maximum_put_fail_fraction": 0.2,
    "maximum_get_generation_fail_fraction": 0.3, "maximum_appends_batched_fraction": 0.4,
    "benchmarks": {"total_msgs": [1,2,3], "failures": [4,5,6], "duplicates": [7,8,9], "median_latency": [0.1,0.2,0.3]}})");
  CHECK(config.seed == 18446744073709551615u);
  CHECK(config.mix == 0.25);
  CHECK(config.start_wait == 500ms);
  CHECK(config.end_wait == 0s);
  CHECK(config.drops == 0.125);
  CHECK(config.max_packets == 77);
  CHECK(config.events == std::vector<course::event>{{course::event_type::part_hard, 1s},
                                                    {course::event_type::part_easy, 2s},
                                                    {course::event_type::kill_leader, 3s},
                                                    {course::event_type::kill_non_leader, 4s},
                                                    {course::event_type::part_end, 9500ms}});
  CHECK(config.maximum_get_fail_fraction == 0.1);
  CHECK(config.maximum_put_fail_fraction == 0.2);
  CHECK(config.maximum_get_generation_fail_fraction == 0.3);
  CHECK(config.maximum_appends_batched_fraction == 0.4);
  REQUIRE(config.benchmarks);
  CHECK(config.benchmarks->total_msgs == course::tier_limits{1, 2, 3});
  CHECK(config.benchmarks->failures == course::tier_limits{4, 5, 6});
  CHECK(config.benchmarks->duplicates == course::tier_limits{7, 8, 9});
  CHECK(config.benchmarks->median_latency == course::tier_limits{0.1, 0.2, 0.3});
  CHECK(config.warnings.empty());
}

TEST_CASE("the get generation fraction is accepted outside tests with a warning") {
  const auto config = parse(R"("maximum_get_generation_fail_fraction": 0.2, "tests": {})");
  CHECK(config.maximum_get_generation_fail_fraction == 0.2);
  REQUIRE(config.warnings.size() == 1);
  CHECK(config.warnings[0].find("outside tests") != std::string::npos);
  CHECK(error_with_fields(R"("maximum_get_generation_fail_fraction": 0.2,
                     "tests": {"maximum_get_generation_fail_fraction": 0.2})") ==
        "file.json: maximum_get_generation_fail_fraction is set both outside and inside tests");
}

TEST_CASE("a scenario syntax error reports line and column") {
  CHECK(parse_error_of("{\n  \"lifetime\": 30,\n  \"replicas\" 5}").find("file.json:3:14: ") == 0);
  CHECK(parse_error_of("").find("file.json:1:1: ") == 0);
  CHECK(parse_error_of(std::string(1 << 20, '[')).find("file.json:1:") == 0);
  CHECK(parse_error_of("[]") == "file.json: the scenario must be an object");
}

TEST_CASE("scenario errors name the missing, unknown, duplicate or invalid field") {
  CHECK(parse_error_of(R"({"lifetime": 1, "replicas": 5})") == "file.json: requests is missing");
  CHECK(error_with_fields(R"("colour": "red")") == "file.json: colour is not a field of a scenario");
  CHECK(error_with_fields(R"("mix": 0.1, "mix": 0.1)") == "file.json: mix is duplicated");
  CHECK(error_with_fields(R"("mix": "0.1")") == "file.json: mix must be a number from 0 to 1");
  CHECK(error_with_fields(R"("drops": 1.5)") == "file.json: drops must be a number from 0 to 1");
  CHECK(error_with_fields(R"("start_wait": -1)") == "file.json: start_wait must be a number from 0 to 86400");
  CHECK(error_with_fields(R"("seed": -1)") ==
        "file.json: seed must be an integer from 0 to 18446744073709551615");
  CHECK(error_with_fields(R"("max_packets": 0)") ==
        "file.json: max_packets must be an integer from 1 to 1000000000");
  CHECK(error_with_fields(R"("events": {})") == "file.json: events must be an array of objects");
  CHECK(error_with_fields(R"("events": [3])") == "file.json: events[0] must be an object");
  CHECK(error_with_fields(R"("events": [{"type": "explode", "time": 3}])") ==
        "file.json: events[0].type must be one of kill_leader, kill_non_leader, part_easy, part_hard, "
        "part_end, crash_leader, crash_non_leader, pause_leader, pause_non_leader, resume, part_leader, "
        "restart, loss, duplicate, delay, reorder");
  CHECK(error_with_fields(R"("events": [{"type": "part_end", "time": 3}, {"type": "part_end"}])") ==
        "file.json: events[1].time is missing");
  CHECK(error_with_fields(R"("events": [{"type": "part_end", "time": 33}])") ==
        "file.json: events[0].time is after the end of the run");
  CHECK(error_with_fields(R"("events": [{"type": "part_end", "time": 3, "who": 1}])") ==
        "file.json: events[0].who is not a field of a scenario");
  CHECK(error_with_fields(R"("tests": [])") == "file.json: tests must be an object");
  CHECK(error_with_fields(R"("tests": {"maximum_get_fail_fraction": 2})") ==
        "file.json: tests.maximum_get_fail_fraction must be a number from 0 to 1");
  CHECK(error_with_fields(R"("tests": {"benchmarks": {"total_msgs": [1, 2, 3]}})") ==
        "file.json: tests.benchmarks.failures is missing");
  CHECK(error_with_fields(R"("tests": {"benchmarks": {"total_msgs": [1, 2]}})") ==
        "file.json: tests.benchmarks.total_msgs must be an array of three limits");
  CHECK(error_with_fields(R"("tests": {"benchmarks": {"total_msgs": [1, 2, null]}})") ==
        "file.json: tests.benchmarks.total_msgs[2] must be a number from 0 to 1000000000000");
  CHECK(error_with_fields(R"("tests": {"benchmarks": {"total_msgs": [1, 3, 2]}})") ==
        "file.json: tests.benchmarks.total_msgs must not decrease");
  for (const char* replicas : {"2", "22", "5.5", "-5", "\"5\""})
    CHECK(parse_error_of(fmt::format(R"({{"lifetime": 1, "requests": 1, "replicas": {}}})", replicas)) ==
          "file.json: replicas must be an integer from 3 to 21");
  CHECK(parse_error_of(R"({"lifetime": 0, "replicas": 5, "requests": 1})").find("file.json: lifetime") == 0);
}

TEST_CASE("field names in scenario errors are truncated to one short line") {
  const auto text = error_with_fields("\"a\\nb" + std::string(1000, 'c') + "\": 1");
  CHECK(text.find("file.json: a\\nbccc") == 0);
  CHECK(text.size() < 120);
}

TEST_CASE("the error for an unknown scenario lists the built-in ones") {
  try {
    course::load_scenario("no-such-scenario");
    FAIL("expected scenario_error");
  } catch (const course::scenario_error& error) {
    const std::string what = error.what();
    CHECK(what.find("no-such-scenario: no such file") == 0);
    CHECK(what.find("advanced-4") != what.npos);
  }
  CHECK_THROWS_AS(course::load_scenario("/"), course::scenario_error);
}

TEST_CASE("the seventeen scenarios are built in and complete") {
  const auto names = course::builtin_scenario_names();
  CHECK(names.size() == 17);
  CHECK(names.front() == "simple-1");
  CHECK(names.back() == "advanced-4");
  for (const auto& name : names) {
    const auto config = course::load_scenario(name);
    CAPTURE(name);
    CHECK(config.name == name);
    CHECK(config.replicas == 5);
    CHECK(config.lifetime == 30s);
    CHECK(config.benchmarks);
    CHECK(config.warnings.empty() == (config.maximum_get_generation_fail_fraction == 0.1));
  }
  const auto config = course::load_scenario("advanced-2");
  CHECK(config.requests == 300);
  CHECK(config.drops == 0.15);
  CHECK(config.end_wait == 5s);
  CHECK(config.events == std::vector<course::event>{{course::event_type::kill_leader, 8s},
                                                    {course::event_type::kill_leader, 16s}});
  CHECK(config.benchmarks->median_latency == course::tier_limits{0.00015, 0.005, 0.05});
}

TEST_CASE("errors in a workload or a network fault name their field") {
  const auto error_of = [](const std::string& fields) {
    try {
      course::parse_scenario(R"({"lifetime": 10, "replicas": 5, )" + fields + "}", "", "f");
    } catch (const course::scenario_error& error) {
      return std::string(error.what());
    }
    return std::string();
  };
  const auto request = [&](const std::string& fields) {
    return error_of(R"("workload": [{)" + fields + "}]");
  };
  CHECK(request(R"("time": 1, "client": 7, "type": "put", "key": "k", "value": "v")").empty());
  CHECK(
      request(R"("time": 1, "client": 8, "type": "get", "key": "k")").starts_with("f: workload[0].client "));
  CHECK(request(R"("time": 11, "client": 0, "type": "get", "key": "k")").starts_with("f: workload[0].time "));
  CHECK(request(R"("time": 1, "client": 0, "type": "get", "key": "")").starts_with("f: workload[0].key "));
  CHECK(request(R"("time": 1, "client": 0, "type": "put", "key": "k")") == "f: workload[0].value is missing");
  CHECK(error_of(R"("workload": [], "requests": 3)") == "f: requests cannot be combined with workload");
  CHECK(error_of(R"("workload": [], "events": [{"type": "loss", "time": 1, "amount": 2}])")
            .starts_with("f: events[0].amount must be a number from 0 to 1"));
  CHECK(error_of(R"("workload": [], "events": [{"type": "restart", "time": 1}])")
            .starts_with("f: events[0].type restart requires"));
}

} // namespace troupe::test::scenario_test
