// How typed commands and replies appear in violations, in failed checks and with std::format.

#include "test/support/typed_shop.hpp"
#include "testkit/cluster/api/typed_fixture.hpp"
#include "testkit/cluster/typed_chaos.hpp"

#include <ostream>

namespace typed_printing {

using namespace troupe;
using namespace troupe::testkit;
namespace v1 = shop_v1;

struct draw {
  std::string first_of_several_long_names, second_of_several_long_names;
  TROUPE_FIELDS("draw", first_of_several_long_names, second_of_several_long_names);
};
struct drawn {
  std::uint32_t number = 0;
  TROUPE_FIELDS("drawn", number);
};
/// Its replies depend on a member that no snapshot has.
struct forgetful {
  using commands = troupe::commands<draw>;
  local<std::uint32_t> draws;
  TROUPE_FIELDS("forgetful", draws);
  drawn apply(const draw&) { return {++*draws}; }
};

struct streamed {
  TROUPE_FIELDS("streamed");
  friend std::ostream& operator<<(std::ostream& out, const streamed&) { return out << "its own"; }
};

template <class T>
std::string in_failed_check(const T& value) {
  return doctest::toString(value).c_str();
}

TEST_CASE("typed printing: verify names the fields of a command and of its replies") {
  typed_cluster<forgetful> cluster;
  REQUIRE(cluster.execute(draw{"a", "b"}));
  REQUIRE(cluster.execute(draw{"a", "b"}));
  CHECK(
      cluster.verify() ==
      std::vector<std::string>{
          R"(complete snapshots: draw{first_of_several_long_names: "a", second_of_several_long_names: "b"} )"
          "returns {number: 2}, but {number: 1} on an instance that has loaded a snapshot"});
}

TEST_CASE("typed printing: the report of a chaos run has whole commands") {
  const std::string name(200, 'n');
  const auto failure = run_chaos<forgetful>({.make_command = [&](random_source&) {
    return draw{name, "b"};
  }});
  REQUIRE(failure);
  const auto listed = failure->report.substr(failure->report.find('\n'));
  CHECK_MESSAGE(listed.contains(show(draw{name, "b"})), listed);
  CHECK_MESSAGE(!failure->report.contains("\\x"), failure->report);
}

TEST_CASE("typed printing: a failed check shows typed values by name") {
  typed_cluster<v1::shop> cluster;
  const auto result = cluster.execute(v1::buy{"tea"});
  CHECK(in_failed_check(result) == "error(sold_out)");
  CHECK(in_failed_check(*result) == "error(sold_out)");
  CHECK(in_failed_check(result->error()) == "sold_out");
  CHECK(in_failed_check(std::optional(result)) == "error(sold_out)");
  CHECK(in_failed_check(cluster.request(0)).contains(R"((buy{item: "tea"}): error(sold_out) from )"));
  CHECK(in_failed_check(std::vector<v1::shelf>{{1}}) == "[{count: 1}]");
  CHECK(in_failed_check(failure{outcome::unknown, "late"}) == R"({message: "late", outcome: unknown})");
  CHECK(in_failed_check(outcome::no_effect) == "no_effect");
  CHECK(in_failed_check(node_phase::ready) == "ready");
  CHECK(in_failed_check(reply{outcome::ok, "v"}) == R"(ok: "v")");
  CHECK(in_failed_check(streamed{}) == "its own");
  CHECK(in_failed_check(std::expected<int*, int>{}) == "{?}");
}

TEST_CASE("format: what a node returns works with std::format") {
  CHECK(std::format("{} {} {} {:>7}", outcome::no_effect, node_phase::ready, node_role::learner,
                    freshness::stale) == "no_effect ready learner   stale");
  CHECK(std::format("{} {}", log_level::error, log_level::info) == "error info");
  const failure late{outcome::unknown, "it is\nlate"};
  CHECK(std::format("{}", late) == R"(unknown: it is\nlate)");
  CHECK(std::format("{}", reply{late.outcome, late.message}) == R"(unknown: it is\nlate)");
  CHECK(std::format("{}", result_of<v1::shop, v1::look>(std::unexpected(late))) == R"(unknown: it is\nlate)");
  CHECK(std::format("{}", result_of<v1::shop, v1::look>(v1::shelf{3})) == "{count: 3}");
  CHECK(std::format("{}", result_of<v1::shop, v1::stock>()) == "ok");
  const auto empty_shelf = make_typed_machine<v1::shop>()->read(encode_command<v1::shop>(v1::look{}), {});
  CHECK(std::format("{}", reply{outcome::ok, empty_shelf}) == "ok: {count: 0}");

  const node_status status{
      node_phase::ready, "a", {{"a", {"h:1", node_role::voter, true, 6, 2}}}, "", 3, 7, 6, 4, 1};
  CHECK(std::format("{}", status) ==
        R"({phase: ready, leader: "a", problem: "", term: 3, commit_index: 7, applied_index: 6, )"
        R"(snapshot_index: 4, version: 1, members: {"a": {address: "h:1", role: voter, is_reachable: true, )"
        R"(applied_index: 6, version: 2}}})");
  CHECK(
      std::format("{}", state_comparison{9, {{"a", 255}}, {"a"}, {"b", "c"}}) ==
      R"({index: 9, hashes: {"a": 00000000000000ff}, differing: ["a"], unanswered: ["b", "c"], problem: ""})");
}

} // namespace typed_printing
