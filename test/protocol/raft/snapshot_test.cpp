// Snapshots: section 7.

#include "test/support/core_fixture.hpp"

namespace troupe::test::snapshot_test {

using raft::role_kind;

TEST_SUITE_BEGIN("snapshots");

namespace {

/// A leader that has compacted its log up to index 4, and knows that the log of replica 1 is empty.
core_fixture leader_with_snapshot(const std::string& data, std::size_t size = 3,
                                  const raft::options& opts = {}) {
  auto recovered = make_stored_state(1, no_replica);
  recovered.snapshot = std::make_shared<raft::snapshot>(
      raft::snapshot{{4}, {1}, voters(size), raft::make_snapshot_data(data)});
  core_fixture node(size, opts, recovered);
  node.campaign();
  node.receive(1, vote_reply{{2}, true, {}});
  node.receive(1, make_rejected(2, node.only_sent<append_request>(1).sequence.value, 0, 1));
  return node;
}

} // namespace

// ---- receiving

TEST_CASE("pitfall 18: a delayed snapshot does not truncate a longer log") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 0, entries_with_terms({1, 1, 1, 1, 1})));
  node.receive(1, make_chunk(1, 2, {3, 1}, 0, "state", true));
  CHECK(node->log().last_index() == log_index{5});
  CHECK(node.effects.install_snapshot == nullptr);
  CHECK(node.effects.write.empty());
  CHECK(node.only_sent<snapshot_reply>(1).match == log_index{3});
  // A snapshot covers only committed entries, and the log matches it.
  CHECK(node->commit_index() == log_index{3});
}

TEST_CASE("pitfall 18: a snapshot replaces a conflicting or shorter log") {
  core_fixture node(3, {}, make_stored_state(1, no_replica, {1, 1, 1, 1, 1}));
  SUBCASE("conflicting") { node.receive(1, make_chunk(2, 1, {4, 2}, 0, "state", true)); }
  SUBCASE("shorter") { node.receive(1, make_chunk(2, 1, {9, 2}, 0, "state", true)); }
  REQUIRE(node.effects.install_snapshot != nullptr);
  CHECK(node.effects.install_snapshot->data->read() == "state");
  CHECK(node.effects.write.snapshot == node.effects.install_snapshot);
  CHECK(node->log().last_index() == node.effects.install_snapshot->last_index);
  CHECK(node->commit_index() == node.effects.install_snapshot->last_index);
}

TEST_CASE("pitfall 18: an append whose previous entry is not known is rejected") {
  core_fixture node(3, {}, make_stored_state(1, no_replica, {1}));
  SUBCASE("even if its term is 0") { node.receive(1, make_append(1, 1, {5, 0}, 0, {make_log_entry(1, 6)})); }
  SUBCASE("past the end of the log") {
    node.receive(1, make_append(1, 1, {5, 1}, 0, {make_log_entry(1, 6)}));
  }
  CHECK(node->log().last_index() == log_index{1});
  CHECK(node.only_sent<append_rejected>(1).conflict_index == log_index{2});
}

TEST_CASE("pitfall 18: an append that overlaps the snapshot adds only the later entries") {
  core_fixture node;
  node.receive(1, make_chunk(1, 1, {3, 1}, 0, "state", true));
  node.receive(
      1, make_append(1, 2, {1, 1}, 0, {make_log_entry(1, 2), make_log_entry(1, 3), make_log_entry(1, 4)}));
  CHECK(node->log().first_index() == log_index{4});
  CHECK(node->log().last_index() == log_index{4});
  CHECK(node.only_sent<append_accepted>(1).match == log_index{4});
}

TEST_CASE("pitfall 18: an append that conflicts with the snapshot is rejected") {
  core_fixture node;
  node.receive(1, make_chunk(5, 1, {3, 5}, 0, "state", true));
  node.receive(1, make_append(5, 2, {2, 1}, 0, {make_log_entry(1, 3), make_log_entry(2, 4)}));
  CHECK(node.effects.input_error == "append conflicts with the snapshot");
  CHECK(node->log().last_index() == log_index{3});
  node.receive(1, make_append(5, 3, {2, 1}, 0, {make_log_entry(5, 3), make_log_entry(5, 4)}));
  CHECK_FALSE(node.effects.input_error.has_value());
  CHECK(node->log().last_index() == log_index{4});
}

TEST_CASE("lost, duplicated and reordered chunks are tolerated") {
  core_fixture node;
  node.receive(1, make_chunk(1, 1, {9, 1}, 5, "late", false));
  CHECK(node.only_sent<snapshot_reply>(1).next_offset == 0);
  node.receive(1, make_chunk(1, 2, {9, 1}, 0, "early", false));
  CHECK(node.only_sent<snapshot_reply>(1).next_offset == 5);
  node.receive(1, make_chunk(1, 2, {9, 1}, 0, "early", false));
  CHECK(node.only_sent<snapshot_reply>(1).next_offset == 5);
  node.receive(1, make_chunk(1, 3, {9, 1}, 5, "late", true));
  CHECK(node.only_sent<snapshot_reply>(1).next_offset == 9);
  REQUIRE(node.effects.install_snapshot != nullptr);
  CHECK(node.effects.install_snapshot->data->read() == "earlylate");
}

TEST_CASE("a snapshot is installed and acknowledged only once storage has all of it") {
  core_fixture node;
  node.auto_persist = false;
  node.receive(1, make_chunk(1, 1, {9, 1}, 0, "state", true));
  REQUIRE(node.effects.write.received_part);
  CHECK(node.effects.write.received_part->data == "state");
  CHECK(node.effects.write.snapshot == nullptr);
  node.receive(1, make_chunk(1, 2, {9, 1}, 5, "", true));
  CHECK(node.effects.write.empty());
  CHECK(node.only_sent<snapshot_reply>(1).match == log_index{});
  CHECK(node->commit_index() == log_index{});
  node.step(raft::stored{{}, {}, {}, node.staged});
  REQUIRE(node.effects.install_snapshot != nullptr);
  CHECK(node.effects.write.snapshot == node.effects.install_snapshot);
  node.receive(1, make_chunk(1, 3, {9, 1}, 5, "", true));
  CHECK(node.effects.send_now.empty());
  CHECK(node.only_sent<snapshot_reply>(1).match == log_index{9});
}

TEST_CASE("a staged snapshot is not installed if the replica has moved on") {
  core_fixture node;
  node.auto_persist = false;
  node.receive(1, make_chunk(1, 1, {3, 1}, 0, "state", true));
  const auto staged = node.staged;
  SUBCASE("to a later term") { node.receive(2, make_append(2, 1, {}, 0)); }
  SUBCASE("to an election") { node.campaign(); }
  SUBCASE("to another snapshot") { node.receive(1, make_chunk(1, 2, {7, 1}, 0, "newer", true)); }
  SUBCASE("by appending") { node.receive(1, make_append(1, 2, {}, 0, entries_with_terms({1, 1, 1, 1}))); }
  node.step(raft::stored{{}, {}, {}, staged});
  CHECK(node.effects.install_snapshot == nullptr);
  CHECK(node->log().base_index() == log_index{});
}

TEST_CASE("chunks from different leaders are not mixed") {
  // Two replicas may serialize the same state differently.
  core_fixture node;
  node.receive(1, make_chunk(1, 1, {9, 1}, 0, "one leader's first chunk", false));
  node.receive(2, make_chunk(2, 1, {9, 1}, 0, "whole", true));
  REQUIRE(node.effects.install_snapshot != nullptr);
  CHECK(node.effects.install_snapshot->data->read() == "whole");
}

TEST_CASE("a snapshot is rejected as soon as it exceeds the size limit") {
  raft::options opts;
  opts.max_snapshot_bytes = 8;
  core_fixture node(3, opts);
  node.receive(1, make_chunk(1, 1, {9, 1}, 0, "12345", false));
  node.receive(1, make_chunk(1, 2, {9, 1}, 5, "6789", true));
  CHECK(node.effects.install_snapshot == nullptr);
  CHECK(node.effects.input_error.has_value());
}

namespace {

/// Accepts snapshots that contain no digit and end in "end".
struct letter_reader : raft::snapshot_reader {
  static inline int instances = 0;
  letter_reader() { ++instances; }
  ~letter_reader() override { --instances; }
  letter_reader(const letter_reader&) = delete;
  letter_reader& operator=(const letter_reader&) = delete;

  std::optional<std::string> read(std::string_view chunk, bool is_last) override {
    text += chunk;
    if (chunk.find_first_of("0123456789") != chunk.npos)
      return "a digit";
    return is_last && !text.ends_with("end") ? std::optional("no end") : std::nullopt;
  }
  /// Shows how many bytes were parsed.
  wall_time time() const override { return {std::ssize(text)}; }

  std::string text;
};

raft::options with_reader() {
  raft::options opts;
  opts.make_snapshot_reader = []() -> std::shared_ptr<raft::snapshot_reader> {
    return std::make_shared<letter_reader>();
  };
  return opts;
}

} // namespace

TEST_CASE("each chunk is parsed once, and the snapshot gets its time from the reader") {
  core_fixture node(3, with_reader());
  node.receive(1, make_chunk(1, 1, {9, 1}, 0, "first", false));
  node.receive(1, make_chunk(1, 2, {9, 1}, 99, "7 is out of order, and not parsed", false));
  node.receive(1, make_chunk(1, 3, {9, 1}, 0, "first", false));
  node.receive(1, make_chunk(1, 4, {9, 1}, 5, "end", true));
  REQUIRE(node.effects.install_snapshot != nullptr);
  CHECK(node.effects.install_snapshot->time == wall_time{8});
  CHECK(letter_reader::instances == 0);
}

TEST_CASE("after an invalid chunk, the snapshot starts over with a new reader") {
  core_fixture node(3, with_reader());
  CHECK(node.receive(1, make_chunk(1, 1, {9, 1}, 0, "7", false)).input_error);
  REQUIRE(node.receive(1, make_chunk(1, 2, {9, 1}, 0, "end", true)).install_snapshot);
  CHECK(node.effects.install_snapshot->time == wall_time{3});
}

TEST_CASE("a partial snapshot is discarded once appends make it obsolete") {
  core_fixture node(3, with_reader());
  node.receive(1, make_chunk(1, 1, {3, 1}, 0, "half of it", false));
  REQUIRE(letter_reader::instances == 1);
  node.receive(1, make_append(1, 2, {}, 3, entries_with_terms({1, 1, 1})));
  REQUIRE(node->commit_index() == log_index{3});
  CHECK(letter_reader::instances == 0);
  REQUIRE(node.effects.write.received_part); // replaces the stored parts
  CHECK(node.effects.write.received_part->offset == 0);
  CHECK(node.effects.write.received_part->data.empty());
}

TEST_CASE("a corrupt snapshot is rejected at the first bad chunk, and the transfer restarts") {
  core_fixture node(3, with_reader(), make_stored_state(1, no_replica, {1, 1}));
  SUBCASE("in the middle") { node.receive(1, make_chunk(1, 1, {9, 1}, 0, "f1rst", false)); }
  SUBCASE("at its end") { node.receive(1, make_chunk(1, 1, {9, 1}, 0, "first", true)); }
  CHECK(node.effects.input_error.has_value());
  CHECK(node.effects.install_snapshot == nullptr);
  CHECK(node.sent() == 0);
  CHECK(node->log().last_index() == log_index{2});
  node.receive(1, make_chunk(1, 2, {9, 1}, 5, "end", true));
  CHECK(node.only_sent<snapshot_reply>(1).next_offset == 0);
  node.receive(1, make_chunk(1, 3, {9, 1}, 0, "first end", true));
  CHECK(node.effects.install_snapshot != nullptr);
}

TEST_CASE("a snapshot in memory can be read across its parts") {
  raft::memory_stager stager;
  CHECK(stager.write({{3}, 0, "abandoned"}).data == nullptr);
  stager.write({{4}, 0, "ab"});
  stager.write({{4}, 2, ""});
  stager.write({{4}, 2, "cde"});
  const auto data = stager.write({{4}, 5, "f", true}).data;
  REQUIRE(data != nullptr);
  const std::string expected = "abcdef";
  for (std::size_t offset = 0; offset <= expected.size(); ++offset)
    for (std::size_t bytes = 0; bytes < 8; ++bytes)
      CHECK(data->read(offset, bytes) == expected.substr(offset, bytes));
}

// ---- sending

TEST_CASE("pitfall 18: a follower that is being sent a snapshot is not also sent appends") {
  auto node = leader_with_snapshot(std::string(180'000, 's'));
  REQUIRE(node.sent<snapshot_chunk>(1).size() == 1);
  for (int i = 0; i < 3; ++i) {
    node.propose("a");
    CHECK(node.sent<append_request>(1).empty());
    node.advance(node->settings().heartbeat_interval);
    node.step(raft::deadline_passed{});
    CHECK(node.sent<append_request>(1).empty());
    CHECK(node.sent<snapshot_chunk>(1).size() == 1);
  }
}

TEST_CASE("pitfall 18: new proposals do not cause a chunk to be resent") {
  auto node = leader_with_snapshot(std::string(180'000, 's'), 2);
  CHECK(node.sent() == 1);
  for (int i = 0; i < 3; ++i) {
    node.propose("a");
    CHECK(node.sent() == 0);
  }
}

TEST_CASE("max_chunk_bytes limits the size of chunks, whatever they contain") {
  raft::options opts;
  opts.max_chunk_bytes = 1'000;
  for (const char byte : {'s', '\0', '\x80'}) {
    const auto node = leader_with_snapshot(std::string(5'000, byte), 3, opts);
    CHECK(node.only_sent<snapshot_chunk>(1).data == std::string(1'000, byte));
  }
}

TEST_CASE("a snapshot is sent in chunks, and replication resumes after it") {
  const auto data = std::string(180'000, 's');
  auto leader = leader_with_snapshot(data);
  core_fixture follower;
  int chunks = 0;
  while (!follower.effects.install_snapshot) {
    REQUIRE(++chunks < 10);
    follower.receive(2, leader.only_sent<snapshot_chunk>(1));
    leader.receive(1, follower.only_sent<snapshot_reply>(2));
  }
  CHECK(chunks == 3);
  CHECK(follower.effects.install_snapshot->data->read() == data);
  CHECK(leader.only_sent<snapshot_chunk>(1).data.empty());
  follower.receive(2, leader.only_sent<snapshot_chunk>(1));
  leader.receive(1, follower.only_sent<snapshot_reply>(2));
  CHECK(leader.progress_of(1).match == log_index{4});
  CHECK(leader.progress_of(1).next > log_index{4});
  follower.receive(2, leader.only_sent<append_request>(1));
  CHECK(follower->log().last_index() == leader->log().last_index());
}

TEST_CASE("snapshot_rate limits the size and rate of chunks") {
  raft::options opts;
  opts.snapshot_rate = 25'600;
  auto node = leader_with_snapshot(std::string(1'000, 's'), 3, opts);
  const auto first = node.only_sent<snapshot_chunk>(1);
  CHECK(first.data.size() == 101);
  const auto sent_at = node.now();
  node.receive(1, snapshot_reply{{2}, first.sequence, first.data.size(), {}});
  CHECK(node.sent<snapshot_chunk>(1).empty());
  node.time_out();
  CHECK(node.only_sent<snapshot_chunk>(1).offset == first.data.size());
  CHECK(node.now() >= sent_at + std::chrono::microseconds(3'900));
  CHECK(node.now() < sent_at + std::chrono::milliseconds(5));
}

TEST_CASE("a lost chunk is retransmitted with backoff") {
  auto node = leader_with_snapshot(std::string(180'000, 's'));
  const auto lost = node.only_sent<snapshot_chunk>(1);
  const auto sent_at = node.now();
  int retries = 0;
  for (int deadlines = 0; retries == 0 && deadlines < 10; ++deadlines) {
    node.time_out();
    retries += static_cast<int>(node.sent<snapshot_chunk>(1).size());
  }
  REQUIRE(retries == 1);
  CHECK(node.now() < sent_at + node->settings().heartbeat_interval);
  CHECK(node.only_sent<snapshot_chunk>(1).offset == lost.offset);
  // Retries to an unreachable follower slow down.
  while (node.now() < sent_at + 5 * node->settings().heartbeat_interval &&
         node->role() == role_kind::leader) {
    node.receive(2, make_accepted(2, node.progress_of(2).last_sequence.value, 0)); // satisfies CheckQuorum
    node.time_out();
    retries += static_cast<int>(node.sent<snapshot_chunk>(1).size());
  }
  CHECK(retries < 15);
}

TEST_CASE("the leader switches to a newer snapshot if no chunk was acknowledged") {
  auto node = leader_with_snapshot(std::string(180'000, 's'));
  REQUIRE(node.only_sent<snapshot_chunk>(1).last_index == log_index{4});
  node.propose("a");
  node.receive(2, make_accepted(2, node.progress_of(2).last_sequence.value, node->log().last_index().value));
  const auto last = node->commit_index();
  REQUIRE(last > log_index{4});
  node.step(raft::compact{last, raft::make_snapshot_data("newer")});
  while (node.sent<snapshot_chunk>(1).empty())
    node.time_out();
  CHECK(node.only_sent<snapshot_chunk>(1).last_index == last);
  CHECK(node.only_sent<snapshot_chunk>(1).data == "newer");
}

TEST_CASE("the leader releases an old snapshot that its receiver has, although it has not installed it") {
  auto node = leader_with_snapshot("older");
  const std::weak_ptr older = node.progress_of(1).in_transit.snapshot->data;
  auto request = node.only_sent<snapshot_chunk>(1);
  const auto reply = [&](std::uint64_t next_offset, log_index match = {}) {
    node.receive(1, snapshot_reply{{2}, request.sequence, next_offset, match});
  };
  const auto await_request = [&] {
    while (node.sent<snapshot_chunk>(1).empty())
      node.time_out();
    request = node.only_sent<snapshot_chunk>(1);
  };
  for (const bool is_replaced_first : {false, true})
    SUBCASE(is_replaced_first ? "it is replaced during the transfer" : "it is replaced afterwards") {
      if (!is_replaced_first)
        reply(5);
      node.propose("a");
      node.receive(2,
                   make_accepted(2, node.progress_of(2).last_sequence.value, node->log().last_index().value));
      CHECK_FALSE(older.expired());
      node.step(raft::compact{node->commit_index(), raft::make_snapshot_data("the newer one")});
      if (is_replaced_first)
        reply(5);
      CHECK(older.expired());
      await_request();
      CHECK(request.last_index == log_index{4});
      CHECK(request.done);
      SUBCASE("the receiver installs it") {
        reply(0, {4});
        CHECK(node.progress_of(1).match == log_index{4});
      }
      SUBCASE("the receiver has lost a part of it") {
        reply(2);
        await_request();
        CHECK(request.data == "the newer one");
      }
    }
}

TEST_CASE("the leader releases an old snapshot whose receiver has stopped responding") {
  auto node = leader_with_snapshot(std::string(180'000, 's'));
  const auto first = node.only_sent<snapshot_chunk>(1);
  node.receive(1, snapshot_reply{{2}, first.sequence, first.data.size(), {}});
  const auto acknowledge = [&] {
    node.receive(2,
                 make_accepted(2, node.progress_of(2).last_sequence.value, node->log().last_index().value));
  };
  node.propose("a");
  acknowledge();
  const auto last = node->commit_index();
  node.step(raft::compact{last, raft::make_snapshot_data("newer")});
  node.time_out();
  CHECK(node.progress_of(1).in_transit.snapshot->last_index == log_index{4});
  for (int timeouts = 0; timeouts < 1600; ++timeouts) {
    node.time_out();
    acknowledge();
  }
  CHECK(node.progress_of(1).in_transit.snapshot->last_index == last);
}

TEST_CASE("a response for a superseded snapshot is ignored") {
  auto node = leader_with_snapshot(std::string(180'000, 's'));
  const auto first = node.only_sent<snapshot_chunk>(1);
  REQUIRE(first.last_index == log_index{4});
  node.propose("a");
  node.receive(2, make_accepted(2, node.progress_of(2).last_sequence.value, node->log().last_index().value));
  const auto last = node->commit_index();
  // The new snapshot has different character boundaries, so the old offset would be invalid.
  node.step(raft::compact{last, raft::make_snapshot_data(std::string("s") + std::string(180'000, '\xC3'))});
  while (node.sent<snapshot_chunk>(1).empty())
    node.time_out();
  REQUIRE(node.only_sent<snapshot_chunk>(1).last_index == last);
  node.receive(1, snapshot_reply{{2}, first.sequence, first.data.size(), {}});
  CHECK(node.sent<snapshot_chunk>(1).empty());
  CHECK(node.progress_of(1).in_transit.acked == 0);
}

TEST_CASE("a duplicated chunk does not cause later chunks to be duplicated") {
  auto leader = leader_with_snapshot(std::string(180'000, 's'));
  const auto first = leader.only_sent<snapshot_chunk>(1);
  const auto next_try = [&] {
    do
      leader.time_out();
    while (leader.sent<snapshot_chunk>(1).empty());
    return leader.only_sent<snapshot_chunk>(1);
  };
  const auto retry = next_try();
  REQUIRE(retry.offset == first.offset);
  core_fixture follower;
  follower.receive(2, first);
  leader.receive(1, follower.only_sent<snapshot_reply>(2));
  const auto second = leader.only_sent<snapshot_chunk>(1);
  CHECK(second.offset > first.offset);
  follower.receive(2, retry);
  leader.receive(1, follower.only_sent<snapshot_reply>(2));
  CHECK(leader.sent<snapshot_chunk>(1).empty());
  // The second chunk is still retried on timeout.
  CHECK(next_try().offset == second.offset);
}

TEST_CASE("a leadership transfer during a snapshot transfer does not duplicate chunks") {
  auto node = leader_with_snapshot(std::string(180'000, 's'));
  node.step(raft::transfer_leadership{id_of(1)});
  CHECK(node.sent() == 0);
  for (int i = 0; i < 5; ++i) {
    node.step(raft::read_index{{1}});
    CHECK(node.sent<snapshot_chunk>(1).empty());
  }
}

// ---- compaction

TEST_CASE("compaction requires a committed index after the previous snapshot") {
  core_fixture node;
  node.receive(1, make_append(1, 1, {}, 3, entries_with_terms({1, 1, 1, 1})));
  node.step(raft::compact{{4}, raft::make_snapshot_data("too much")});
  CHECK(node.effects.input_error.has_value());
  node.step(raft::compact{{2}, raft::make_snapshot_data("state")});
  CHECK_FALSE(node.effects.input_error.has_value());
  CHECK(node->log().first_index() == log_index{3});
  REQUIRE(node.effects.write.snapshot != nullptr);
  CHECK(node.effects.write.snapshot->last_index == log_index{2});
  CHECK(node.effects.write.snapshot->last_term == term_number{1});
  node.step(raft::compact{{2}, raft::make_snapshot_data("again")});
  CHECK(node.effects.input_error.has_value());
}

namespace {

/// A leader with `count` entries, committed through replica 2. Replica 1 has only the first.
struct compaction_fixture : core_fixture {
  explicit compaction_fixture(std::uint64_t count) : core_fixture(3), last_index(count) {
    become_leader();
    for (std::uint64_t i = 2; i <= count; ++i)
      propose("a", 100);
    acknowledge(2, count);
    REQUIRE((*this)->commit_index() == log_index{count});
  }
  void acknowledge(std::size_t from, std::uint64_t match) {
    receive(from, make_accepted((*this)->term().value, progress_of(from).last_sequence.value, match));
  }
  /// Compacts the whole log, and returns the new base index.
  std::uint64_t compact_all(std::uint64_t keep_entries) {
    step(raft::compact{{last_index}, raft::make_snapshot_data("state"), keep_entries});
    REQUIRE(effects.write.snapshot != nullptr);
    CHECK(effects.write.snapshot->last_index == log_index{last_index});
    CHECK(effects.write.keep_after == (*this)->log().base_index());
    return (*this)->log().base_index().value;
  }

  std::uint64_t last_index;
};

} // namespace

TEST_CASE("compaction keeps keep_entries trailing entries") {
  compaction_fixture leader(8);
  leader.acknowledge(1, 8);
  CHECK(leader.compact_all(2) == 6);
  leader.step(raft::compact{{7}, raft::make_snapshot_data("older"), 0});
  CHECK(leader.effects.input_error.has_value());
}

TEST_CASE("compaction keeps the entries that a reachable follower needs") {
  compaction_fixture leader(8);
  CHECK(leader.compact_all(1) == 1);
  for (int i = 0; i < 100 && leader.sent<append_request>(1).empty(); ++i)
    leader.time_out();
  REQUIRE(leader.sent<append_request>(1).size() == 1);
  CHECK(leader.only_sent<append_request>(1).previous_index == log_index{1});
}

TEST_CASE("compaction keeps no entries for an unreachable follower") {
  compaction_fixture leader(8);
  for (const auto started_at = leader.now();
       leader.now() < started_at + 2 * leader->settings().election_timeout_max;) {
    leader.time_out();
    leader.acknowledge(2, 8);
  }
  CHECK(leader.compact_all(1) == 7);
}

TEST_CASE("compaction keeps a bounded number of entries for followers") {
  compaction_fixture leader(50);
  CHECK(leader.compact_all(1) == 50 - raft::compact::follower_retention_factor);
}

TEST_CASE("a leader whose storage holds only a snapshot does not step down") {
  core_cluster group(3);
  const auto leader = group.elect();
  group[leader].stalled = true;
  group.step(leader, raft::propose{{make_put("a")}});
  REQUIRE(group.run_until(
      [&] { return group.core(leader).commit_index() == group.core(leader).log().last_index(); }));
  group.step(leader, raft::compact{group.core(leader).commit_index(), raft::make_snapshot_data("state")});
  group[leader].stalled = false;
  group.persist(leader);
  group.run_for(10s);
  CHECK(group.core(leader).role() == role_kind::leader);
}

TEST_SUITE_END();

} // namespace troupe::test::snapshot_test
