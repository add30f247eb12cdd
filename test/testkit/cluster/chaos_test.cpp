#include "testkit/cluster/chaos/shrink.hpp"

#include "test/support/chaos.hpp"
#include "testkit/cluster/chaos/replica_chaos.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>

namespace troupe::test::chaos_test {

using namespace std::chrono_literals;

namespace {

std::string first_of(const std::vector<std::string>& list) { return list.empty() ? "" : list.front(); }

} // namespace

TEST_CASE("chaos: invariants hold and the cluster recovers under random faults") {
  std::uint64_t terms = 0;
  std::size_t completed = 0;
  std::size_t abandoned = 0;
  for (std::uint64_t seed = 1; seed <= test::chaos_seeds(); ++seed) {
    INFO("troupe-sim chaos --runs 1 --seed ", seed);
    const auto run = testkit::chaos::run_schedule(testkit::chaos::generate_replica_schedule(seed));
    CHECK(first_of(run.violations) == "");
    terms += run.terms;
    completed += run.completed;
    abandoned += run.abandoned;
  }
  // The faults had an effect, and the cluster still made progress.
  CHECK(terms > 2 * test::chaos_seeds());
  CHECK(completed > 100 * test::chaos_seeds());
  CHECK(abandoned > test::chaos_seeds());
}

TEST_CASE("chaos: invariants hold under membership changes") {
  testkit::chaos::schedule_options options;
  options.faults = {"membership", "crash", "partition"};
  std::uint64_t changes = 0;
  for (std::uint64_t seed = 1; seed <= test::chaos_seeds(); ++seed) {
    INFO("troupe-sim chaos --faults membership,crash,partition --runs 1 --seed ", seed);
    const auto run = testkit::chaos::run_schedule(testkit::chaos::generate_replica_schedule(seed, options));
    CHECK(first_of(run.violations) == "");
    changes += run.member_changes;
  }
  CHECK(changes > test::chaos_seeds());
}

TEST_CASE("chaos: invariants hold with disks that lose unsynced writes") {
  std::size_t diverged = 0;
  for (std::uint64_t seed = 1; seed <= test::chaos_seeds(); ++seed) {
    INFO("troupe-sim chaos --durable --runs 1 --seed ", seed);
    const auto run = testkit::chaos::run_schedule(testkit::chaos::generate_replica_schedule(seed, {}, true));
    CHECK(first_of(run.violations) == "");
    diverged += run.hash == testkit::chaos::run_schedule(testkit::chaos::generate_replica_schedule(seed)).hash
                    ? 0
                    : 1;
  }
  // Virtual disks add no latency, but crashes during writes must change the history of many runs.
  CHECK(diverged > test::chaos_seeds() / 4);
}

TEST_CASE("chaos: a seed produces the same history on every platform") {
  const auto generate = [](std::uint64_t seed) { return testkit::chaos::generate_replica_schedule(seed); };
  const auto run = testkit::chaos::run_schedule(generate(42));
  CHECK(testkit::chaos::run_schedule(generate(42)).hash == run.hash);
  CHECK(testkit::chaos::run_schedule(generate(43)).hash != run.hash);
  // Identical in every build. Update it when messages, their timing or schedule generation change.
  CHECK(fmt::format("{:016x}", run.hash) == "a9d14a019278d490");
}

TEST_CASE("chaos: clock offsets do not affect a run") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    auto plan = testkit::chaos::generate_replica_schedule(seed);
    const auto hash = testkit::chaos::run_schedule(plan).hash;
    plan.setup.clock_offsets.clear();
    CHECK(testkit::chaos::run_schedule(plan).hash == hash);
  }
}

TEST_CASE("chaos: logging does not affect a run") {
  std::size_t lines = 0;
  const auto plan = testkit::chaos::generate_replica_schedule(7);
  const auto logged = testkit::chaos::run_schedule(plan, [&](instant, const std::string&) { ++lines; });
  CHECK(logged.hash == testkit::chaos::run_schedule(plan).hash);
  CHECK(lines > logged.messages);
}

TEST_CASE("chaos: generated schedules have valid timeouts and bounded clock drift") {
  test::check_generated_schedules(
      [](std::uint64_t seed) { return testkit::chaos::generate_replica_schedule(seed, {}, seed % 2 == 0); });
}

TEST_CASE("chaos: options restrict the generated schedule") {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    const auto plan = testkit::chaos::generate_replica_schedule(
        seed, {.faults = {"crash", "partition"}, .fault_phase = 3s});
    CHECK(plan.fault_phase == 3s);
    for (const auto& spec : plan.faults)
      CHECK((spec.is<testkit::chaos::crash_fault>() || spec.is<testkit::chaos::partition_fault>()));
  }
}

TEST_CASE("chaos: a schedule selection round-trips through its text form") {
  auto plan = testkit::chaos::generate_replica_schedule(3);
  REQUIRE(plan.faults.size() > 5);
  REQUIRE(plan.requests.size() > 20);
  CHECK(items_of(plan).text() ==
        fmt::format("f0-{},r0-{}", plan.faults.size() - 1, plan.requests.size() - 1));
  plan = keep(plan, "f0,f2-4,r7,r9-10");
  CHECK(plan.faults.size() == 4);
  CHECK(plan.requests.size() == 3);
  CHECK(items_of(plan).text() == "f0,f2-4,r7,r9-10");
  auto again = testkit::chaos::generate_replica_schedule(3);
  again = keep(again, items_of(plan).text());
  CHECK(testkit::chaos::run_schedule(again).hash == testkit::chaos::run_schedule(plan).hash);
  // The empty selection is valid too, because the checks after the fault phase can fail on their own.
  again = keep(again, "none");
  CHECK(again.faults.empty());
  CHECK(again.requests.empty());
  CHECK(items_of(again).text() == "none");
}

TEST_CASE("chaos: an invalid selection is rejected with a reason") {
  const auto selection_error = [](const char* selection) -> std::string {
    auto plan = testkit::chaos::generate_replica_schedule(3);
    try {
      plan = keep(plan, selection);
    } catch (const std::invalid_argument& error) {
      return error.what();
    }
    return "";
  };
  for (const char* bad : {"x", "f", "f-", "f1-", "f-1", "r1-x", "f1,,f2", "3", "f99999999999999999999"})
    CHECK(selection_error(bad).find("is not a valid schedule item") != std::string::npos);
  for (const char* bad : {"f100000", "f0-100000"})
    CHECK(selection_error(bad).find("is not in the schedule") != std::string::npos);
  CHECK(selection_error("r3-1") == "\"r3-1\" ends before it begins");
}

TEST_CASE("chaos: a failing schedule shrinks to a minimal one") {
  const auto full = items_of(testkit::chaos::generate_replica_schedule(3));
  std::size_t runs = 0;
  // Fails if fault 4 is combined with request 3 or 17.
  const testkit::chaos::rerun_fn rerun = [&](const testkit::chaos::selection& plan) -> std::string {
    ++runs;
    const auto has = [](const auto& items, std::size_t number) {
      return std::ranges::contains(items, number);
    };
    return has(plan.faults, 4) && (has(plan.requests, 3) || has(plan.requests, 17)) ? "an invariant" : "";
  };
  const auto shrunk = testkit::chaos::shrink(full, "an invariant", rerun, 10'000);
  CHECK(shrunk.is_minimal);
  CHECK(shrunk.reruns == runs);
  CHECK(shrunk.items.text() == "f4,r3");
  const auto stopped = testkit::chaos::shrink(full, "an invariant", rerun, 3);
  CHECK_FALSE(stopped.is_minimal);
  CHECK(stopped.reruns == 3);
  CHECK(rerun(stopped.items) == "an invariant");
}

TEST_CASE("chaos: a request that never completes is a liveness violation") {
  auto plan = testkit::chaos::generate_replica_schedule(3);
  plan.faults.clear();
  plan.requests.resize(10);
  // The value exceeds the datagram size, so the client retries forever.
  plan.requests.front().command = command{"SET", "k0", std::string(100'000, 'x')};
  plan.requests.front().retry.retry_after = 1s;
  const auto run = testkit::chaos::run_schedule(plan);
  REQUIRE_FALSE(run.passed());
  CHECK(run.violated_invariant() == "every request eventually completes");
}

TEST_CASE("chaos: excessive clock drift is detected") {
  // A replica with a slow clock rarely wins an election, so include leadership transfers.
  std::size_t caught = 0;
  for (std::uint64_t seed = 1; seed <= 300 && caught == 0; ++seed) {
    auto plan =
        testkit::chaos::generate_replica_schedule(seed, {.faults = {"partition", "one-way", "transfer"}});
    plan.setup.clock_rates.front() = 300'000;
    caught += testkit::chaos::run_schedule(plan).violated_invariant() == "one lease holder at a time" ? 1 : 0;
  }
  CHECK(caught == 1);
}

} // namespace troupe::test::chaos_test
