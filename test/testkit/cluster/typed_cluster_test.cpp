#include "test/support/temp_directory.hpp"
#include "test/support/typed_shop.hpp"
#include "testkit/cluster/api/typed_fixture.hpp"
#include "testkit/cluster/typed_chaos.hpp"

#include <set>

namespace typed_clusters {

using namespace std::chrono_literals;
using namespace troupe;
using namespace troupe::testkit;
namespace v1 = shop_v1;
namespace v2 = shop_v2;

TEST_CASE_FIXTURE(typed_fixture<v1::shop>,
                  "typed cluster: commands have typed results, through the loss of the leader") {
  CHECK(cluster.execute(v1::stock{"tea", 1}));
  cluster.crash_leader();
  CHECK(cluster.execute(v1::buy{"tea"}).value().value().count == 0);
  CHECK(cluster.execute(v1::buy{"tea"}).value().error() == v1::refusal::sold_out);
  CHECK(cluster.state(cluster.elect()).sold == 1);

  CHECK(cluster.read_stale(cluster.elect(), v1::look{"tea"}).value().count == 0);
  const auto pending = cluster.submit(v1::look{"tea"});
  CHECK(!cluster.result(pending));
  cluster.run_for(1s);
  CHECK(doctest::toString(cluster.result(pending).value()) == "{count: 0}");

  cluster.crash_leader();
  CHECK(cluster.execute(v1::buy{"tea"}, 20s).error().outcome != outcome::ok);
  CHECK(cluster.execute(v1::look{"tea"}, 1s).error().outcome == outcome::no_effect);
}

TEST_CASE_FIXTURE(typed_fixture<v1::shop>,
                  "typed cluster: callbacks get typed results, and may use the cluster") {
  const auto at = cluster.elect();
  std::vector<std::string> seen;
  const auto look = [&](const reply&) {
    cluster.read_stale(at, v1::look{"tea"}, [&](const auto& item) { seen.push_back(show(item)); });
  };
  cluster.submit(v1::stock{"tea", 2}, [&, token = std::make_unique<int>()](const auto& stocked) {
    CHECK(stocked);
    cluster.with_state(
        at, [&](const v1::shop& shop) { seen.push_back(show(shop.sold)); }, look);
  });
  CHECK(seen.empty());
  cluster.run_for(2s);
  CHECK(seen == std::vector<std::string>{"0", "{count: 2}"});
}

TEST_CASE(
    "typed cluster: a rolling upgrade can go back until its last node, and then takes the new commands") {
  for (const std::size_t replicas : {1U, 3U, 5U}) {
    CAPTURE(replicas);
    typed_cluster<v1::shop> cluster({.replicas = replicas, .router = {.snapshot_after_bytes = 256}});
    const auto ids = cluster.ids();
    REQUIRE(cluster.execute(v1::stock{"tea", 100}));
    for (std::size_t i = 1; i < replicas; ++i) {
      cluster.restart<v2::shop>(ids[i]);
      CHECK(cluster.execute(v1::buy{"tea"}));
      CHECK(cluster.execute<v2::shop>(v2::close{}).error() ==
            failure{outcome::no_effect,
                    R"(the command "close" needs version 2, which the cluster has not reached)"});
    }
    cluster.restart<v1::shop>(ids.back());
    CHECK(cluster.execute(v1::look{"tea"}).value().count == 101 - replicas);
    for (const auto id : ids)
      cluster.restart<v2::shop>(id);
    cluster.run_for(10s);
    CHECK(cluster.execute<v2::shop>(v2::buy{"tea", 1}).value().value().visits == 1);
    CHECK(cluster.execute<v2::shop>(v2::takings{}) == std::pair<std::uint64_t, std::uint64_t>(replicas, 101));
    CHECK(cluster.verify().empty());
  }
}

TEST_CASE(
    "typed cluster: a backup and a directory open with a later program, which can change and restore them") {
  const test::temp_directory directory;
  const auto file = directory.path() + "/backup";
  typed_cluster<v1::shop> cluster;
  REQUIRE(cluster.execute(v1::stock{"tea", 2}));
  REQUIRE(cluster.execute(v1::buy{"tea"}));
  const auto leader = cluster.elect();
  REQUIRE(cluster.backup(leader, file).outcome == outcome::ok);
  CHECK(cluster.load_backup(file)->sold == 1);
  cluster.shut_down(leader);
  CHECK(cluster.load_directory(leader)->shelves.at("tea").count == 1);

  cluster.restart<v2::shop>(leader);
  auto loaded = cluster.load_backup<v2::shop>(file);
  CHECK(loaded->sold == 1);
  loaded->income = 7;
  typed_cluster<v2::shop> restored({.restored = std::make_shared<loaded_state>(std::move(loaded))});
  REQUIRE(restored.execute(v2::buy{"tea"}));
  CHECK(restored.execute(v2::takings{}) == std::pair<std::uint64_t, std::uint64_t>(2, 8));
}

TEST_CASE("typed cluster: another state machine and course replicas are refused") {
  CHECK_THROWS_WITH(typed_cluster<v1::shop>({.make_state = make_typed_machine<v2::shop>}),
                    "the state machine is not a shop_v1::shop");
  CHECK_THROWS_AS(typed_cluster<v1::shop>({.wire = wire_format::course_json}), usage_error);
}

TEST_CASE("typed chaos: a program with declared changes is upgraded and downgraded") {
  const auto failure = run_chaos<v2::shop, v1::shop>({.runs = 16});
  CHECK_MESSAGE(!failure, failure->report);
}

struct deposit {
  std::string account;
  std::int64_t amount;
  TROUPE_FIELDS("deposit", account, amount);
};
/// Forgets that a balance can overflow.
struct careless_bank {
  using commands = troupe::commands<deposit>;
  std::map<std::string, std::int64_t> balances;
  TROUPE_FIELDS("careless_bank", balances);

  void apply(const deposit& cmd) {
    if (cmd.amount > 0)
      std::ignore = __builtin_add_overflow(balances[cmd.account], cmd.amount, &balances[cmd.account]);
  }
  std::optional<std::string> audit() const {
    for (const auto& [account, balance] : balances)
      if (balance < 0)
        return "a balance is negative";
    return std::nullopt;
  }
};

TEST_CASE("typed chaos: generated commands find an overflow, and the report shows them by name") {
  const auto failure = run_chaos<careless_bank>({.invariant = &careless_bank::audit});
  REQUIRE(failure);
  CAPTURE(failure->report);
  CHECK(failure->violation.contains("a balance is negative"));
  CHECK(failure->report.contains("deposit{account: \""));
  CHECK(std::ranges::count(failure->report, '\n') <= 5);
  CHECK(run_chaos<careless_bank>(
            {.seed = failure->seed, .keep = failure->keep, .invariant = &careless_bank::audit})
            .value()
            .violation == failure->violation);

  CHECK(!run_chaos<careless_bank>({.make_command =
                                       [](random_source&) {
                                         return deposit{"ann", 1};
                                       },
                                   .runs = 2,
                                   .invariant = &careless_bank::audit}));
}

template <class Amount>
struct payments {
  struct pay {
    Amount amount;
    TROUPE_FIELDS("pay", amount);
  };
  using commands = troupe::commands<pay>;
  TROUPE_FIELDS("payments");
  void apply(const pay&) {}
};

TEST_CASE("typed chaos: a change that is not declared is found") {
  const auto failure = run_chaos<payments<std::int64_t>, payments<std::int32_t>>({.runs = 8});
  REQUIRE(failure);
  CHECK_MESSAGE(failure->report.contains("pay{amount: "), failure->report);
}

struct get {
  TROUPE_FIELDS("get");
};
struct start {
  TROUPE_FIELDS("start");
};
template <class Number, int Initial>
struct limits {
  using commands = troupe::commands<get, start>;
  Number limit = Initial;
  TROUPE_FIELDS("limits", limit);
  void apply(const start&) {}
  int read(const get&) const { return static_cast<int>(limit); }
};
using first_limits = limits<int, 10>;

TEST_CASE_FIXTURE(typed_fixture<first_limits>, "typed cluster: the fixture hides no command's name") {
  REQUIRE(cluster.execute(start{}));
  CHECK(cluster.execute(get{}) == 10);
}

TEST_CASE("typed cluster: a young cluster has stored its initial values") {
  using later_limits = limits<int, 20>;
  for (const std::size_t replicas : {1U, 3U, 5U}) {
    typed_cluster<first_limits> cluster({.replicas = replicas});
    REQUIRE(cluster.execute(start{}));
    cluster.run_for(1s);
    for (const auto id : cluster.ids())
      cluster.restart<later_limits>(id);
    CHECK(cluster.execute<later_limits>(get{}) == 10);
  }
}

TEST_CASE("typed cluster: the metrics count a command that is too new as one without effect") {
  typed_cluster<v1::shop> cluster;
  const auto upgraded = cluster.ids().front();
  cluster.restart<v2::shop>(upgraded);
  cluster.run_for(5s);
  cluster.submit<v2::shop>(v2::close{}, first_client, upgraded);
  cluster.run_for(1s);
  CHECK(cluster.metrics(upgraded).writes.ok == 0);
  CHECK(cluster.metrics(upgraded).writes.no_effect == 1);
}

TEST_CASE("typed cluster: a state is saved once after the first write of each version") {
  typed_cluster<v1::shop> cluster;
  const auto saved_after = [&](const auto& result) {
    REQUIRE(result);
    cluster.run_for(1s);
    return cluster.status(cluster.ids().front()).snapshot_index;
  };
  const auto first = saved_after(cluster.execute(v1::stock{"tea", 9}));
  CHECK(first > 0);
  CHECK(saved_after(cluster.execute(v1::buy{"tea"})) == first);
  for (const auto id : cluster.ids())
    cluster.restart<v2::shop>(id);
  cluster.run_for(5s);
  REQUIRE(cluster.status(cluster.elect()).version == 2);
  CHECK(saved_after(cluster.execute<v2::shop>(v2::look{"tea"})) == first);
  const auto second = saved_after(cluster.execute<v2::shop>(v2::buy{"tea"}));
  CHECK(second > first);
  CHECK(saved_after(cluster.execute<v2::shop>(v2::buy{"tea"})) == second);
}

TEST_CASE("typed chaos: a changed state is reported by its fields") {
  const auto retyped = run_chaos<limits<long, 10>, first_limits>({.runs = 1});
  REQUIRE(retyped);
  CHECK_MESSAGE(retyped->report.contains(R"("limits.limit" is stored as int32, but is now int64. Declare)"),
                retyped->report);
  const auto initialized = run_chaos<limits<int, 20>, first_limits>({.runs = 1});
  REQUIRE(initialized);
  CHECK_MESSAGE(initialized->report.contains("saves {limit: 10}, but the later one {limit: 20}"),
                initialized->report);
}

struct everything {
  std::set<std::string> keys;
  std::variant<std::int16_t, std::optional<double>, v2::refusal> choice;
  std::vector<everything> more;
  TROUPE_FIELDS("everything", keys, choice, more);
};
struct sink {
  using commands = troupe::commands<everything>;
  TROUPE_FIELDS("sink");
  void apply(const everything&) {}
};

TEST_CASE("typed chaos: generated values repeat, and reach the extremes") {
  random_source rng(1, 1);
  std::string all;
  std::set<std::string> distinct;
  for (int i = 0; i < 3'000; ++i) {
    all += to_string(random_command<sink>(rng).encoded);
    distinct.insert(to_string(random_command<v1::shop>(rng).encoded));
  }
  for (const auto* value :
       {"-32768", "32767", "nan", "-inf", "none", "too_dear", "sold_out", "\"\"", "more: [{"})
    CHECK_MESSAGE(all.contains(value), value);
  CHECK(distinct.size() < 100);
}

} // namespace typed_clusters
