// When and where the router redirects clients (decision 4).

#include "test/actors/router/router_stage.hpp"

using namespace troupe;
using namespace troupe::test;
using namespace troupe::actors;

TEST_CASE("router: waits for leader contact before redirecting") {
  router_stage s({.leader_silence = 400ms});
  s.leads(other);
  s.asks(put_of("1"));
  CHECK(s.only<locate_leader>().newer_than == s.now() - 400ms);
  CHECK(s.answers().empty());
  s.lives(other);
  CHECK(s.answers() == answers_in_short{"redirect 1 to 0001"});
}

TEST_CASE("router: each leader contact allows one batch of redirects") {
  router_stage s({.leader_silence = 400ms});
  s.leads(other);
  s.asks(put_of("1"));
  s.heard<locate_leader>();
  s.lives(other);
  const auto redirected_at = s.now();
  CHECK(s.answers().size() == 1);
  s.advance(100ms);
  s.asks(put_of("2"));
  s.asks(put_of("3"));
  // Only contact after the last redirect counts, and both requests share one `locate_leader`.
  CHECK(s.only<locate_leader>().newer_than == redirected_at);
  CHECK(s.answers().empty());
  s.lives(other);
  CHECK(s.answers() == answers_in_short{"redirect 2 to 0001", "redirect 3 to 0001"});
}

TEST_CASE("router: contact with a former leader triggers no redirect") {
  router_stage s;
  s.leads(other);
  s.asks(put_of("1"));
  s.heard<locate_leader>();
  s.leads(nobody, 2);
  s.lives(other);
  CHECK(s.all().empty());
  s.leads(third, 2);
  CHECK(s.answers() == answers_in_short{"redirect 1 to 0002"});
  s.asks(put_of("2"));
  s.heard<locate_leader>();
  s.lives(other);
  CHECK(s.answers().empty());
  s.only<locate_leader>();
  s.lives(third);
  CHECK(s.answers() == answers_in_short{"redirect 2 to 0002"});
}

TEST_CASE("router: without a leader, each indirect leader contact redirects the parked requests") {
  router_stage s;
  s.leads(nobody, 2);
  s.asks(put_of("1"));
  s.tell(s.rooms().router, leader_heard{other, true});
  CHECK(s.answers() == answers_in_short{"redirect 1 to 0001"});
  s.asks(put_of("2"));
  CHECK(s.all().empty());
  s.tell(s.rooms().router, leader_heard{third, true});
  CHECK(s.answers() == answers_in_short{"redirect 2 to 0002"});
}
