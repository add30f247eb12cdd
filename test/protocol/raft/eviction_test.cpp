// The bounded log cache: evicted entries are read back from storage.

#include "test/support/core_fixture.hpp"

namespace troupe::test::eviction_test {

TEST_SUITE_BEGIN("log eviction");

namespace {

/// Three replicas that cache no entry longer than necessary.
struct evicting_cluster : core_cluster {
  evicting_cluster() : core_cluster(3, {.max_cached_bytes = 0}) {}

  void commit(int count) {
    for (int n = 0; n < count; ++n)
      step(leading, raft::propose{{make_put(std::to_string(n))}});
    REQUIRE(run_until([&] { return core(leading).commit_index() == core(leading).log().last_index(); }));
  }
  void await_catch_up(std::size_t node) {
    REQUIRE(run_until([&] { return core(node).commit_index() == core(leading).log().last_index(); }));
  }

  std::size_t leading = elect();
  std::size_t lagging = (leading + 1) % 3;
};

} // namespace

TEST_CASE("an entry is evicted only once it is committed and stored") {
  raft::stored_state recovered;
  recovered.source = std::make_shared<entry_store>();
  core_fixture node(3, {.max_cached_bytes = 0}, recovered);
  node.auto_persist = false;
  node.receive(1, make_append(1, 1, {}, 3, entries_with_terms({1, 1, 1, 1})));
  CHECK(node->log().first_cached_index() == log_index{1});
  node.step(raft::stored{{2}, {1}});
  CHECK(node->log().first_cached_index() == log_index{3});
  node.step(raft::stored{{4}, {1}});
  CHECK(node->log().first_cached_index() == log_index{4});
}

TEST_CASE("nothing is evicted if the storage cannot read entries back") {
  core_fixture node(3, {.max_cached_bytes = 0});
  node.receive(1, make_append(1, 1, {}, 3, entries_with_terms({1, 1, 1})));
  CHECK(node->log().first_cached_index() == log_index{1});
}

TEST_CASE_FIXTURE(evicting_cluster, "a lagging follower is served from storage, without a snapshot") {
  crash(lagging);
  commit(50);
  SUBCASE("from the uncompacted log") {}
  SUBCASE("from the entries that compaction kept") {
    step(leading, raft::compact{core(leading).commit_index(), raft::make_snapshot_data("state"), 51});
  }
  CHECK(core(leading).log().cached_bytes() == 0);
  restart(lagging);
  await_catch_up(lagging);
  CHECK((*this)[leading].source->reads > 0);
  CHECK((*this)[lagging].disk.snapshot == nullptr);
  CHECK((*this)[lagging].applied == (*this)[leading].applied);
}

TEST_CASE_FIXTURE(evicting_cluster, "a leader that cannot read its storage for a while keeps leading") {
  crash(lagging);
  commit(50);
  auto& storage = *(*this)[leading].source;
  storage.is_readable = false;
  storage.reads = 0;
  restart(lagging);
  REQUIRE(run_until([&] { return storage.reads >= 10; }));
  CHECK(core(lagging).known_leader() == core(leading).self());
  commit(1);
  storage.is_readable = true;
  await_catch_up(lagging);
  CHECK((*this)[lagging].applied == (*this)[leading].applied);
}

TEST_CASE_FIXTURE(evicting_cluster,
                  "a replica that restarts with evicted entries applies each of them once") {
  commit(20);
  await_catch_up(lagging);
  commit(1); // persists the commit index
  await_catch_up(lagging);
  restart(lagging);
  REQUIRE(core(lagging).log().first_cached_index() > log_index{20});
  commit(1);
  await_catch_up(lagging);
  CHECK((*this)[lagging].applied == (*this)[leading].applied);
}

TEST_CASE("a restart restores the terms and the configuration of evicted entries") {
  const std::vector<std::uint64_t> terms{1, 1, 2, 2, 2, 4, 4, 4};
  auto recovered = make_stored_state(4, no_replica, terms);
  recovered.entries[3] = std::make_shared<raft::entry>(raft::entry{{2}, {4}, voters(4)});
  recovered.commit = {7};
  recovered.source = std::make_shared<entry_store>();
  evict_committed(recovered);
  core_fixture node(3, {}, recovered);
  CHECK(node->active_configuration() == voters(4));
  for (std::uint64_t index = 1; index <= terms.size(); ++index)
    CHECK(node->log().term_at({index}) == term_number{terms[index - 1]});
  node.step(raft::deadline_passed{});
  CHECK(node.effects.replay_up_to == log_index{6});
  REQUIRE(node.effects.committed.size() == 1);
  CHECK(node.effects.committed.front()->index == log_index{7});
  CHECK_FALSE(node.step(raft::deadline_passed{}).replay_up_to);
}

TEST_SUITE_END();

} // namespace troupe::test::eviction_test
