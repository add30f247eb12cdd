// Tests the auction and its upgrade with doctest, in one process and on virtual time.

#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include <troupe/doctest.hpp>
#include <troupe/testkit.hpp>

#include "auction.hpp"
#include "auction_v2.hpp"

using namespace std::chrono_literals;
using namespace v1;

TEST_CASE("a bid survives the leader") {
  troupe::testkit::typed_cluster<auction> cluster({.replicas = 5, .seed = 7});
  CHECK(cluster.execute(offer{"vase", 10}) == true);
  CHECK(cluster.execute(bid{"vase", "ann", 30}) == verdict::accepted);
  cluster.crash_leader();
  CHECK(cluster.execute(bid{"vase", "bob", 20}) == verdict::too_low);
  CHECK(cluster.verify().empty());
}

TEST_CASE_FIXTURE(troupe::testkit::typed_fixture<auction>, "a late bid is refused") {
  REQUIRE(cluster.execute(offer{"vase", 1}));
  cluster.run_for(61s);
  CHECK(cluster.execute(bid{"vase", "ann", 30}) == verdict::closed);
}

TEST_CASE("the bids rise under random faults") {
  const auto failure = troupe::testkit::run_chaos<auction>({.runs = 10, .invariant = &auction::audit});
  CHECK_MESSAGE(!failure, failure->report);
}

TEST_CASE("an accepted bid is stored") {
  const auto check = [](const bid& cmd, verdict reply, const auction& before,
                        const auction& after) -> std::optional<std::string> {
    if (reply == verdict::accepted &&
        after.lots.at(cmd.item).bids.size() <= before.lots.at(cmd.item).bids.size())
      return "the bid is not stored";
    return std::nullopt;
  };
  const auto failure = troupe::testkit::run_chaos<auction>({.runs = 5, .check = check});
  CHECK_MESSAGE(!failure, failure->report);
}

TEST_CASE("the bids rise if all are for one item") {
  const auto make_command = [](troupe::random_source& rng) -> troupe::testkit::any_command<auction> {
    if (rng.bernoulli(0.1))
      return offer{"vase", 10};
    return bid{"vase", "ann", rng.below(1'000)};
  };
  const auto failure = troupe::testkit::run_chaos<auction>(
      {.make_command = make_command, .runs = 2, .invariant = &auction::audit});
  CHECK_MESSAGE(!failure, failure->report);
}

TEST_CASE("nodes are upgraded and downgraded under random faults") {
  const auto failure = troupe::testkit::run_chaos<v2::auction, v1::auction>({.runs = 10});
  CHECK_MESSAGE(!failure, failure->report);
}

TEST_CASE("the new command works once all nodes are upgraded") {
  troupe::testkit::typed_cluster<v1::auction> cluster;
  REQUIRE(cluster.execute(v1::offer{"vase", 10}));
  for (const auto id : cluster.ids()) {
    CHECK(cluster.execute<v2::auction>(v2::withdraw{"vase"}).error().outcome == troupe::outcome::no_effect);
    cluster.restart<v2::auction>(id);
    cluster.run_for(5s);
  }
  CHECK(cluster.execute<v2::auction>(v2::withdraw{"vase"}) == true);
  CHECK(cluster.verify().empty());
}
