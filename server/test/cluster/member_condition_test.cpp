// What follows from the condition of a member, against the table in the documentation.

#include "server/cluster/member_condition.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <fstream>
#include <sstream>

namespace troupe::test::member_condition_test {

namespace {

using cluster::member_condition;
using enum member_condition::kind;

constexpr std::uint64_t data = 1'000, enough = data, too_little = data - 1;

/// The answers of a condition, in the words of the documentation's table.
std::string table_row(member_condition condition) {
  const auto choose = [](auto rule, std::initializer_list<const char*> words) {
    return words.begin()[static_cast<std::size_t>(rule)];
  };
  const auto* const limit = condition.lowers_maxmemory(too_little, data) ? "yes"
                            : condition.lowers_maxmemory(enough, data)   ? "if the data fits"
                                                                         : "no";
  const auto* const exhaustion = condition.stops_growth(enough, data, true)    ? "yes"
                                 : condition.stops_growth(enough, data, false) ? "without a spare majority"
                                                                               : "no";
  return fmt::format("| `{}` | {} | {} | {} | {} | {} | {} | {} | {} |", condition.name(),
                     choose(condition.clients(), {"are served", "wait", "get `-LOADING`", "get `-OOM`"}),
                     choose(condition.listeners(), {"stay", "leave after a silence", "are disconnected"}),
                     condition.is_ready() ? "yes" : "no", condition.is_up() ? "yes" : "no",
                     choose(condition.leadership(), {"may lead", "is passed over", "hands over"}),
                     choose(condition.pace(), {"yes", "if most members lag", "no"}), limit, exhaustion);
}

} // namespace

TEST_CASE("conditions: the documentation's table has the answers of every condition") {
  std::stringstream page;
  page << std::ifstream(TROUPE_CONDITIONS_PAGE).rdbuf();
  for (int kind = online; kind <= unreachable; ++kind) {
    const auto row = table_row(static_cast<member_condition::kind>(kind));
    CHECK_MESSAGE(page.str().find(row + '\n') != std::string::npos, row);
  }
}

TEST_CASE("conditions: of several that apply, the most severe counts") {
  cluster::status_report report;
  cluster::member_observation observed;
  const auto name = [&] { return member_condition(report, observed).name(); };
  CHECK(name() == "online");
  report.is_draining.value = report.is_memory_exhausted.value = true;
  CHECK(name() == "online");
  const std::pair<bool&, const char*> steps[] = {
      {observed.is_lagging, "lagging"},         {report.is_catching_up.value, "catching-up"},
      {observed.is_stalled, "stalled"},         {report.is_loading, "loading"},
      {report.is_reloading.value, "reloading"}, {report.is_halted.value, "halted"}};
  for (const auto& step : steps) {
    step.first = true;
    CHECK(name() == step.second);
  }
  observed.is_reachable = false;
  CHECK(name() == "unreachable");
}

TEST_CASE("conditions: a member that the data has outgrown stops no growth, and one of unknown capacity "
          "limits it") {
  for (const member_condition condition : {catching_up, stalled, loading, reloading}) {
    CHECK(condition.stops_growth(too_little, data, false)); // it is merely full
    CHECK_FALSE(condition.stops_growth(data / 2, data, false));
    CHECK(condition.limits_data(0, data));
  }
}

TEST_CASE("conditions: a client that is not served learns why") {
  CHECK(member_condition(halted).error().starts_with("OOM"));
  CHECK(member_condition(loading).error().starts_with("LOADING"));
  CHECK(member_condition(lagging).error().empty());
}

} // namespace troupe::test::member_condition_test
