#include "actors/node/applier/work_scheduler.hpp"

#include <doctest/doctest.h>

#include <map>

namespace troupe::test::work_scheduler_test {

using namespace std::chrono_literals;
using actors::work_kind;

namespace {

using times = std::map<work_kind, duration>;

/// Runs work that is always ready, with these times per step, and returns how much time each kind has got.
times share(actors::work_scheduler& scheduler, const times& steps, duration length) {
  actors::work_scheduler::kind_set ready;
  for (const auto& [kind, time] : steps)
    ready.set(static_cast<std::size_t>(kind));
  times spent;
  while (length > 0s) {
    const auto kind = scheduler.pick(ready).value();
    scheduler.charge(kind, steps.at(kind));
    spent[kind] += steps.at(kind);
    length -= steps.at(kind);
  }
  return spent;
}

} // namespace

TEST_CASE("work scheduler: each kind gets an equal share of the time, however long its steps are") {
  actors::work_scheduler scheduler;
  const times steps{{work_kind::entry, 200ms}, {work_kind::backup, 1ms}, {work_kind::read, 10ms}};
  for (const auto& [kind, time] : share(scheduler, steps, 30s))
    CHECK(std::chrono::abs(time - 10s) <= 200ms);
}

TEST_CASE("work scheduler: work that arrives goes next, but has no credit for the time before") {
  actors::work_scheduler scheduler;
  share(scheduler, {{work_kind::entry, 20ms}}, 60s);
  const times steps{{work_kind::entry, 20ms}, {work_kind::hash, 20ms}};
  CHECK(share(scheduler, steps, 20ms) == times{{work_kind::hash, 20ms}});
  CHECK(share(scheduler, steps, 2s).at(work_kind::entry) == 1s);
}

TEST_CASE("work scheduler: a read does not wait long because an earlier one was slow") {
  actors::work_scheduler scheduler;
  scheduler.charge(work_kind::read, 16s);
  CHECK(share(scheduler, {{work_kind::entry, 1ms}, {work_kind::read, 1ms}}, 60ms).contains(work_kind::read));
  CHECK_FALSE(scheduler.pick({}));
}

} // namespace troupe::test::work_scheduler_test
