// Which writes may go, and when a waiting client gets its turn.

#include "server/resp/clients/write_window.hpp"

#include <doctest/doctest.h>

namespace troupe::test::write_window_test {

namespace {

using namespace std::chrono_literals;
using resp::window_demand;

constexpr std::uint64_t loader = 1, second = 2, third = 3;

struct window_fixture : resp::write_window {
  window_fixture() : write_window({.allowance = 100, .min_size = 1'600, .max_size = 200'000}) {}

  /// Sends writes that exceed the allowance until one has to wait. Returns how many have gone.
  int fill(std::uint64_t client, std::size_t cost = 200) {
    int sent = 0;
    for (; admit(client, cost); ++sent)
      count({client, ++last_ticket[client]}, cost);
    return sent;
  }
  void reply(std::uint64_t client, int writes, std::uint64_t index) {
    for (; writes > 0; --writes)
      on_reply({client, ++last_reply[client]}, {index});
  }

  std::map<std::uint64_t, std::uint64_t> last_ticket, last_reply;
};

} // namespace

TEST_CASE_FIXTURE(window_fixture, "write window: a write counts until all members have applied it") {
  CHECK(fill(loader) == 8);
  reply(loader, 3, 10);
  reply(loader, 1, 11);
  reply(loader, 4, 12);
  on_progress({{9}});
  CHECK(used() == 1'600);
  on_progress({{10}});
  CHECK_FALSE(take_turn()); // more than half is still in use
  on_progress({{11}});
  CHECK(take_turn() == loader);
  CHECK_FALSE(take_turn());
  CHECK(fill(loader) == 4);
}

TEST_CASE_FIXTURE(window_fixture,
                  "write window: a full one holds up neither a small client nor a first write") {
  fill(loader);
  CHECK(admit(second, 100));
  CHECK(fits_allowance(second, 100));
  CHECK_FALSE(fits_allowance(second, 101));
  CHECK(fill(third, 15'000'000) == 1);
  CHECK_FALSE(fits_allowance(loader, 1));

  reply(third, 1, 5);
  on_progress({{5}});
  CHECK(take_turn() == third); // although the window is still full
  CHECK_FALSE(take_turn());
  CHECK(fill(third) == 1);
}

TEST_CASE_FIXTURE(window_fixture, "write window: a client gets its allowance back after a small burst") {
  fill(loader);
  count({second, 1}, 30);
  CHECK(admit(second, 70));
  CHECK_FALSE(admit(second, 71));
}

TEST_CASE_FIXTURE(window_fixture, "write window: waiting clients take turns") {
  fill(loader);
  fill(second);
  fill(third);
  CHECK(waiting_clients() == 3);
  reply(loader, 7, 1);
  on_progress({{1}});
  CHECK(take_turn() == loader);
  CHECK(fill(loader) == 5);
  CHECK_FALSE(take_turn());
  reply(loader, 5, 2);
  on_progress({{2}});
  CHECK(take_turn() == second);
  CHECK(take_turn() == third);
  CHECK(take_turn() == loader);
}

TEST_CASE_FIXTURE(window_fixture,
                  "write window: replies may overtake each other, repeat, or belong to reads") {
  count({loader, 2}, 200);
  count({loader, 4}, 300);
  for (const std::uint64_t ticket : {4, 4, 3, 1, 5})
    on_reply({loader, ticket}, {1});
  on_reply({second, 2}, {1});
  on_progress({{1}});
  CHECK(used() == 200);
}

TEST_CASE_FIXTURE(window_fixture, "write window: it grows with the time of a commit, up to its limit") {
  on_progress({{}, 1ms});
  CHECK(size() == 65'600);
  on_progress({{}, 1s});
  CHECK(size() == 200'000);
}

TEST_CASE_FIXTURE(window_fixture, "write window: it is held up only if clients wait for other members") {
  count({second, 1}, 399);
  CHECK(demand() == window_demand::none);
  reply(second, 1, 1);
  const auto writes = fill(loader);
  CHECK(demand() == window_demand::waiting);
  reply(loader, writes, 2);
  CHECK(demand() == window_demand::held_up);
  CHECK(take_waiting() == std::vector{loader});
  CHECK(demand() == window_demand::none);
}

TEST_CASE_FIXTURE(window_fixture,
                  "write window: clients that share an entry are released separately, and woken once") {
  count({second, 1}, 200);
  count({third, 1}, 100);
  fill(loader);
  CHECK_FALSE(admit(second, 200));
  CHECK_FALSE(admit(second, 200));
  reply(second, 1, 10);
  reply(third, 1, 10);
  on_progress({{10}});
  CHECK(fits_allowance(third, 100));
  count({third, 2}, 1); // below the size again, but it opens only at half of it
  CHECK(take_waiting() == std::vector{second, loader});
  CHECK(take_waiting().empty());
  CHECK_FALSE(admit(loader, 200));
}

} // namespace troupe::test::write_window_test
