// How the router takes and installs snapshots.

#include "test/actors/router_fixture.hpp"

namespace troupe::test::router_snapshot_test {

using namespace troupe::actors;

namespace {

install_snapshot snapshot_from_leader(std::uint64_t index, std::string data) {
  return {std::make_shared<raft::snapshot>(
              raft::snapshot{{index}, {2}, {{self, other}, {}}, raft::make_snapshot_data(std::move(data))}),
          true};
}

/// Acts as the log store until the router has no more parts to write.
void store_parts(router_fixture& fixture) {
  raft::memory_stager stager;
  for (bool has_written = true; std::exchange(has_written, false);) {
    fixture.advance({});
    for (auto& message : fixture.take<write_snapshot>()) {
      fixture.tell(fixture.handles().router, snapshot_written{stager.write(std::move(message.part))});
      has_written = true;
    }
  }
}

} // namespace

TEST_CASE("router: installing a snapshot replaces the state and resolves pending writes") {
  const auto remote_state = snapshot_after({{{"00F1", "1"}, {"SET", "k", "from the snapshot"}}});
  router_fixture fixture;
  fixture.set_leader(self, 1);
  fixture.submit_and_append(make_put("1"), 5, 1); // in the snapshot, so its leader has replied
  fixture.submit_and_append(make_put("2"), 6, 1); // not in it, although it covers the index
  fixture.submit_and_append(make_put("3"), 9, 1); // after the snapshot, but from an earlier term
  fixture.set_leader(other, 2);
  fixture.take_all();
  fixture.tell(fixture.handles().router, snapshot_from_leader(8, remote_state));
  CHECK(fixture.value("k") == "from the snapshot");
  fixture.report_leader_contact(other);
  CHECK(fixture.replies() == reply_summaries{"redirect 2 to 0001", "redirect 3 to 0001"});
  CHECK(fixture.is_idle());
  CHECK(fixture.stop_reasons.empty());
}

TEST_CASE("router: a write that may have been evicted from a snapshot is neither retried nor redirected") {
  auto remote_state = empty_state();
  apply(remote_state, {{"00F1", "1"}, {"APPEND", "k", "once"}});
  std::size_t count = 0;
  bool use_other_clients = false;
  SUBCASE("not evicted") {}
  SUBCASE("evicted by the same client") { count = actors::exactly_once::max_cached_per_client; }
  SUBCASE("evicted by other clients") {
    count = actors::exactly_once::max_clients;
    use_other_clients = true;
  }
  for (std::size_t i = 0; i < count; ++i)
    apply(remote_state,
          {{use_other_clients ? fmt::format("client {}", i) : "00F1", fmt::format("later {}", i)},
           {"SET", "x", ""}});
  REQUIRE((count == 0) == (remote_state.find_applied({"00F1", "1"}) != nullptr));
  router_fixture fixture;
  fixture.set_leader(self, 1);
  fixture.submit_and_append(make_put("1"), 5, 1);
  fixture.set_leader(other, 2);
  fixture.take_all();
  fixture.tell(fixture.handles().router, snapshot_from_leader(8 + count, snapshot_data(remote_state)));
  fixture.report_leader_contact(other);
  CHECK(fixture.replies().empty());
  fixture.set_leader(self, 3);
  CHECK(fixture.none_sent<raft::propose>());
  CHECK(fixture.is_idle());
}

TEST_CASE("router: installs a snapshot that takes several chunks, and continues after it") {
  router_fixture fixture({.snapshot_chunk_bytes = 1});
  fixture.commit({request_entry(make_put("1", "old"), 1, 1)}, false);
  const auto remote_state = snapshot_after({{{"c", "m"}, {"SET", "k", "from the snapshot"}}});
  fixture.tell(fixture.handles().router, snapshot_from_leader(8, remote_state));
  CHECK(snapshot_data(fixture.actor.state()) == remote_state);
  CHECK(fixture.stop_reasons.empty());
  fixture.commit({no_op(9, 2)}, false);
  CHECK(snapshot_data(fixture.actor.state()) == remote_state);
}

TEST_CASE("router: a malformed snapshot stops the replica") {
  router_fixture fixture;
  fixture.tell(fixture.handles().router, snapshot_from_leader(8, "no state"),
               role_changed{{raft::role_kind::follower, {2}, other}}, make_put("1"));
  REQUIRE(fixture.stop_reasons.size() == 1);
  CHECK(fixture.stop_reasons.front().find("cannot load snapshot at index 8: ") == 0);
  CHECK(fixture.take_all().empty());
}

TEST_CASE("router: takes a snapshot each time the byte threshold is reached") {
  router_fixture fixture({.snapshot_after_bytes = 150}); // each entry here is 66 bytes
  fixture.set_leader(other);
  fixture.commit({request_entry(make_put("1"), 1, 1), request_entry(make_put("2"), 2, 1)}, false);
  CHECK(fixture.none_sent<write_snapshot>());
  fixture.commit({request_entry(make_put("3", "x"), 3, 1)}, false);
  CHECK(fixture.none_sent<snapshot_taken>()); // not until the log store has it
  store_parts(fixture);
  const auto snapshot = fixture.take_one<snapshot_taken>();
  CHECK(snapshot.last_index == log_index{3});
  CHECK(snapshot.data->read() == snapshot_data(fixture.actor.state()));
  fixture.commit({request_entry(make_put("4"), 4, 1), request_entry(make_put("5"), 5, 1)}, false);
  CHECK(fixture.none_sent<write_snapshot>());
  fixture.commit({request_entry(make_put("6"), 6, 1)}, false);
  store_parts(fixture);
  CHECK(fixture.take_one<snapshot_taken>().last_index == log_index{6});
}

TEST_CASE("router: a chunked snapshot captures the state at the index that triggered it") {
  router_fixture fixture({.snapshot_after_bytes = 150, .snapshot_chunk_bytes = 40});
  fixture.set_leader(other);
  fixture.commit({request_entry(make_put("1", "x"), 1, 1), request_entry(make_put("2", "y"), 2, 1)}, false);
  const auto expected = snapshot_after({make_put("1", "x"), make_put("2", "y"), make_put("3", "z")});
  fixture.tell(fixture.handles().router, committed{{request_entry(make_put("3", "z"), 3, 1)}, false},
               committed{{request_entry(make_put("4", "w"), 4, 1)}, false});
  CHECK(fixture.timers() == 1); // the event loop can poll its socket here
  store_parts(fixture);
  const auto snapshot = fixture.take_one<snapshot_taken>();
  CHECK(snapshot.last_index == log_index{3});
  CHECK(snapshot.data->read() == expected);
  CHECK(snapshot.data->read() != snapshot_data(fixture.actor.state()));
}

TEST_CASE("router: installing a snapshot aborts the one in progress") {
  router_fixture fixture({.snapshot_after_bytes = 60, .snapshot_chunk_bytes = 1});
  fixture.set_leader(other);
  const auto remote_state = snapshot_after({{{"c", "m"}, {"SET", "k", "from the snapshot"}}});
  fixture.tell(fixture.handles().router, committed{{request_entry(make_put("1", "x"), 1, 1)}, false},
               snapshot_from_leader(8, remote_state));
  store_parts(fixture);
  CHECK(fixture.none_sent<snapshot_taken>());
  fixture.commit({request_entry(make_put("9", std::string(remote_state.size(), 'y')), 9, 2)}, false);
  store_parts(fixture);
  CHECK(fixture.take_one<snapshot_taken>().last_index == log_index{9});
}

TEST_CASE("router: a threshold of 0 disables snapshots") {
  router_fixture fixture({.snapshot_after_bytes = 0});
  for (std::uint64_t i = 1; i <= 100; ++i)
    fixture.commit({request_entry(make_put(std::to_string(i)), i, 1)}, false);
  CHECK(fixture.none_sent<write_snapshot>());
}

} // namespace troupe::test::router_snapshot_test
