#include "actors/node/router/read_tracker.hpp"

#include <doctest/doctest.h>

namespace troupe::test::read_tracker_test {

using namespace std::chrono_literals;

namespace {

constexpr replica_id leader{1};
constexpr session_id session{77};

struct tracker_fixture {
  tracker_fixture() { subject.on_leader(leader, {1}); }
  void submit() {
    ++last_ticket;
    subject.submit({.call = actors::read_call{{std::to_string(last_ticket)}},
                    .ticket = last_ticket,
                    .deadline = now + 10s});
  }
  /// "ask2" is the second request for an index, and "3@7" is read 3 with the index 7.
  std::string poll(duration delay = {}) {
    now = now + delay;
    const auto due = subject.poll(now);
    auto text = due.request ? " ask" + std::to_string(due.request->number) : "";
    for (const auto& read : due.reads)
      text += ' ' + std::string((*read.request.command())[0]) + '@' + std::to_string(read.index.value);
    return text.erase(0, 1);
  }
  void respond(std::uint64_t number, std::uint64_t index) {
    subject.on_index({session, number, {{index}}}, now);
  }

  instant now{1s};
  actors::request_ticket last_ticket = 0;
  actors::read_tracker subject{session};
};

} // namespace

TEST_CASE_FIXTURE(tracker_fixture, "read tracker: a read uses only an index that was requested after it") {
  submit(), submit();
  CHECK(poll() == "ask1");
  submit();
  CHECK(poll() == "");
  respond(1, 7);
  CHECK(poll() == "ask2 1@7 2@7");
  submit();
  SUBCASE("after a loss") { subject.on_loss(leader); }
  SUBCASE("in a new term") { subject.on_leader(leader, {2}); }
  CHECK(poll() == "ask3");
  respond(2, 7);
  subject.on_index({{76}, 3, {{7}}}, now); // to an earlier start
  CHECK(poll() == "");
  respond(3, 9);
  CHECK(poll() == "3@9 4@9");
}

TEST_CASE_FIXTURE(tracker_fixture, "read tracker: reads that have timed out still count for the window") {
  constexpr auto window = actors::read_tracker::window_requests;
  for (std::size_t i = 0; i <= window; ++i)
    submit();
  poll();
  respond(1, 7);
  CHECK(subject.poll(now).reads.size() == window);
  CHECK(subject.poll(now = now + 10s).failures.size() == window + 1);
  submit();
  poll();
  respond(2, 8);
  CHECK(poll() == "");
  subject.on_finished(1);
  CHECK(poll() == std::to_string(window + 2) + "@8");
}

} // namespace troupe::test::read_tracker_test
