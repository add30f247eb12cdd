// When and where the router redirects clients (docs/design/raft.md).

#include "test/actors/router_fixture.hpp"

namespace troupe::test::router_redirect_test {

using namespace troupe::actors;

TEST_CASE("router: waits for leader contact before redirecting") {
  router_fixture fixture({.leader_contact_timeout = 400ms});
  fixture.set_leader(other);
  fixture.submit(make_put("1"));
  CHECK(fixture.take_one<locate_leader>().newer_than == fixture.now() - 400ms);
  CHECK(fixture.replies().empty());
  fixture.report_leader_contact(other);
  CHECK(fixture.replies() == reply_summaries{"redirect 1 to 0001"});
}

TEST_CASE("router: each leader contact allows one batch of redirects") {
  router_fixture fixture({.leader_contact_timeout = 400ms});
  fixture.set_leader(other);
  fixture.submit(make_put("1"));
  fixture.take<locate_leader>();
  fixture.report_leader_contact(other);
  const auto redirected_at = fixture.now();
  CHECK(fixture.replies().size() == 1);
  fixture.advance(100ms);
  fixture.submit(make_put("2"));
  fixture.submit(make_put("3"));
  // Only contact after the last redirect counts, and both requests share one `locate_leader`.
  CHECK(fixture.take_one<locate_leader>().newer_than == redirected_at);
  CHECK(fixture.replies().empty());
  fixture.report_leader_contact(other);
  CHECK(fixture.replies() == reply_summaries{"redirect 2 to 0001", "redirect 3 to 0001"});
}

TEST_CASE("router: contact with a former leader triggers no redirect") {
  router_fixture fixture;
  fixture.set_leader(other);
  fixture.submit(make_put("1"));
  fixture.take<locate_leader>();
  fixture.set_leader(no_replica, 2);
  fixture.report_leader_contact(other);
  CHECK(fixture.take_all().empty());
  fixture.set_leader(third, 2);
  CHECK(fixture.replies() == reply_summaries{"redirect 1 to 0002"});
  fixture.submit(make_put("2"));
  fixture.take<locate_leader>();
  fixture.report_leader_contact(other);
  CHECK(fixture.replies().empty());
  fixture.take_one<locate_leader>();
  fixture.report_leader_contact(third);
  CHECK(fixture.replies() == reply_summaries{"redirect 2 to 0002"});
}

TEST_CASE("router: without a leader, each indirect leader contact redirects the parked requests") {
  router_fixture fixture;
  fixture.set_leader(no_replica, 2);
  fixture.submit(make_put("1"));
  fixture.tell(fixture.handles().router, leader_contact{other, true});
  CHECK(fixture.replies() == reply_summaries{"redirect 1 to 0001"});
  fixture.submit(make_put("2"));
  CHECK(fixture.take_all().empty());
  fixture.tell(fixture.handles().router, leader_contact{third, true});
  CHECK(fixture.replies() == reply_summaries{"redirect 2 to 0002"});
}

} // namespace troupe::test::router_redirect_test
