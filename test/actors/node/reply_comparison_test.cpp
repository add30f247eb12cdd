// The parts of the comparison of replies, each by itself.

#include "actors/node/applier/node_state.hpp"
#include "actors/node/applier/replay_check.hpp"
#include "actors/node/supervisor/upgrade_tracker.hpp"
#include "actors/state/key_value_store.hpp"
#include "protocol/node_entries.hpp"

#include <doctest/doctest.h>

namespace troupe::test::reply_comparison_test {

using namespace std::chrono_literals;

namespace {

const std::vector<cluster::initial_member> founders{
    {{0}, "a", "127.0.0.1:1", 2}, {{1}, "b", "127.0.0.1:2", 3}, {{2}, "c", "127.0.0.1:3", 3}};

/// The leader of three members, all of which have passed a mark at index 10.
struct leader {
  leader() { log.voters = members.configuration().voters; }
  member_report& vote(std::uint16_t id, std::uint64_t hash) {
    return reports[{id}] = {.applied = {10},
                            .stored = {10},
                            .program_version = 2,
                            .cluster_version = 2,
                            .replies = {{.mark = {10}, .last_write = {9}, .marked = hash}, log_index{}}};
  }
  std::optional<upgrade_entry> poll(duration later = {}) {
    return planner.poll(reports, members, log, now = now + later, has_one_program);
  }
  static upgrade_entry record(std::optional<std::uint64_t> hash) { return reply_record{{10}, hash}; }

  actors::upgrade_planner planner;
  actors::member_reports reports;
  actors::node_members members{founders};
  actors::log_progress log;
  instant now;
  bool has_one_program = true;
};

raft::entry entry_of(std::uint64_t index, const upgrade_entry& content) {
  return {{1}, {index}, encode_upgrade_entry(content)};
}

} // namespace

TEST_CASE_FIXTURE(leader, "upgrade planner: only a majority of the voters' own hashes outvotes a member") {
  vote(0, 1);
  vote(7, 1); // a learner
  CHECK_FALSE(poll(1h));
  vote(1, 2);
  CHECK_FALSE(poll());
  SUBCASE("the third decides") {
    vote(2, 2);
    CHECK(poll() == record(2));
  }
  SUBCASE("the third has inherited its hash") {
    vote(2, 1).replies.is_second_hand = true;
    CHECK(poll() == record(std::nullopt));
  }
  SUBCASE("the third is silent, or abstains") {
    vote(2, 1).replies.abstains = true;
    CHECK_FALSE(poll(999ms));
    CHECK(poll(1ms) == record(std::nullopt));
  }
  SUBCASE("the third is catching up") {
    vote(2, 0).replies.hashes = {};
    CHECK_FALSE(poll(9s));
    CHECK(poll(1s) == record(std::nullopt));
  }
}

TEST_CASE_FIXTURE(leader, "upgrade planner: no tie is recorded while the programs differ") {
  has_one_program = false;
  vote(0, 1);
  vote(1, 2);
  CHECK_FALSE(poll());
  CHECK_FALSE(poll(1h));
  vote(1, 1).replies.is_second_hand = true;
  CHECK(poll() == record(1));
}

TEST_CASE_FIXTURE(leader, "upgrade planner: a vote counts only once its witnesses agree") {
  vote(0, 1);
  vote(1, 1).witnesses = {{{2}}};
  CHECK_FALSE(poll());
  CHECK_FALSE(poll(1h));
  vote(2, 1).replies.is_second_hand = true;
  CHECK(poll() == record(1));
}

TEST_CASE_FIXTURE(leader, "upgrade planner: a proposal is repeated only if a member has passed its place") {
  vote(0, 1);
  vote(1, 1).replies.is_second_hand = true;
  log.last = {11};
  CHECK(poll() == record(1));
  CHECK_FALSE(poll(1s));
  CHECK_FALSE(poll(1h));
  reports[{1}].applied = {11};
  CHECK(poll() == record(1));
}

TEST_CASE_FIXTURE(leader, "upgrade planner: a mark follows writes, once a second or for a node that waits") {
  auto& replies = vote(0, 0).replies;
  replies.hashes.recorded = {10};
  CHECK_FALSE(poll(1h));
  replies.hashes.last_write = {11};
  CHECK(poll() == upgrade_entry(reply_mark{{10}}));
  replies.hashes = {.recorded = {12}, .mark = {12}, .last_write = {14}};
  CHECK_FALSE(poll(999ms));
  replies.replay_end = log_index{14};
  CHECK(poll() == upgrade_entry(reply_mark{{12}}));
}

TEST_CASE_FIXTURE(leader, "upgrade planner: the version rises when all members have it, and are compared") {
  for (std::uint16_t id = 0; id < 3; ++id) {
    CHECK((reports.empty() || !poll()));
    auto& report = vote(id, 0);
    report.replies.hashes.recorded = {10};
    report.program_version = 3U + id;
  }
  reports[{2}].replies.replay_end.reset();
  CHECK_FALSE(poll());
  reports[{2}].replies.replay_end = log_index{9};
  CHECK(poll() == upgrade_entry(raise_version{3, {2}}));
}

TEST_CASE("node state: the version begins at the lowest founder's, and rises unless a member has joined") {
  actors::node_state state(actors::make_key_value_store, 3);
  state.set_founders(founders);
  CHECK(state.version() == 2);
  state.apply_control_entry(entry_of(1, raise_version{3, {1}}));
  CHECK(state.version() == 2);
  state.apply_control_entry(entry_of(2, raise_version{3, {2}}));
  state.apply_control_entry(entry_of(3, raise_version{2, {2}}));
  CHECK(state.version() == 3);
  CHECK_THROWS_WITH(state.apply_control_entry(entry_of(4, raise_version{4, {2}})),
                    doctest::Contains("node_options.version is 3, but the cluster has version 4"));
}

TEST_CASE("reply ledger: each range is compared once, whatever is repeated") {
  actors::reply_ledger right, wrong;
  for (auto* const ledger : {&right, &wrong}) {
    ledger->on_reply({1}, ledger == &right ? "a" : "b");
    ledger->on_mark({{0}}, {2});
    ledger->on_reply({3}, "c");
    ledger->on_mark({{2}}, {4}); // before the record
  }
  const reply_record record{{2}, right.hashes().marked};
  CHECK_FALSE(right.on_record(record, {}));
  CHECK(wrong.on_record(record, {}) == actors::index_range{{0}, {2}});
  CHECK_FALSE(right.on_record(record, {}));
  right.on_mark({{0}}, {7});
  CHECK(right.hashes() == wrong.hashes());
}

TEST_CASE("reply ledger: states without hashes agree from the first mark, wherever they have begun") {
  auto early = actors::reply_ledger::without_hashes(), late = early;
  early.on_reply({5}, "a");
  for (auto* const ledger : {&early, &late})
    ledger->on_mark({{0}}, {6});
  CHECK(early.hashes() == late.hashes());
  CHECK_FALSE(early.hashes().awaits_record());
  early.on_reply({7}, "a");
  CHECK(early.hashes() != late.hashes());
}

TEST_CASE("replay check: a record that is not committed holds a wrong replay back, and no right one") {
  raft::stored_state log;
  log.entries = {std::make_shared<raft::entry>(entry_of(2, reply_mark{})),
                 std::make_shared<raft::entry>(entry_of(3, reply_record{{2}, 7}))};
  log.commit = {2};
  for (const std::uint64_t hash : {7U, 8U}) {
    const reply_hashes hashes{.mark = {2}, .last_write = {1}, .marked = hash};
    actors::replay_check check(log, {});
    CHECK_FALSE(check.allows_snapshot({1}));
    CHECK(check.vote(hashes).report.abstains);
    check.on_entry({2}, hashes);
    CHECK(check.allows_snapshot({2}) == (hash == 7));
    CHECK(check.vote(hashes).report.abstains == (hash == 8));
  }
  const actors::replay_check other_term(log, {{{3}, {2}}});
  CHECK(log.commit.value == 2);
  const actors::replay_check same_term(log, {{{3}, {1}}});
  CHECK(log.commit.value == 3);
}

TEST_CASE("replay check: a majority's record overrides a stored hash once it covers the differing replies") {
  raft::stored_state log;
  actors::replay_check check(log, {.confirmed = {{3}, {1}, 0, 7}});
  check.on_entry({3}, {.last_write = {3}, .running = 8});
  check.on_entry({4}, {.recorded = {2}, .mark = {2}, .last_write = {3}});
  CHECK(check.doubt().has_value());
  check.on_entry({6}, {.recorded = {5}, .mark = {5}, .last_write = {3}});
  CHECK_FALSE(check.doubt().has_value());
  CHECK(check.allows_snapshot({6}));
}

TEST_CASE(
    "upgrade tracker: the report of a lost peer does not count, because it may run another program now") {
  actors::node_view node{
      .identity = {}, .self = {0}, .session = {}, .members = actors::node_members(founders)};
  actors::log_progress log;
  log.voters = {{0}, {1}, {2}};
  actors::upgrade_tracker tracker(node, log);
  node.health.reports[{1}] = {};
  CHECK(tracker.is_reported_by_majority({}));
  tracker.note_lost_peers(actors::admission(node.identity, node.members, node.connections));
  CHECK_FALSE(tracker.is_reported_by_majority({}));
  tracker.on_report({1});
  CHECK(tracker.is_reported_by_majority({}));
}

} // namespace troupe::test::reply_comparison_test
