#include "actors/node/router/forwarder.hpp"

#include <doctest/doctest.h>

namespace troupe::test::forwarder_test {

using namespace std::chrono_literals;
using actors::write_window;

namespace {

constexpr replica_id own{0}, first_leader{1}, second_leader{2};
constexpr session_id session{77};

struct forwarder_fixture {
  /// Opens the session.
  forwarder_fixture() {
    subject.on_leader(first_leader, {1}, now);
    subject.on_session({session, true}, now);
    poll();
  }
  void submit(std::size_t count = 1, std::size_t bytes = 1) {
    for (; count > 0; --count)
      subject.submit({.call = actors::write_call{{std::string(bytes, 'x')}},
                      .submitted_at = now,
                      .ticket = ++last_ticket,
                      .deadline = now + 10s});
  }
  /// What is due after the delay: "w3/1" is write 3, which acknowledges the replies up to 1.
  /// "2:unknown" is the failure of ticket 2, and "p2" a probe after two sends.
  std::string poll(duration delay = {}) {
    now = now + delay;
    const auto due = subject.poll({now, true, commit, applied});
    std::string text;
    for (const auto& message : due.requests) {
      if (const auto* const probe = std::get_if<delivery_probe>(&message)) {
        text += " p" + std::to_string(probe->sends);
        continue;
      }
      const auto& sequence = std::get<node_request>(message).sequence.value();
      text += " w" + std::to_string(sequence.number) + '/' + std::to_string(sequence.acknowledged);
    }
    for (const auto& failure : due.failures)
      text += ' ' + std::to_string(failure.ticket) + ':' + std::string(to_string(failure.result.outcome));
    return text.erase(0, 1);
  }
  std::size_t count_sent() { return subject.poll({now}).requests.size(); }
  void execute(std::uint64_t number, duration cost = {}, replica_id member = own) {
    subject.on_executed(member, {session, number, cost}, now);
  }

  instant now{1s};
  log_index commit, applied;
  actors::request_ticket last_ticket = 0;
  actors::forwarder subject{own, session, 10s};
};

} // namespace

TEST_CASE("forwarder: it sends nothing until its session has replaced the previous one") {
  actors::forwarder subject(own, session, 10s);
  const instant now{1s};
  const auto replaced = [&] {
    const auto due = subject.poll({now});
    return due.requests.empty() ? UINT64_MAX : std::get<open_session>(due.requests.at(0)).replaces.value;
  };
  subject.submit({.call = actors::write_call{{"x"}}, .submitted_at = now, .deadline = now + 10s});
  CHECK(replaced() == UINT64_MAX);
  subject.on_leader(first_leader, {1}, now);
  CHECK(replaced() == 0);
  subject.on_session({{4}, false}, now); // it replays the opening of an earlier start
  CHECK(replaced() == UINT64_MAX);
  subject.on_session({{5}, true}, now);
  CHECK(replaced() == 5);
  subject.on_session({session, true}, now);
  CHECK(std::holds_alternative<node_request>(subject.poll({now}).requests.at(0)));
  CHECK_FALSE(subject.is_replaced());
  subject.on_session({{6}, false}, now);
  CHECK(subject.is_replaced());
}

TEST_CASE_FIXTURE(forwarder_fixture,
                  "forwarder: a new term or connection gets what is not executed, in order") {
  submit(3);
  CHECK(poll() == "w1/0 w2/0 w3/0");
  execute(1);
  subject.on_leader(no_replica, {2}, now);
  submit();
  CHECK(poll() == "");
  subject.on_leader(second_leader, {2}, now);
  CHECK(poll() == "w2/1 w3/1 w4/1");
  subject.on_loss(first_leader, now);
  CHECK(poll() == "");
  subject.on_loss(second_leader, now);
  CHECK(poll() == "w2/1 w3/1 w4/1");
  subject.on_leader(second_leader, {3}, now);
  CHECK(poll() == ""); // nothing was committed in the last term
  applied = commit = {1};
  now = now + 1ms;
  CHECK(poll() == "w2/1 w3/1 w4/1");
}

TEST_CASE_FIXTURE(forwarder_fixture, "forwarder: it sends nothing again that may still be on its way") {
  submit(2);
  poll();
  CHECK(poll(9s) == "");
  subject.on_leader(no_replica, {1}, now);
  subject.on_leader(first_leader, {1}, now);
  subject.on_rejection(second_leader, {session, 1}, now);
  subject.on_rejection(first_leader, {{76}, 1}, now);
  CHECK(poll(500ms) == "");
  subject.on_loss(first_leader, now, 1);
  CHECK(poll() == "w1/0");
}

TEST_CASE_FIXTURE(forwarder_fixture, "forwarder: a node that lags does not fill the log with copies") {
  submit();
  poll();
  commit = {100};
  subject.on_loss(first_leader, now);
  CHECK(poll(1s) == "");
  applied = commit;
  CHECK(poll(1s) == "w1/0");
}

TEST_CASE_FIXTURE(forwarder_fixture,
                  "forwarder: after a rejection, new writes wait until the others are complete") {
  submit(2);
  poll();
  subject.on_rejection(first_leader, {session, 1}, now);
  submit();
  CHECK(poll(9ms) == "");
  CHECK(poll(1ms) == "w1/0");
  subject.on_skipped(2, now);
  CHECK(poll(19ms) == "");
  CHECK(poll(1ms) == "w2/0");
  execute(2);
  CHECK(poll() == "w3/2");
}

TEST_CASE_FIXTURE(forwarder_fixture,
                  "forwarder: a write that has timed out is still sent, and given up only once") {
  submit();
  poll();
  subject.on_leader(no_replica, {1}, now);
  submit();
  CHECK(poll(10s) == "1:unknown 2:no_effect");
  subject.on_leader(second_leader, {2}, now);
  submit();
  CHECK(poll() == "w1/0 w2/0");
  execute(2);
  CHECK(poll(20s) == "");
  CHECK(subject.next_deadline() == never);
}

TEST_CASE_FIXTURE(forwarder_fixture,
                  "forwarder: after a snapshot, it sends the writes that may have been skipped") {
  submit(2);
  poll();
  execute(1);
  subject.on_session({session, true}, now);
  submit();
  CHECK(poll() == "p2 w3/1");
  subject.repeat_probe();
  CHECK(poll() == "p2");
  subject.on_delivered(second_leader, {session, 2}, now);
  CHECK(poll() == "");
  subject.on_delivered(first_leader, {session, 2}, now);
  CHECK(poll() == "w2/1");
  subject.on_delivered(first_leader, {session, 2}, now);
  subject.repeat_probe();
  CHECK(poll() == "");
}

TEST_CASE_FIXTURE(forwarder_fixture, "forwarder: it ignores the progress of an earlier start") {
  submit();
  poll();
  subject.on_executed(own, {{76}, 1}, now);
  subject.on_loss(first_leader, now);
  CHECK(poll() == "w1/0");
}

TEST_CASE_FIXTURE(forwarder_fixture, "forwarder: the window follows what a write costs") {
  submit(2 * write_window::max_writes);
  CHECK(count_sent() == write_window::probe_writes);
  SUBCASE("cheap ones") {
    auto sent = write_window::probe_writes;
    for (auto window = 2 * sent; window <= write_window::max_writes; sent += window, window *= 2) {
      execute(sent);
      CHECK(count_sent() == window);
    }
  }
  SUBCASE("expensive ones") {
    execute(write_window::probe_writes, write_window::max_backlog / 14);
    CHECK(count_sent() == 14);
  }
  SUBCASE("it waits for the majority, and takes its cost") {
    subject.on_conditions({.voters = {own, first_leader, second_leader}, .quorum = 2}, now);
    execute(write_window::probe_writes);
    CHECK(count_sent() == 0);
    execute(write_window::probe_writes, write_window::max_backlog / 10, second_leader);
    CHECK(count_sent() == 10);
  }
}

TEST_CASE_FIXTURE(forwarder_fixture, "forwarder: the window follows the rate of the links") {
  submit(40, write_window::max_bytes / 4);
  CHECK(count_sent() == 1);
  std::size_t expected = 4; // `max_bytes`
  SUBCASE("fast") { now = now + 1ms; }
  SUBCASE("slow") {
    now = now + write_window::max_transfer_time / 2;
    expected = 3; // a lone write has taken half of that time, which comes on top
  }
  execute(1);
  CHECK(count_sent() == expected);
}

TEST_CASE_FIXTURE(forwarder_fixture, "forwarder: it empties a queue that overflows again, but no other") {
  submit(write_window::probe_writes);
  poll();
  const auto submit_one = [this](bool follows_refusal) {
    subject.submit({.call = actors::write_call{{"x"}, nullptr, follows_refusal},
                    .submitted_at = now,
                    .ticket = ++last_ticket,
                    .deadline = now + 10s});
  };
  bool overflows_again = false;
  SUBCASE("a burst") {}
  SUBCASE("an overload") { overflows_again = true; }
  submit_one(true);
  CHECK(poll(1'500ms) == "");
  submit_one(overflows_again);
  CHECK(poll() == (overflows_again ? "9:no_effect 10:no_effect" : ""));
}

TEST_CASE_FIXTURE(forwarder_fixture, "forwarder: no write of a stream is sent after a refused one") {
  const auto stream = std::make_shared<actors::write_stream>();
  const auto submit_in_stream = [&] {
    subject.submit({.call = actors::write_call{{"x"}, stream},
                    .submitted_at = now,
                    .ticket = ++last_ticket,
                    .deadline = now + 10s});
  };
  subject.on_conditions({.is_disk_full = true}, now);
  submit_in_stream();
  poll();
  now = now + 900ms;
  submit_in_stream();
  submit();
  CHECK(poll(100ms) == "1:no_effect");
  subject.on_conditions({}, now);
  CHECK(poll() == "w1/0 2:no_effect");
}

TEST_CASE_FIXTURE(forwarder_fixture, "forwarder: a node with a full disk numbers no write") {
  subject.on_conditions({.is_disk_full = true}, now);
  submit();
  CHECK(poll() == "");
  CHECK(poll(1s) == "1:no_effect");
  submit();
  subject.on_conditions({}, now);
  CHECK(poll() == "w1/0");
}

} // namespace troupe::test::forwarder_test
