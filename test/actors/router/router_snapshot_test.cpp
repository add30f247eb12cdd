// How the router takes and installs snapshots.

#include "test/actors/router/router_stage.hpp"

using namespace troupe;
using namespace troupe::test;
using namespace troupe::actors;

TEST_CASE("router: installing a snapshot replaces the state and resolves pending writes") {
  const auto elsewhere = state_after({{{"00F1", "1"}, {"SET", "k", "from the snapshot"}}});
  router_stage s;
  s.leads(self, 1);
  s.has_in_log(put_of("1"), 5, 1); // in the snapshot, so its leader has replied
  s.has_in_log(put_of("2"), 6, 1); // not in it, although it covers the index
  s.has_in_log(put_of("3"), 9, 1); // after the snapshot, but from an earlier term
  s.leads(other, 2);
  s.all();
  s.tell(s.rooms().router, install_snapshot{std::make_shared<raft::snapshot>(
                               raft::snapshot{{8}, {2}, {{self, other}, {}}, elsewhere})});
  CHECK(s.value("k") == "from the snapshot");
  s.lives(other);
  CHECK(s.answers() == answers_in_short{"redirect 2 to 0001", "redirect 3 to 0001"});
  CHECK(s.nothing_waits());
  CHECK(s.stops.empty());
}

TEST_CASE("router: a write that may have been evicted from a snapshot is neither retried nor redirected") {
  auto elsewhere = empty_state();
  apply(elsewhere, {{"00F1", "1"}, {"APPEND", "k", "once"}});
  std::size_t count = 0;
  bool others = false;
  SUBCASE("not evicted") {}
  SUBCASE("evicted by the same client") { count = actors::exactly_once::max_remembered_per_client; }
  SUBCASE("evicted by other clients") {
    count = actors::exactly_once::max_clients;
    others = true;
  }
  for (std::size_t i = 0; i < count; ++i)
    apply(elsewhere,
          {{others ? fmt::format("client {}", i) : "00F1", fmt::format("later {}", i)}, {"SET", "x", ""}});
  REQUIRE((count == 0) == elsewhere.remembered({"00F1", "1"}).has_value());
  router_stage s;
  s.leads(self, 1);
  s.has_in_log(put_of("1"), 5, 1);
  s.leads(other, 2);
  s.all();
  s.tell(s.rooms().router, install_snapshot{std::make_shared<raft::snapshot>(
                               raft::snapshot{{8 + count}, {2}, {{self, other}, {}}, text_of(elsewhere)})});
  s.lives(other);
  CHECK(s.answers().empty());
  s.leads(self, 3);
  CHECK(s.silent<propose>());
  CHECK(s.nothing_waits());
}

TEST_CASE("router: installs an already parsed snapshot from its reader") {
  router_stage s;
  s.commits({entry_of(put_of("1", "old"), 1, 1)}, false);
  const auto elsewhere = state_after({{{"c", "m"}, {"SET", "k", "from the snapshot"}}});
  const std::shared_ptr<raft::snapshot_reader> reader = empty_state().make_reader();
  REQUIRE_FALSE(reader->read(elsewhere, true).has_value());
  s.tell(s.rooms().router, install_snapshot{std::make_shared<raft::snapshot>(
                                                raft::snapshot{{8}, {2}, {{self, other}, {}}, "ignored"}),
                                            reader});
  CHECK(text_of(s.actor.state()) == elsewhere);
  CHECK(s.stops.empty());
  s.commits({no_op(9, 2)}, false);
  CHECK(text_of(s.actor.state()) == elsewhere);
}

TEST_CASE("router: a malformed snapshot stops the replica") {
  router_stage s;
  s.tell(s.rooms().router,
         install_snapshot{std::make_shared<raft::snapshot>(raft::snapshot{{8}, {2}, {}, "no state"})},
         standing_changed{{raft::role_kind::follower, {2}, other}}, put_of("1"));
  REQUIRE(s.stops.size() == 1);
  CHECK(s.stops.front().find("cannot load snapshot at index 8: ") == 0);
  CHECK(s.all().empty());
}

TEST_CASE("router: takes a snapshot each time the byte threshold is reached") {
  router_stage s({.snapshot_after_bytes = 150}); // each entry here is 66 bytes
  s.leads(other);
  s.commits({entry_of(put_of("1"), 1, 1), entry_of(put_of("2"), 2, 1)}, false);
  CHECK(s.silent<state_saved>());
  s.commits({entry_of(put_of("3", "x"), 3, 1)}, false);
  const auto saved = s.only<state_saved>();
  CHECK(saved.last_index == log_index{3});
  CHECK(saved.data == text_of(s.actor.state()));
  s.commits({entry_of(put_of("4"), 4, 1), entry_of(put_of("5"), 5, 1)}, false);
  CHECK(s.silent<state_saved>());
  s.commits({entry_of(put_of("6"), 6, 1)}, false);
  CHECK(s.only<state_saved>().last_index == log_index{6});
}

TEST_CASE("router: a chunked snapshot captures the state at the index that triggered it") {
  router_stage s({.snapshot_after_bytes = 150, .save_at_once_bytes = 40});
  s.leads(other);
  s.commits({entry_of(put_of("1", "x"), 1, 1), entry_of(put_of("2", "y"), 2, 1)}, false);
  const auto then = state_after({put_of("1", "x"), put_of("2", "y"), put_of("3", "z")});
  s.tell(s.rooms().router, committed{{entry_of(put_of("3", "z"), 3, 1)}, false},
         committed{{entry_of(put_of("4", "w"), 4, 1)}, false});
  CHECK(s.silent<state_saved>()); // the event loop can poll its socket here
  CHECK(s.timers() == 1);
  s.advance({});
  const auto saved = s.only<state_saved>();
  CHECK(saved.last_index == log_index{3});
  CHECK(saved.data == then);
  CHECK(saved.data != text_of(s.actor.state()));
}

TEST_CASE("router: installing a snapshot aborts the one in progress") {
  router_stage s({.snapshot_after_bytes = 60, .save_at_once_bytes = 1});
  s.leads(other);
  const auto elsewhere = state_after({{{"c", "m"}, {"SET", "k", "from the snapshot"}}});
  s.tell(s.rooms().router, committed{{entry_of(put_of("1", "x"), 1, 1)}, false},
         install_snapshot{
             std::make_shared<raft::snapshot>(raft::snapshot{{8}, {2}, {{self, other}, {}}, elsewhere})});
  s.advance({});
  CHECK(s.silent<state_saved>());
  s.commits({entry_of(put_of("9", "y"), 9, 2)}, false);
  s.advance({});
  CHECK(s.only<state_saved>().last_index == log_index{9});
}

TEST_CASE("router: a threshold of 0 disables snapshots") {
  router_stage s({.snapshot_after_bytes = 0});
  for (std::uint64_t i = 1; i <= 100; ++i)
    s.commits({entry_of(put_of(std::to_string(i)), i, 1)}, false);
  CHECK(s.silent<state_saved>());
}
