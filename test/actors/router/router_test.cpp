// Request routing, backpressure, reads and deduplication in the router.

#include "test/actors/router/router_stage.hpp"

using namespace troupe;
using namespace troupe::test;
using namespace troupe::actors;

// ---- waiting for a leader

TEST_CASE("router: parks requests until a leader is known, then redirects them in order") {
  router_stage s;
  s.asks(put_of("1"));
  s.asks(get_of("2"));
  CHECK(s.all().empty());
  CHECK(s.actor.parked() == 2);
  s.leads(other);
  CHECK(s.answers() == answers_in_short{"redirect 1 to 0001", "redirect 2 to 0001"});
  CHECK(s.nothing_waits());
}

TEST_CASE("router: submits parked requests on becoming leader") {
  router_stage s;
  s.asks(put_of("1"));
  s.asks(get_of("2"));
  s.leads(self);
  CHECK(s.only<propose>().requests == std::vector{put_of("1")});
  s.only<read_requests>();
  CHECK(s.answers().empty());
}

TEST_CASE("router: sends nothing while there is no leader") {
  router_stage s;
  s.leads(other);
  s.leads(nobody, 2);
  s.asks(put_of("1"));
  s.advance(10s);
  CHECK(s.all().empty());
  CHECK(s.actor.parked() == 1);
}

TEST_CASE("router: requests beyond max_parked fail, and the others stay parked") {
  router_stage s({.max_parked = 2});
  for (const auto* mid : {"1", "2", "3"})
    s.asks(put_of(mid));
  const auto refused = std::get<client_fail>(s.only<client_answer>().reply);
  CHECK(refused.id.mid == "3");
  CHECK(refused.reason == "too many pending requests (2)");
  CHECK(s.actor.parked() == 2);
  SUBCASE("a failed request can be retried") {
    s.leads(other);
    CHECK(s.answers().size() == 2);
    s.asks(put_of("3"));
    s.lives(other);
    CHECK(s.answers() == answers_in_short{"redirect 3 to 0001"});
  }
}

TEST_CASE("router: enforces max_parked_bytes") {
  const auto bytes = std::string("00F1"
                                 "1"
                                 "SET"
                                 "k"
                                 "v")
                         .size();
  router_stage s({.max_parked_bytes = 2 * bytes});
  for (int round = 0; round < 2; ++round) {
    for (const auto* mid : {"1", "2", "3"})
      s.asks(put_of(mid));
    CHECK(s.answers() == answers_in_short{"fail 3"});
    s.leads(other, 1 + 2 * round);
    CHECK(s.answers().size() == 2);
    s.leads(nobody, 2 + 2 * round);
  }
}

// ---- rejections and backpressure

TEST_CASE("router: a rejected write is parked and retried when backpressure is released") {
  for (const auto why : {raft::refusal::busy, raft::refusal::handing_over}) {
    router_stage s;
    s.leads(self);
    s.asks(put_of("1"));
    s.heard<propose>();
    s.refuses("1", why);
    CHECK(s.all().empty());
    CHECK(s.actor.parked() == 1);
    s.tell(s.rooms().router, room_again{});
    CHECK(s.only<propose>().requests.at(0).id.mid == "1");
    CHECK(s.actor.parked() == 0);
  }
}

TEST_CASE("router: an oversized write fails with a reason") {
  router_stage s;
  s.leads(self);
  s.asks(put_of("1"));
  s.refuses("1", raft::refusal::too_large);
  CHECK(std::get<client_fail>(s.only<client_answer>().reply).reason == "request too large to replicate");
  CHECK(s.nothing_waits());
}

TEST_CASE("router: a write rejected after losing leadership waits for the next leader") {
  router_stage s;
  s.leads(self);
  s.asks(put_of("1"));
  s.leads(nobody, 2);
  s.refuses("1", raft::refusal::not_leader);
  CHECK(s.answers().empty());
  s.leads(other, 2);
  CHECK(s.answers() == answers_in_short{"redirect 1 to 0001"});
}

TEST_CASE("router: ignores the outcome of an unknown proposal") {
  router_stage s;
  s.leads(self);
  s.outcome("1", 1, 1);
  s.refuses("1", raft::refusal::busy);
  CHECK(s.all().empty());
  CHECK(s.nothing_waits());
}

// ---- reads

TEST_CASE("router: a confirmed read returns the applied state") {
  router_stage s;
  s.leads(self);
  s.commits({entry_of(put_of("1", "new"), 1, 1)});
  s.all();
  s.asks(get_of("2"));
  const auto id = s.only<read_requests>().ids.at(0);
  CHECK(s.answers().empty());
  s.may_read(id, s.now() + 1ns);
  CHECK(s.answers() == answers_in_short{"ok 2=new"});
  s.may_read(id);
  CHECK(s.all().empty());
}

TEST_CASE("router: a key that was never written reads as an empty value") {
  router_stage s;
  s.leads(self);
  s.asks(get_of("1"));
  s.may_read(s.only<read_requests>().ids.at(0));
  CHECK(s.answers() == answers_in_short{"ok 1="});
}

TEST_CASE("router: a read is resubmitted if its lease has expired") {
  router_stage s;
  s.leads(self);
  s.asks(get_of("1"));
  const auto id = s.only<read_requests>().ids.at(0);
  s.may_read(id, s.now());
  CHECK(s.answers().empty());
  CHECK(s.only<read_requests>().ids.at(0) == id);
  s.may_read(id, s.now() + 1ms);
  CHECK(s.answers() == answers_in_short{"ok 1="});
}

TEST_CASE("router: serves reads locally until the lease ends") {
  router_stage s;
  s.leads(self);
  s.asks(get_of("1"));
  s.may_read(s.only<read_requests>().ids.at(0), s.now() + 2ms);
  CHECK(s.answers() == answers_in_short{"ok 1="});
  s.commits({entry_of(put_of("2", "new"), 1, 1)});
  s.all();
  s.asks(get_of("3"));
  s.asks(get_of("4"));
  CHECK(s.answers() == answers_in_short{"ok 3=new", "ok 4=new"});
  CHECK(s.nothing_waits());
  SUBCASE("the lease expires") { s.advance(2ms); }
  SUBCASE("Raft revokes the lease") { s.tell(s.rooms().router, lease_over{}); }
  SUBCASE("the replica loses and regains leadership") {
    s.leads(nobody, 2);
    s.leads(self, 3);
  }
  s.asks(get_of("5"));
  CHECK(s.answers().empty());
  CHECK(s.only<read_requests>().ids.size() == 1);
}

TEST_CASE("router: a pending read that is retried under a lease gets one reply") {
  router_stage s;
  s.leads(self);
  s.asks(get_of("1"));
  const auto first = s.only<read_requests>().ids.at(0);
  s.asks(get_of("2"));
  const auto second = s.only<read_requests>().ids.at(0);
  s.may_read(first, s.now() + 2ms);
  CHECK(s.answers() == answers_in_short{"ok 1="});
  s.asks(get_of("2"));
  CHECK(s.answers() == answers_in_short{"ok 2="});
  s.may_read(second, s.now() + 2ms);
  CHECK(s.all().empty());
  CHECK(s.nothing_waits());
}

TEST_CASE("router: a ReadIndex confirmation grants no lease") {
  router_stage s;
  s.leads(self);
  s.asks(get_of("1"));
  s.may_read(s.only<read_requests>().ids.at(0));
  CHECK(s.answers() == answers_in_short{"ok 1="});
  s.asks(get_of("2"));
  CHECK(s.answers().empty());
  CHECK(s.only<read_requests>().ids.size() == 1);
}

TEST_CASE("router: a rejected read is rerouted") {
  router_stage s;
  s.leads(self);
  s.asks(get_of("1"));
  const auto id = s.only<read_requests>().ids.at(0);
  SUBCASE("redirected after losing leadership") {
    s.leads(nobody, 2);
    s.tell(s.rooms().router, reads_refused{{{id, raft::refusal::not_leader}}});
    CHECK(s.all().empty());
    s.leads(other, 2);
    CHECK(s.answers() == answers_in_short{"redirect 1 to 0001"});
  }
  SUBCASE("retried when backpressure is released") {
    s.tell(s.rooms().router, reads_refused{{{id, raft::refusal::busy}}});
    CHECK(s.all().empty());
    s.tell(s.rooms().router, room_again{});
    CHECK(s.only<read_requests>().ids.at(0) != id);
  }
  CHECK(s.actor.waiting() + s.actor.parked() <= 1);
}

// ---- deduplication

TEST_CASE("router: duplicates of a pending request share one reply") {
  router_stage s;
  SUBCASE("parked") {
    s.asks(put_of("1"));
    s.asks(put_of("1"));
    s.leads(other);
    CHECK(s.answers() == answers_in_short{"redirect 1 to 0001"});
  }
  SUBCASE("in the log") {
    s.leads(self);
    s.has_in_log(put_of("1"), 1, 1);
    s.asks(put_of("1"));
    CHECK(s.silent<propose>());
    s.commits({entry_of(put_of("1"), 1, 1)});
    CHECK(s.answers() == answers_in_short{"ok 1"});
  }
  SUBCASE("a read") {
    s.leads(self);
    s.asks(get_of("1"));
    s.asks(get_of("1"));
    s.may_read(s.only<read_requests>().ids.at(0));
    CHECK(s.answers() == answers_in_short{"ok 1="});
  }
  CHECK(s.nothing_waits());
}

TEST_CASE("router: a duplicate of an applied write gets the cached reply and is not reapplied") {
  router_stage s;
  s.leads(self);
  s.has_in_log(put_of("1", "first"), 1, 1);
  s.commits({entry_of(put_of("1", "first"), 1, 1)});
  CHECK(s.answers() == answers_in_short{"ok 1"});
  s.asks(put_of("1", "second"));
  CHECK(s.answers() == answers_in_short{"ok 1"});
  CHECK(s.silent<propose>());
  CHECK(s.value("k") == "first");
}

TEST_CASE("router: a read that reuses a write's id bypasses the reply cache") {
  router_stage s;
  s.leads(self);
  const auto r = put_of("1", "a");
  s.has_in_log(r, 1, 1);
  s.commits({entry_of(r, 1, 1)});
  CHECK(s.answers() == answers_in_short{"ok 1"});
  s.asks(get_of("1"));
  const auto asked = s.heard<read_requests>();
  REQUIRE(asked.size() == 1);
  s.may_read(asked.front().ids.at(0));
  CHECK(s.answers() == answers_in_short{"ok 1=a"});
  CHECK(s.nothing_waits());
}

TEST_CASE("router: a write that completes while parked is not retried") {
  router_stage s;
  s.leads(self, 2);
  s.asks(put_of("1"));
  s.refuses("1", raft::refusal::busy);
  s.all();
  s.commits({entry_of(put_of("1"), 1, 1)}); // the client also sent it to the previous leader
  CHECK(s.answers() == answers_in_short{"ok 1"});
  s.tell(s.rooms().router, room_again{});
  CHECK(s.all().empty());
  CHECK(s.nothing_waits());
}

TEST_CASE("router: a write that another leader committed is not redirected") {
  router_stage s;
  s.leads(self, 1);
  s.has_in_log(put_of("1"), 5, 1);
  s.leads(other, 2);
  // The client retried on the new leader: its write is now at index 6, and index 5 is overwritten.
  s.commits({entry_of(put_of("2"), 4, 2)}, false);
  SUBCASE("committed in the batch that overwrites its entry") {
    s.commits({no_op(5, 2), entry_of(put_of("1"), 6, 2)}, false);
    s.lives(other);
    CHECK(s.answers() == answers_in_short{"ok 1"});
  }
  SUBCASE("committed in a later batch") {
    s.commits({no_op(5, 2)}, false);
    s.commits({entry_of(put_of("1"), 6, 2)}, false);
    s.lives(other);
    CHECK(s.answers() == answers_in_short{"ok 1"});
  }
  CHECK(s.nothing_waits());
}

TEST_CASE("router: a write that is in the log twice is applied and acknowledged once") {
  router_stage s;
  s.leads(self);
  s.commits({entry_of(put_of("1", "a"), 1, 1), entry_of(put_of("1", "b"), 2, 2)});
  CHECK(s.answers() == answers_in_short{"ok 1"});
  CHECK(s.value("k") == "a");
}

// ---- leadership changes

TEST_CASE("router: a new leader replies once for each inherited entry") {
  router_stage s;
  s.leads(self, 2);
  s.commits({entry_of(put_of("1"), 1, 1), entry_of(put_of("2"), 2, 1), no_op(3, 2)});
  CHECK(s.answers() == answers_in_short{"ok 1", "ok 2"});
}

TEST_CASE("router: does not reply for entries that another leader committed") {
  router_stage s;
  s.leads(self, 2);
  s.commits({entry_of(put_of("1"), 1, 1)}, false);
  CHECK(s.answers().empty());
  CHECK(s.value("k") == "v");
}

TEST_CASE("router: a follower applies entries without replying") {
  router_stage s;
  s.leads(other);
  s.commits({entry_of(put_of("1"), 1, 1), no_op(2, 1), entry_of(put_of("2", "w"), 3, 1)}, false);
  CHECK(s.answers().empty());
  CHECK(s.value("k") == "w");
}

TEST_CASE(
    "router: a write that may still commit is neither redirected nor sent again when leadership is lost") {
  router_stage s;
  s.leads(self, 1);
  s.has_in_log(put_of("1"), 5, 1);
  s.leads(nobody, 2);
  s.leads(other, 2);
  s.lives(other);
  s.asks(put_of("1"));
  s.advance(10s);
  CHECK(s.all().empty());
  CHECK(s.actor.waiting() == 1);
  SUBCASE("the new leader replies if it commits") {
    s.commits({entry_of(put_of("1"), 5, 1)}, false);
    CHECK(s.all().empty());
  }
  SUBCASE("this replica replies if it is re-elected") {
    s.leads(self, 3);
    s.commits({entry_of(put_of("1"), 5, 1), no_op(6, 3)}, true);
    CHECK(s.answers() == answers_in_short{"ok 1"});
  }
  CHECK(s.nothing_waits());
}

TEST_CASE("router: a write whose entry was overwritten is rerouted") {
  router_stage s;
  s.leads(self, 1);
  s.has_in_log(put_of("1"), 5, 1);
  s.has_in_log(put_of("2"), 6, 1);
  SUBCASE("redirected after contact with the new leader") {
    s.leads(other, 2);
    s.commits({no_op(5, 2)}, false);
    CHECK(s.answers().empty());
    s.only<locate_leader>();
    s.lives(other);
    // Includes the second write, although the log has not reached its index: terms never decrease.
    CHECK(s.answers() == answers_in_short{"redirect 1 to 0001", "redirect 2 to 0001"});
  }
  SUBCASE("proposed again if this replica is re-elected") {
    s.leads(other, 2);
    s.leads(self, 3);
    s.commits({no_op(5, 2), no_op(6, 3)});
    const auto again = s.only<propose>().requests;
    REQUIRE(again.size() == 2);
    CHECK(again[0].id.mid == "1");
    s.outcome("1", 7, 3);
    s.outcome("2", 8, 3);
    s.commits({entry_of(put_of("1"), 7, 3), entry_of(put_of("2"), 8, 3)});
    CHECK(s.answers() == answers_in_short{"ok 1", "ok 2"});
  }
  CHECK(s.nothing_waits());
}

TEST_CASE("router: a re-elected leader retries no write before it commits an entry of its own term") {
  router_stage s;
  s.leads(self, 1);
  s.has_in_log(put_of("1"), 5, 1);
  s.leads(other, 2);
  s.leads(self, 3);
  s.commits({no_op(5, 2)}, false); // the commit index learned from its voters
  CHECK(s.all().empty());
  CHECK(s.actor.waiting() == 1);
  SUBCASE("the log contains a duplicate") {
    s.commits({entry_of(put_of("1"), 6, 2), no_op(7, 3)});
    CHECK(s.answers() == answers_in_short{"ok 1"});
    CHECK(s.silent<propose>());
  }
  SUBCASE("the log contains no duplicate") {
    s.commits({no_op(6, 3)});
    CHECK(s.only<propose>().requests.size() == 1);
    s.outcome("1", 7, 3);
    s.commits({entry_of(put_of("1"), 7, 3)});
    CHECK(s.answers() == answers_in_short{"ok 1"});
  }
  CHECK(s.nothing_waits());
}

TEST_CASE("router: a pending write that was applied and evicted is not proposed again") {
  constexpr auto forgotten_after = actors::exactly_once::max_remembered_per_client;
  std::uint64_t later = 0;
  SUBCASE("evicted") { later = forgotten_after; }
  SUBCASE("one request short of eviction") { later = forgotten_after - 1; }
  router_stage s;
  s.leads(self, 1);
  s.has_in_log(put_of("1"), 2 + later, 1);
  s.leads(other, 2);
  s.leads(self, 3);
  // The client also sent it to the leader of term 2, which replied.
  std::vector<raft::entry_ptr> entries{no_op(1, 2), entry_of(put_of("1"), 2, 2)};
  for (std::uint64_t i = 0; i < later; ++i)
    entries.push_back(entry_of(put_of(fmt::format("later {}", i)), 3 + i, 2));
  s.commits(std::move(entries), false);
  s.commits({no_op(3 + later, 3)});
  CHECK(s.silent<propose>());
  CHECK(s.answers() == (later == forgotten_after ? answers_in_short{} : answers_in_short{"ok 1"}));
  CHECK(s.nothing_waits());
}

// ---- batching

TEST_CASE("router: forwards a flush to Raft after earlier proposals") {
  router_stage s;
  s.leads(self);
  s.post(s.rooms().router, put_of("m"), flush{});
  s.run();
  const auto heard = s.all();
  REQUIRE(heard.size() == 2);
  CHECK(std::holds_alternative<propose>(heard[0]));
  CHECK(std::holds_alternative<flush>(heard[1]));
  CHECK(s.flush_way() == std::vector<std::string_view>{"raft"});
}

TEST_CASE("router: a batch of requests reaches Raft as a batch") {
  router_stage s;
  s.leads(self, 1);
  s.tell(s.rooms().router,
         client_requests{{put_of("1"), get_of("2"), put_of("1"), put_of("3"), get_of("4")}});
  const auto proposals = s.only<propose>().requests;
  REQUIRE(proposals.size() == 2); // one request was a duplicate
  CHECK(proposals[0].id.mid == "1");
  CHECK(proposals[1].id.mid == "3");
  CHECK(s.only<read_requests>().ids.size() == 2);
}
