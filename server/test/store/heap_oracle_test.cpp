// No generated request makes the real heap grow beyond its bound.

#include "server/test/store/heap_oracle.hpp"
#include "test/support/seeds.hpp"

#include <doctest/doctest.h>

#include <cstdlib>

namespace troupe::test::heap {

namespace {

struct outcome {
  std::string violation;
  int refused = 0;
};

/// Stops at the first violation.
outcome play(std::uint64_t seed, bool has_snapshot,
             const std::function<void(heap_oracle&)>& sabotage = nullptr) {
  constexpr int requests = 60;
  testkit::amplifying_requests generator(seed);
  if (seed % 3 != 0) // after a flush, the rest of the run shows little
    generator.stay_in_database();
  heap_oracle oracle(generator.population());
  if (sabotage)
    sabotage(oracle);
  if (has_snapshot)
    oracle.begin_snapshot();
  outcome result;
  for (int n = 0; n < requests && result.violation.empty(); ++n) {
    auto verdict = oracle.check(generator.next());
    result.refused += verdict.is_refused;
    result.violation = std::move(verdict.violation);
  }
  if (result.violation.empty())
    result.violation = oracle.check_snapshot();
  return result;
}

void check_seeds(bool has_snapshot) {
  const auto seeds = test::seed_count(12);
  int refused = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    const auto result = play(2 * seed + has_snapshot, has_snapshot);
    CHECK_MESSAGE(result.violation.empty(), "with TROUPE_SEEDS=", seed, ": ", result.violation);
    refused += result.refused;
  }
  CHECK(refused > 0);
}

/// Returns the first violation that any seed shows.
std::string find_violation(const std::function<void(heap_oracle&)>& sabotage) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed)
    if (auto result = play(seed, false, sabotage); !result.violation.empty())
      return result.violation;
  return {};
}

} // namespace

TEST_SUITE_BEGIN("heap oracle");

TEST_CASE("generated requests stay within their bounds") { check_seeds(false); }

TEST_CASE("generated requests stay within their bounds during a snapshot") { check_seeds(true); }

TEST_CASE("the oracle notices an amplifying command that is declared cheap") {
  const auto violation = find_violation([](heap_oracle& oracle) {
    oracle.needs_trial = [](const cluster::operation& op) {
      const auto* const single = std::get_if<cluster::run_command>(&op);
      return store::needs_trial(op) && !(single && single->command[0] == "ZUNIONSTORE");
    };
  });
  CHECK_MESSAGE(violation.find("(cheap, 1 commands, beginning with ZUNIONSTORE") != std::string::npos,
                violation);
}

TEST_CASE("the oracle notices a meter that ignores the undo log") {
  heap_oracle::request hashes, increments;
  for (int key = 0; key < 400; ++key) {
    auto& args = hashes.emplace_back(std::vector<std::string>{"HSET", std::to_string(key), "n", "0"});
    for (int field = 0; field < 250; ++field)
      args.insert(args.end(), {fmt::format("{:060}", field), std::string(60, 'v')});
    // After a new name, the undo log keeps the whole hash.
    increments.push_back({"RENAME", std::to_string(key), fmt::format("h{}", key)});
    increments.push_back({"HINCRBY", fmt::format("h{}", key), "n", "1"});
  }
  heap_oracle oracle(hashes);
  CHECK(oracle.check(increments).violation == "");
  static const store::keyspace* data = nullptr;
  data = &oracle.state;
  oracle.state.set_gauges({[] { return static_cast<std::int64_t>(data->used_bytes()); }});
  CHECK(oracle.check(increments).violation.starts_with("the heap grew by"));
}

TEST_SUITE_END();

} // namespace troupe::test::heap
