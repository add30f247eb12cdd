#include "testkit/course/shrink.hpp"

#include "testkit/course/chaos_scenario.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <set>

namespace troupe::test::shrink_test {

using namespace troupe::course;
using namespace std::chrono_literals;

namespace {

/// A scenario fails if `fails` says so.
struct scripted_reruns : rerun_runner {
  explicit scripted_reruns(std::function<bool(const scenario&)> predicate) : fails(std::move(predicate)) {}

  static failed_run failure_of(const scenario& config) {
    return {config,
            {.kind = failure_kind::not_linearizable, .detail = "", .at = {}, .key = "key1"},
            config.start_wait + config.lifetime};
  }
  std::optional<hit> first_failing(const std::vector<scenario>& candidates, failure_kind) override {
    for (std::size_t i = 0; i < candidates.size() && !is_out_of_time(); ++i) {
      ++count;
      if (fails(candidates[i]))
        return hit{i, failure_of(candidates[i])};
    }
    return std::nullopt;
  }
  bool is_out_of_time() const override { return count >= limit; }

  std::function<bool(const scenario&)> fails;
  std::size_t count = 0;
  std::size_t limit = 10'000;
};

bool has_event(const scenario& config, event_type type) {
  return std::ranges::count(config.events, type, &event::type) > 0;
}

/// Two clients use the key, and the leader is cut off.
bool has_stale_read(const scenario& config) {
  std::set<std::size_t> clients;
  for (const auto& request : *config.workload)
    if (request.key == "key1")
      clients.insert(request.client);
  return clients.size() > 1 && has_event(config, event_type::part_leader);
}

failed_run large_failure() {
  for (std::uint64_t seed = 1;; ++seed) {
    auto config = generate_chaos({}, {}, seed);
    config.seed = seed;
    if (has_stale_read(config) && has_event(config, event_type::pause_leader) && count_faults(config) > 6)
      return scripted_reruns::failure_of(config);
  }
}

void ignore(const failed_run&) {}

} // namespace

TEST_CASE("shrinking keeps only the requests and faults that a failure needs") {
  scripted_reruns reruns(has_stale_read);
  const auto best = shrink(large_failure(), reruns, ignore);
  REQUIRE(best);
  CHECK(best->scenario.workload->size() == 2);
  CHECK(best->scenario.events.size() == 1);
  CHECK(has_stale_read(best->scenario));
  CHECK_FALSE(reruns.is_out_of_time());
  CHECK_NOTHROW(parse_scenario(format_scenario(best->scenario), "", ""));
}

TEST_CASE("shrinking tries other seeds when every change hides the failure") {
  const auto original = large_failure();
  scripted_reruns reruns([&](const scenario& config) {
    return has_stale_read(config) && config.seed != original.scenario.seed && *config.seed % 3 == 0;
  });
  CHECK(shrink(original, reruns, ignore)->scenario.workload->size() <= 4);
}

TEST_CASE("shrinking that runs out of time has reported its best result") {
  scripted_reruns reruns(has_stale_read);
  reruns.limit = 8;
  std::vector<std::size_t> sizes;
  const auto best = shrink(large_failure(), reruns,
                           [&](const failed_run& run) { sizes.push_back(run.scenario.events.size()); });
  CHECK(reruns.count == 8);
  CHECK(sizes.back() < sizes.front());
  CHECK(sizes.back() == best->scenario.events.size());
}

TEST_CASE("a report says whether a failure needs shared keys, or a fault that the course lacks") {
  scripted_reruns stale_reads(has_stale_read);
  const auto shared = find_preconditions(large_failure(), stale_reads);
  CHECK(shared.at(0).starts_with("It probably needs shared keys"));
  CHECK(shared.at(1).starts_with("It does not need a fault that the course lacks"));
  scripted_reruns pauses([](const scenario& config) { return has_event(config, event_type::pause_leader); });
  const auto paused = find_preconditions(large_failure(), pauses);
  CHECK(paused.at(0).starts_with("It does not need shared keys"));
  CHECK(paused.at(1).starts_with("It probably needs a fault that the course lacks"));
  CHECK(paused.at(1).find("pause") != std::string::npos);
}

} // namespace troupe::test::shrink_test
