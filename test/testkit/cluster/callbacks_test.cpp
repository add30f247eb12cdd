// The calls of a test cluster that take a callback instead of running the cluster.

#include "testkit/cluster/doctest_fixture.hpp"

namespace troupe::test::callbacks_test {

using namespace std::chrono_literals;

struct observed_calls : testkit::cluster_fixture<3> {
  using cluster_fixture::cluster_fixture;
  testkit::reply_callback record() {
    return [this](reply result) { replies.push_back(std::move(result)); };
  }
  auto count(outcome wanted) const { return std::ranges::count(replies, wanted, &reply::outcome); }

  std::vector<reply> replies;
  int inspections = 0;
  state_function inspect = [this](const state_machine&, log_index) { ++inspections; };
};

TEST_CASE("callbacks: each reply submits the next request, with nodes and with course replicas") {
  for (const auto wire : {testkit::wire_format::node, testkit::wire_format::course_json}) {
    testkit::cluster_fixture<3> cluster({.wire = wire});
    int calls = 0;
    const std::function<void()> append = [&] {
      cluster.submit({"APPEND", "k", "x"}, [&](const reply& result) {
        CHECK(result.outcome == outcome::ok);
        if (++calls < 200)
          append();
      });
    };
    append();
    CHECK(cluster.now() == instant{1s});
    cluster.run_for(30s);
    CHECK(calls == 200);
    CHECK(cluster.get("k") == std::string(200, 'x'));
  }
}

TEST_CASE_FIXTURE(observed_calls, "callbacks: with_state and read_stale return before they have a result") {
  REQUIRE(put("k", "v"));
  run_for(1s);
  const auto before = now();
  with_state({1}, inspect, record());
  read_stale({1}, {"GET", "k"}, record());
  read_stale({1}, {"SET", "k", "w"}, record());
  CHECK(now() == before);
  CHECK(replies.empty());
  run_for(1s);
  CHECK(inspections == 1);
  CHECK(count(outcome::ok) == 2);
  CHECK(count(outcome::no_effect) == 1);
  CHECK(std::ranges::contains(replies, "v", &reply::value));
}

TEST_CASE_FIXTURE(observed_calls, "callbacks: a crash answers each pending call once") {
  const auto at = elect();
  submit({"SET", "k", "v"}, record(), testkit::first_client, at);
  with_state(at, inspect, record());
  read_stale(at, {"GET", "k"}, record());
  for (const auto id : ids())
    crash(id);
  submit({"SET", "k", "v"}, record());
  CHECK(replies.empty());
  start_all();
  run_for(30s);
  CHECK(replies.size() == 4);
  CHECK(count(outcome::unknown) == 3);
  CHECK(count(outcome::no_effect) == 1);
  CHECK(inspections == 0);
}

TEST_CASE_FIXTURE(observed_calls, "callbacks: the function of with_state does not run after its timeout") {
  const auto at = elect();
  isolate({at});
  with_state(at, inspect, record());
  run_for(20s);
  heal();
  run_for(10s);
  CHECK(replies.size() == 1);
  CHECK(count(outcome::no_effect) == 1);
  CHECK(inspections == 0);
}

TEST_CASE_FIXTURE(observed_calls, "callbacks: an empty one is refused, and an exception reaches the test") {
  CHECK_THROWS_WITH(submit({"GET", "k"}, testkit::reply_callback()), "submit: the callback is empty");
  CHECK_THROWS_WITH(with_state({0}, inspect, nullptr), "with_state: the callback is empty");
  CHECK_THROWS_WITH(read_stale({0}, {"GET", "k"}, nullptr), "read_stale: the callback is empty");
  submit({"GET", "k"}, [](const reply&) { throw std::runtime_error("mine"); });
  CHECK_THROWS_WITH(run_for(10s), "mine");
}

} // namespace troupe::test::callbacks_test
