// Request routing, backpressure, reads and deduplication in the router.

#include "test/actors/router_fixture.hpp"

namespace troupe::test::router_test {

using namespace troupe::actors;

// ---- waiting for a leader

TEST_CASE("router: parks requests until a leader is known, then redirects them in order") {
  router_fixture fixture;
  fixture.submit(make_put("1"));
  fixture.submit(make_get("2"));
  CHECK(fixture.take_all().empty());
  CHECK(fixture.actor.parked_count() == 2);
  fixture.set_leader(other);
  CHECK(fixture.replies() == reply_summaries{"redirect 1 to 0001", "redirect 2 to 0001"});
  CHECK(fixture.is_idle());
}

TEST_CASE("router: submits parked requests on becoming leader") {
  router_fixture fixture;
  fixture.submit(make_put("1"));
  fixture.submit(make_get("2"));
  fixture.set_leader(self);
  CHECK(fixture.take_one<raft::propose>().requests == std::vector{encode_request(make_put("1"))});
  fixture.take_one<read_requests>();
  CHECK(fixture.replies().empty());
}

TEST_CASE("router: sends nothing while there is no leader") {
  router_fixture fixture;
  fixture.set_leader(other);
  fixture.set_leader(no_replica, 2);
  fixture.submit(make_put("1"));
  fixture.advance(10s);
  CHECK(fixture.take_all().empty());
  CHECK(fixture.actor.parked_count() == 1);
}

TEST_CASE("router: requests beyond max_parked fail, and the others stay parked") {
  router_fixture fixture({.max_parked = 2});
  for (const auto* mid : {"1", "2", "3"})
    fixture.submit(make_put(mid));
  const auto rejected = std::get<client_fail>(fixture.take_one<send_reply>().reply);
  CHECK(rejected.id.mid == "3");
  CHECK(rejected.reason == "too many pending requests (2)");
  CHECK(fixture.actor.parked_count() == 2);
  SUBCASE("a failed request can be retried") {
    fixture.set_leader(other);
    CHECK(fixture.replies().size() == 2);
    fixture.submit(make_put("3"));
    fixture.report_leader_contact(other);
    CHECK(fixture.replies() == reply_summaries{"redirect 3 to 0001"});
  }
}

TEST_CASE("router: enforces max_parked_bytes") {
  const auto bytes = encode_request(make_put("1")).size();
  router_fixture fixture({.max_parked_bytes = 2 * bytes});
  for (int round = 0; round < 2; ++round) {
    for (const auto* mid : {"1", "2", "3"})
      fixture.submit(make_put(mid));
    CHECK(fixture.replies() == reply_summaries{"fail 3"});
    fixture.set_leader(other, 1 + 2 * round);
    CHECK(fixture.replies().size() == 2);
    fixture.set_leader(no_replica, 2 + 2 * round);
  }
}

// ---- rejections and backpressure

TEST_CASE("router: a rejected write is parked and retried when backpressure is released") {
  for (const auto reason : {raft::reject_reason::busy, raft::reject_reason::transferring}) {
    router_fixture fixture;
    fixture.set_leader(self);
    fixture.submit(make_put("1"));
    fixture.take<raft::propose>();
    fixture.reject_proposal(reason);
    CHECK(fixture.take_all().empty());
    CHECK(fixture.actor.parked_count() == 1);
    fixture.tell(fixture.handles().router, backpressure_released{});
    CHECK(fixture.take_one<raft::propose>().requests.at(0) == encode_request(make_put("1")));
    CHECK(fixture.actor.parked_count() == 0);
  }
}

TEST_CASE("router: an oversized write fails with a reason") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.submit(make_put("1"));
  fixture.reject_proposal(raft::reject_reason::too_large);
  CHECK(std::get<client_fail>(fixture.take_one<send_reply>().reply).reason ==
        "request too large to replicate");
  CHECK(fixture.is_idle());
}

TEST_CASE("router: a write rejected after losing leadership waits for the next leader") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.submit(make_put("1"));
  fixture.set_leader(no_replica, 2);
  fixture.reject_proposal(raft::reject_reason::not_leader);
  CHECK(fixture.replies().empty());
  fixture.set_leader(other, 2);
  CHECK(fixture.replies() == reply_summaries{"redirect 1 to 0001"});
}

TEST_CASE("router: ignores the outcome of an unknown proposal") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.accept_proposal(1, 1);
  fixture.reject_proposal(raft::reject_reason::busy);
  CHECK(fixture.take_all().empty());
  CHECK(fixture.is_idle());
}

// ---- reads

TEST_CASE("router: a confirmed read returns the applied state") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.commit({request_entry(make_put("1", "new"), 1, 1)});
  fixture.take_all();
  fixture.submit(make_get("2"));
  const auto id = fixture.take_one<read_requests>().ids.at(0);
  CHECK(fixture.replies().empty());
  fixture.confirm_read(id, fixture.now() + 1ns);
  CHECK(fixture.replies() == reply_summaries{"ok 2=new"});
  fixture.confirm_read(id);
  CHECK(fixture.take_all().empty());
}

TEST_CASE("router: a key that was never written reads as an empty value") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.submit(make_get("1"));
  fixture.confirm_read(fixture.take_one<read_requests>().ids.at(0));
  CHECK(fixture.replies() == reply_summaries{"ok 1"});
}

TEST_CASE("router: a read is resubmitted if its lease has expired") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.submit(make_get("1"));
  const auto id = fixture.take_one<read_requests>().ids.at(0);
  fixture.confirm_read(id, fixture.now());
  CHECK(fixture.replies().empty());
  CHECK(fixture.take_one<read_requests>().ids.at(0) == id);
  fixture.confirm_read(id, fixture.now() + 1ms);
  CHECK(fixture.replies() == reply_summaries{"ok 1"});
}

TEST_CASE("router: serves reads locally until the lease ends") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.submit(make_get("1"));
  fixture.confirm_read(fixture.take_one<read_requests>().ids.at(0), fixture.now() + 2ms);
  CHECK(fixture.replies() == reply_summaries{"ok 1"});
  fixture.commit({request_entry(make_put("2", "new"), 1, 1)});
  fixture.take_all();
  fixture.submit(make_get("3"));
  fixture.submit(make_get("4"));
  CHECK(fixture.replies() == reply_summaries{"ok 3=new", "ok 4=new"});
  CHECK(fixture.is_idle());
  SUBCASE("the lease expires") { fixture.advance(2ms); }
  SUBCASE("Raft revokes the lease") { fixture.tell(fixture.handles().router, lease_expired{}); }
  SUBCASE("the replica loses and regains leadership") {
    fixture.set_leader(no_replica, 2);
    fixture.set_leader(self, 3);
  }
  fixture.submit(make_get("5"));
  CHECK(fixture.replies().empty());
  CHECK(fixture.take_one<read_requests>().ids.size() == 1);
}

TEST_CASE("router: a pending read that is retried under a lease gets one reply") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.submit(make_get("1"));
  const auto first = fixture.take_one<read_requests>().ids.at(0);
  fixture.submit(make_get("2"));
  const auto second = fixture.take_one<read_requests>().ids.at(0);
  fixture.confirm_read(first, fixture.now() + 2ms);
  CHECK(fixture.replies() == reply_summaries{"ok 1"});
  fixture.submit(make_get("2"));
  CHECK(fixture.replies() == reply_summaries{"ok 2"});
  fixture.confirm_read(second, fixture.now() + 2ms);
  CHECK(fixture.take_all().empty());
  CHECK(fixture.is_idle());
}

TEST_CASE("router: a ReadIndex confirmation grants no lease") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.submit(make_get("1"));
  fixture.confirm_read(fixture.take_one<read_requests>().ids.at(0));
  CHECK(fixture.replies() == reply_summaries{"ok 1"});
  fixture.submit(make_get("2"));
  CHECK(fixture.replies().empty());
  CHECK(fixture.take_one<read_requests>().ids.size() == 1);
}

TEST_CASE("router: a rejected read is rerouted") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.submit(make_get("1"));
  const auto id = fixture.take_one<read_requests>().ids.at(0);
  SUBCASE("redirected after losing leadership") {
    fixture.set_leader(no_replica, 2);
    fixture.tell(fixture.handles().router, reads_rejected{{{id, raft::reject_reason::not_leader}}});
    CHECK(fixture.take_all().empty());
    fixture.set_leader(other, 2);
    CHECK(fixture.replies() == reply_summaries{"redirect 1 to 0001"});
  }
  SUBCASE("retried when backpressure is released") {
    fixture.tell(fixture.handles().router, reads_rejected{{{id, raft::reject_reason::busy}}});
    CHECK(fixture.take_all().empty());
    fixture.tell(fixture.handles().router, backpressure_released{});
    CHECK(fixture.take_one<read_requests>().ids.at(0) != id);
  }
  CHECK(fixture.actor.in_flight_count() + fixture.actor.parked_count() <= 1);
}

// ---- deduplication

TEST_CASE("router: duplicates of a pending request share one reply") {
  router_fixture fixture;
  SUBCASE("parked") {
    fixture.submit(make_put("1"));
    fixture.submit(make_put("1"));
    fixture.set_leader(other);
    CHECK(fixture.replies() == reply_summaries{"redirect 1 to 0001"});
  }
  SUBCASE("in the log") {
    fixture.set_leader(self);
    fixture.submit_and_append(make_put("1"), 1, 1);
    fixture.submit(make_put("1"));
    CHECK(fixture.none_sent<raft::propose>());
    fixture.commit({request_entry(make_put("1"), 1, 1)});
    CHECK(fixture.replies() == reply_summaries{"ok 1"});
  }
  SUBCASE("a read") {
    fixture.set_leader(self);
    fixture.submit(make_get("1"));
    fixture.submit(make_get("1"));
    fixture.confirm_read(fixture.take_one<read_requests>().ids.at(0));
    CHECK(fixture.replies() == reply_summaries{"ok 1"});
  }
  CHECK(fixture.is_idle());
}

TEST_CASE("router: a duplicate of an applied write gets the cached reply and is not reapplied") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.submit_and_append(make_put("1", "first"), 1, 1);
  fixture.commit({request_entry(make_put("1", "first"), 1, 1)});
  CHECK(fixture.replies() == reply_summaries{"ok 1"});
  fixture.submit(make_put("1", "second"));
  CHECK(fixture.replies() == reply_summaries{"ok 1"});
  CHECK(fixture.none_sent<raft::propose>());
  CHECK(fixture.value("k") == "first");
}

TEST_CASE("router: a read that reuses a write's id bypasses the reply cache") {
  router_fixture fixture;
  fixture.set_leader(self);
  const auto request = make_put("1", "a");
  fixture.submit_and_append(request, 1, 1);
  fixture.commit({request_entry(request, 1, 1)});
  CHECK(fixture.replies() == reply_summaries{"ok 1"});
  fixture.submit(make_get("1"));
  const auto requests = fixture.take<read_requests>();
  REQUIRE(requests.size() == 1);
  fixture.confirm_read(requests.front().ids.at(0));
  CHECK(fixture.replies() == reply_summaries{"ok 1=a"});
  CHECK(fixture.is_idle());
}

TEST_CASE("router: a write that completes while parked is not retried") {
  router_fixture fixture;
  fixture.set_leader(self, 2);
  fixture.submit(make_put("1"));
  fixture.reject_proposal(raft::reject_reason::busy);
  fixture.take_all();
  fixture.commit({request_entry(make_put("1"), 1, 1)}); // the client also sent it to the previous leader
  CHECK(fixture.replies() == reply_summaries{"ok 1"});
  fixture.tell(fixture.handles().router, backpressure_released{});
  CHECK(fixture.take_all().empty());
  CHECK(fixture.is_idle());
}

TEST_CASE("router: a write that another leader committed is not redirected") {
  router_fixture fixture;
  fixture.set_leader(self, 1);
  fixture.submit_and_append(make_put("1"), 5, 1);
  fixture.set_leader(other, 2);
  // The client retried on the new leader: its write is now at index 6, and index 5 is overwritten.
  fixture.commit({request_entry(make_put("2"), 4, 2)}, false);
  SUBCASE("committed in the batch that overwrites its entry") {
    fixture.commit({no_op(5, 2), request_entry(make_put("1"), 6, 2)}, false);
    fixture.report_leader_contact(other);
    CHECK(fixture.replies() == reply_summaries{"ok 1"});
  }
  SUBCASE("committed in a later batch") {
    fixture.commit({no_op(5, 2)}, false);
    fixture.commit({request_entry(make_put("1"), 6, 2)}, false);
    fixture.report_leader_contact(other);
    CHECK(fixture.replies() == reply_summaries{"ok 1"});
  }
  CHECK(fixture.is_idle());
}

TEST_CASE("router: a write that is in the log twice is applied and acknowledged once") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.commit({request_entry(make_put("1", "a"), 1, 1), request_entry(make_put("1", "b"), 2, 2)});
  CHECK(fixture.replies() == reply_summaries{"ok 1"});
  CHECK(fixture.value("k") == "a");
}

// ---- leadership changes

TEST_CASE("router: a new leader replies once for each inherited entry") {
  router_fixture fixture;
  fixture.set_leader(self, 2);
  fixture.commit({request_entry(make_put("1"), 1, 1), request_entry(make_put("2"), 2, 1), no_op(3, 2)});
  CHECK(fixture.replies() == reply_summaries{"ok 1", "ok 2"});
}

TEST_CASE("router: does not reply for entries that another leader committed") {
  router_fixture fixture;
  fixture.set_leader(self, 2);
  fixture.commit({request_entry(make_put("1"), 1, 1)}, false);
  CHECK(fixture.replies().empty());
  CHECK(fixture.value("k") == "v");
}

TEST_CASE("router: a follower applies entries without replying") {
  router_fixture fixture;
  fixture.set_leader(other);
  fixture.commit({request_entry(make_put("1"), 1, 1), no_op(2, 1), request_entry(make_put("2", "w"), 3, 1)},
                 false);
  CHECK(fixture.replies().empty());
  CHECK(fixture.value("k") == "w");
}

TEST_CASE(
    "router: a write that may still commit is neither redirected nor sent again when leadership is lost") {
  router_fixture fixture;
  fixture.set_leader(self, 1);
  fixture.submit_and_append(make_put("1"), 5, 1);
  fixture.set_leader(no_replica, 2);
  fixture.set_leader(other, 2);
  fixture.report_leader_contact(other);
  fixture.submit(make_put("1"));
  fixture.advance(10s);
  CHECK(fixture.take_all().empty());
  CHECK(fixture.actor.in_flight_count() == 1);
  SUBCASE("the new leader replies if it commits") {
    fixture.commit({request_entry(make_put("1"), 5, 1)}, false);
    CHECK(fixture.take_all().empty());
  }
  SUBCASE("this replica replies if it is re-elected") {
    fixture.set_leader(self, 3);
    fixture.commit({request_entry(make_put("1"), 5, 1), no_op(6, 3)}, true);
    CHECK(fixture.replies() == reply_summaries{"ok 1"});
  }
  CHECK(fixture.is_idle());
}

TEST_CASE("router: a write whose entry was overwritten is rerouted") {
  router_fixture fixture;
  fixture.set_leader(self, 1);
  fixture.submit_and_append(make_put("1"), 5, 1);
  fixture.submit_and_append(make_put("2"), 6, 1);
  SUBCASE("redirected after contact with the new leader") {
    fixture.set_leader(other, 2);
    fixture.commit({no_op(5, 2)}, false);
    CHECK(fixture.replies().empty());
    fixture.take_one<locate_leader>();
    fixture.report_leader_contact(other);
    // Includes the second write, although the log has not reached its index: terms never decrease.
    CHECK(fixture.replies() == reply_summaries{"redirect 1 to 0001", "redirect 2 to 0001"});
  }
  SUBCASE("proposed again if this replica is re-elected") {
    fixture.set_leader(other, 2);
    fixture.set_leader(self, 3);
    fixture.commit({no_op(5, 2), no_op(6, 3)});
    const auto retried = fixture.take_one<raft::propose>().requests;
    REQUIRE(retried.size() == 2);
    CHECK(retried[0] == encode_request(make_put("1")));
    fixture.accept_proposal(7, 3);
    fixture.accept_proposal(8, 3);
    fixture.commit({request_entry(make_put("1"), 7, 3), request_entry(make_put("2"), 8, 3)});
    CHECK(fixture.replies() == reply_summaries{"ok 1", "ok 2"});
  }
  CHECK(fixture.is_idle());
}

TEST_CASE("router: a re-elected leader retries no write before it commits an entry of its own term") {
  router_fixture fixture;
  fixture.set_leader(self, 1);
  fixture.submit_and_append(make_put("1"), 5, 1);
  fixture.set_leader(other, 2);
  fixture.set_leader(self, 3);
  fixture.commit({no_op(5, 2)}, false); // the commit index learned from its voters
  CHECK(fixture.take_all().empty());
  CHECK(fixture.actor.in_flight_count() == 1);
  SUBCASE("the log contains a duplicate") {
    fixture.commit({request_entry(make_put("1"), 6, 2), no_op(7, 3)});
    CHECK(fixture.replies() == reply_summaries{"ok 1"});
    CHECK(fixture.none_sent<raft::propose>());
  }
  SUBCASE("the log contains no duplicate") {
    fixture.commit({no_op(6, 3)});
    CHECK(fixture.take_one<raft::propose>().requests.size() == 1);
    fixture.accept_proposal(7, 3);
    fixture.commit({request_entry(make_put("1"), 7, 3)});
    CHECK(fixture.replies() == reply_summaries{"ok 1"});
  }
  CHECK(fixture.is_idle());
}

TEST_CASE("router: a pending write that was applied and evicted is not proposed again") {
  constexpr auto cache_capacity = actors::exactly_once::max_cached_per_client;
  std::uint64_t later = 0;
  SUBCASE("evicted") { later = cache_capacity; }
  SUBCASE("one request short of eviction") { later = cache_capacity - 1; }
  router_fixture fixture;
  fixture.set_leader(self, 1);
  fixture.submit_and_append(make_put("1"), 2 + later, 1);
  fixture.set_leader(other, 2);
  fixture.set_leader(self, 3);
  // The client also sent it to the leader of term 2, which replied.
  std::vector<raft::entry_ptr> entries{no_op(1, 2), request_entry(make_put("1"), 2, 2)};
  for (std::uint64_t i = 0; i < later; ++i)
    entries.push_back(request_entry(make_put(fmt::format("later {}", i)), 3 + i, 2));
  fixture.commit(std::move(entries), false);
  fixture.commit({no_op(3 + later, 3)});
  CHECK(fixture.none_sent<raft::propose>());
  CHECK(fixture.replies() == (later == cache_capacity ? reply_summaries{} : reply_summaries{"ok 1"}));
  CHECK(fixture.is_idle());
}

// ---- batching

TEST_CASE("router: forwards a flush to Raft after earlier proposals") {
  router_fixture fixture;
  fixture.set_leader(self);
  fixture.post(fixture.handles().router, make_put("m"), flush{});
  fixture.run();
  const auto messages = fixture.take_all();
  REQUIRE(messages.size() == 2);
  CHECK(std::holds_alternative<raft::propose>(messages[0]));
  CHECK(std::holds_alternative<flush>(messages[1]));
  CHECK(fixture.flush_path() == std::vector<std::string_view>{"raft"});
}

TEST_CASE("router: an answer of Raft to nothing that it has asked stops the replica") {
  router_fixture fixture;
  std::string expected;
  SUBCASE("an outcome") {
    fixture.accept_proposal(1, 1);
    expected = "router: Raft has reported the outcome of a write that was not proposed";
  }
  SUBCASE("a read") {
    fixture.confirm_read(7);
    expected = "router: Raft has answered the read 7, which does not await confirmation";
  }
  SUBCASE("an entry that it has applied") {
    fixture.commit({no_op(1, 1), no_op(1, 1)});
    expected = "router: entry 1 is committed after entry 1";
  }
  CHECK(fixture.stop_reasons == std::vector{expected});
}

} // namespace troupe::test::router_test
