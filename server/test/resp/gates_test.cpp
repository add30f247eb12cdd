// The flags that the gates act on, and the read barriers that they wait for.

#include "server/resp/commands/command_table.hpp"
#include "server/resp/node/read_barriers.hpp"
#include "server/test/resp/redis_fixture.hpp"

#include <doctest/doctest.h>

namespace gates_tests {

using namespace troupe;
using namespace std::chrono_literals;
using store::command_flag;

TEST_SUITE_BEGIN("redis: gates");

TEST_CASE("every subcommand of TROUPE and CLIENT has the flags of its family") {
  const resp::dispatch_table table(resp::all_port_commands().data);
  for (const auto* const command : table.all()) {
    const auto& info = command->info();
    CAPTURE(info.name);
    if (info.name.starts_with("TROUPE "))
      CHECK(info.has(command_flag::allow_paused));
    if (info.name.starts_with("CLIENT "))
      CHECK(info.has(command_flag::keeps_caching));
  }
}

TEST_CASE("a barrier in flight does not serve those who ask after it has begun") {
  resp::read_barriers barriers;
  CHECK_FALSE(barriers.start(0s));
  const auto first = barriers.request();
  REQUIRE(barriers.start(1s));
  const auto second = barriers.request();
  CHECK(barriers.request() == second);
  CHECK_FALSE(barriers.start(1100ms));
  barriers.finish(true, 1200ms);
  CHECK(barriers.has_passed(first));
  CHECK_FALSE(barriers.has_ended(second));
  CHECK(barriers.current_as_of().count() == 1'000'000);
  REQUIRE(barriers.start(1200ms));
  barriers.finish(true, 1300ms);
  CHECK(barriers.has_passed(second));
  CHECK_FALSE(barriers.start(1300ms));
}

TEST_CASE("a failed barrier is repeated after a delay, until one passes") {
  resp::read_barriers barriers;
  const auto wanted = barriers.request();
  REQUIRE(barriers.start(1s));
  barriers.finish(false, 2s);
  CHECK(barriers.has_ended(wanted));
  CHECK_FALSE(barriers.has_passed(wanted));
  CHECK_FALSE(barriers.has_quorum());
  CHECK(barriers.current_as_of().count() == 0);
  CHECK_FALSE(barriers.start(2s));
  barriers.update_time(barriers.next_deadline());
  REQUIRE(barriers.start(3s));
  barriers.finish(true, 3s);
  CHECK(barriers.has_passed(wanted));
  CHECK(barriers.has_quorum());
}

TEST_CASE("a node whose barrier is overdue counts as cut off until the barrier passes") {
  resp::read_barriers barriers;
  barriers.request();
  REQUIRE(barriers.start(0s));
  CHECK_FALSE(barriers.has_outcome());
  barriers.update_time(resp::read_barriers::timeout);
  CHECK(barriers.has_outcome());
  CHECK_FALSE(barriers.has_quorum());
  barriers.finish(true, 5s);
  CHECK(barriers.has_quorum());
}

TEST_SUITE_END();

} // namespace gates_tests
