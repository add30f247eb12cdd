#include "server/replication/staleness_bound.hpp"

#include <doctest/doctest.h>

namespace troupe::test::staleness {

using namespace std::chrono_literals;

TEST_CASE("staleness bound: it counts from the beginning of a confirmation, in boot time") {
  replication::staleness_bound bound(1s);
  bound.set_enabled(true);
  bound.begin_confirmation(instant{10s}, instant{50s});
  CHECK_FALSE(bound.holds(instant{50s}));
  bound.end_confirmation(true);
  CHECK(bound.holds(instant{50'999ms}));
  CHECK_FALSE(bound.holds(instant{51s}));
  CHECK_FALSE(bound.is_overdue(instant{60s})); // the node has not tried again yet
}

TEST_CASE("staleness bound: a new attempt after a failure does not postpone the refusal") {
  replication::staleness_bound bound(1s);
  bound.set_enabled(true);
  bound.begin_confirmation(instant{10s}, instant{10s});
  bound.end_confirmation(false);
  CHECK(bound.next_confirmation() == instant{10'250ms});
  bound.begin_confirmation(instant{10'900ms}, instant{10'900ms});
  CHECK(bound.is_overdue(instant{11s}));
  CHECK_FALSE(bound.is_overdue(instant{11s}, instant{10'500ms}));
}

} // namespace troupe::test::staleness
