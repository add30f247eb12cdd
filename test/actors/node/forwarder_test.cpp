#include "actors/node/router/forwarder.hpp"

#include <doctest/doctest.h>

namespace troupe::test::forwarder_test {

using namespace std::chrono_literals;

namespace {

constexpr replica_id own{0}, first_leader{1}, second_leader{2};
constexpr session_id session{77};

struct forwarder_fixture {
  /// Opens the session.
  forwarder_fixture() {
    subject.on_leader(first_leader, now);
    subject.on_message(first_leader, current_session{session}, now);
    subject.poll(now);
  }
  static request_id id_of(actors::request_ticket ticket) {
    return actors::make_request_id(own, session, ticket);
  }
  void submit(std::size_t bytes = 1) {
    ++last_ticket;
    subject.submit({last_ticket, {std::string(bytes, 'x')}, false, now + 10s, id_of(last_ticket)});
  }
  /// What is due after the delay: "w3/1" is write 3, which acknowledges the replies up to 1.
  /// "2:ok" is the reply for ticket 2.
  std::string poll(duration delay = {}) {
    now = now + delay;
    const auto due = subject.poll(now);
    std::string text;
    for (const auto& request : due.requests)
      text += " w" + std::to_string(request.sequence->number) + '/' +
              std::to_string(request.sequence->acknowledged);
    for (const auto& [ticket, result] : due.replies)
      text += ' ' + std::to_string(ticket) + ':' + std::string(to_string(result.outcome));
    return text.erase(0, 1);
  }
  void answer(actors::request_ticket ticket) {
    subject.on_message(first_leader, client_ok{id_of(ticket), "done"}, now);
  }

  instant now{1s};
  actors::request_ticket last_ticket = 0;
  actors::forwarder subject{own, session};
};

} // namespace

TEST_CASE("forwarder: it sends nothing until its session has replaced the previous one") {
  actors::forwarder subject(own, session);
  const instant now{1s};
  subject.submit({1, {"x"}, false, never});
  CHECK_FALSE(subject.poll(now).opening);
  subject.on_leader(first_leader, now);
  CHECK(subject.poll(now).opening.value().replaces == session_id{});
  subject.on_message(first_leader, current_session{{5}}, now);
  const auto due = subject.poll(now);
  CHECK(due.opening.value().replaces == session_id{5});
  CHECK(due.requests.empty());
  CHECK(subject.poll(subject.next_deadline() + 1s).opening);
  subject.on_message(first_leader, current_session{session}, now);
  CHECK(subject.poll(now).requests.size() == 1);
}

TEST_CASE_FIXTURE(forwarder_fixture,
                  "forwarder: a new leader or connection gets what has no reply, in order") {
  submit(), submit(), submit();
  CHECK(poll() == "w1/0 w2/0 w3/0");
  answer(1), answer(3), answer(3);
  CHECK(poll() == "1:ok 3:ok");
  subject.on_leader(no_replica, now);
  submit();
  CHECK(poll() == "");
  subject.on_leader(second_leader, now);
  CHECK(poll() == "w2/1 w4/1");
  subject.on_loss(first_leader, now);
  CHECK(poll() == "");
  subject.on_loss(second_leader, now);
  CHECK(poll() == "w2/1 w4/1");
}

TEST_CASE_FIXTURE(forwarder_fixture, "forwarder: it sends nothing again that may still be on its way") {
  submit(), submit();
  poll();
  CHECK(poll(9s) == "");
  subject.on_leader(second_leader, now);
  CHECK(poll() == "w1/0 w2/0");
  subject.on_message(first_leader, client_redirect{id_of(1), second_leader},
                     now); // from a node that no longer leads
  CHECK(poll(500ms) == "");
  subject.on_leader(first_leader, now);
  CHECK(poll() == "w1/0");
  subject.on_message(first_leader, responses_lost{session, 1}, now);
  CHECK(poll() == "w1/0");
  subject.on_message(first_leader, responses_lost{{76}, 2}, now); // no write of this session had arrived
  CHECK(poll() == "");
}

TEST_CASE_FIXTURE(forwarder_fixture,
                  "forwarder: after a rejection, new writes wait until the others are complete") {
  submit(), submit();
  poll();
  subject.on_rejection(first_leader, id_of(1), now);
  submit();
  CHECK(poll(19ms) == "");
  CHECK(poll(1ms) == "w1/0");
  subject.on_message(first_leader, write_skipped{id_of(2)}, now);
  CHECK(poll(39ms) == "");
  CHECK(poll(1ms) == "w2/0");
  answer(1), answer(2);
  CHECK(poll() == "w3/2 1:ok 2:ok");
}

TEST_CASE_FIXTURE(forwarder_fixture,
                  "forwarder: a write that has timed out is still sent, and answered only once") {
  submit();
  poll();
  subject.on_leader(no_replica, now);
  submit();
  CHECK(poll(10s) == "1:unknown 2:no_effect");
  subject.on_leader(second_leader, now);
  submit();
  CHECK(poll() == "w1/0 w2/0");
  answer(1), answer(3);
  CHECK(poll() == "3:ok");
  poll(1s);
  CHECK(subject.next_deadline() == never);
}

TEST_CASE_FIXTURE(forwarder_fixture, "forwarder: the window bounds what is in flight") {
  submit(actors::forwarder::window_bytes), submit();
  CHECK(poll() == "w1/0");
  answer(1);
  for (std::size_t i = 0; i < actors::forwarder::window_requests; ++i)
    submit();
  CHECK(subject.poll(now).requests.size() == actors::forwarder::window_requests);
}

TEST_CASE_FIXTURE(forwarder_fixture, "forwarder: it ignores the answers to an earlier start") {
  submit();
  poll();
  const auto earlier = actors::make_request_id(own, {76}, 1);
  subject.on_message(first_leader, client_ok{earlier, "another command's"}, now);
  subject.on_message(first_leader, session_closed{earlier}, now);
  subject.on_message(first_leader, client_ok{{"", "nonsense"}, ""}, now);
  CHECK(poll() == "");
  CHECK_FALSE(subject.is_replaced());
  subject.on_message(first_leader, session_closed{id_of(1)}, now);
  CHECK(subject.is_replaced());
}

} // namespace troupe::test::forwarder_test
