// When snapshots are taken, and how fast their parts are written.

#include "actors/state/replicated_state.hpp"

#include <doctest/doctest.h>

#include <deque>

namespace troupe::test::snapshot_pacing {

namespace {

/// A state that is just its snapshot.
struct text_state : snapshottable {
  struct writer : snapshot_writer {
    explicit writer(std::string text) : rest(std::move(text)) {}
    bool write_chunk(std::string& out, std::size_t bytes) override {
      out += rest.substr(0, bytes);
      return rest.erase(0, bytes).empty();
    }
    std::string rest;
  };
  struct reader : raft::snapshot_reader {
    std::optional<std::string> read(std::string_view chunk, bool) override {
      parsed += chunk;
      return chunk.find('!') == chunk.npos ? std::nullopt : std::optional("corrupt");
    }
    std::string parsed;
  };

  std::unique_ptr<snapshot_writer> take_snapshot() override { return std::make_unique<writer>(text); }
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const override {
    return std::make_unique<reader>();
  }
  void load_snapshot(raft::snapshot_reader& parsed) override { text = static_cast<reader&>(parsed).parsed; }

  std::string text = std::string(10'000, 's');
};

struct compressed_data : raft::snapshot_data {
  explicit compressed_data(std::uint64_t stored) : stored_bytes(stored) {}
  std::uint64_t size() const override { return 10'000; }
  std::uint64_t stored_size() const override { return stored_bytes; }
  std::string read_some(std::uint64_t, std::size_t) const override { return "s"; }
  std::uint64_t stored_bytes;
};

actors::install_snapshot installing(raft::snapshot_data_ptr data) {
  return {std::make_shared<raft::snapshot>(raft::snapshot{{100}, {1}, {}, std::move(data)})};
}

/// Entries and parts have 100 bytes, and the first snapshot is due after 10 entries.
struct pacing_fixture {
  explicit pacing_fixture(bool needs_data = true) : progress(state, {1'000, 100, needs_data}) {}

  void apply() {
    const auto padding = 100 - raft::encoded_bytes(raft::entry_data());
    const auto index = progress.applied() + 1;
    progress.record_applied({{1},
                             index,
                             raft::entry_data(std::string(padding, 'x')),
                             wall_time{static_cast<std::int64_t>(index.value)}});
    progress.maybe_begin_snapshot();
  }
  int entries_until_snapshot() {
    int entries = 0;
    for (; !progress.is_snapshotting(); ++entries)
      apply();
    return entries;
  }
  void write_part() { in_flight.push_back(stager.write(progress.write_part().part)); }
  std::optional<actors::snapshot_taken> confirm_part() {
    const auto staged = in_flight.front();
    in_flight.pop_front();
    return progress.on_part_written({staged});
  }
  actors::snapshot_taken finish_snapshot() {
    for (;;) {
      if (progress.can_write_part())
        write_part();
      if (auto taken = confirm_part())
        return *taken;
    }
  }

  text_state state;
  actors::replicated_state progress;
  raft::memory_stager stager;
  std::deque<raft::staged_snapshot> in_flight;
};

} // namespace

TEST_CASE_FIXTURE(pacing_fixture, "replicated state: a snapshot has the index and time at which it began") {
  CHECK(entries_until_snapshot() == 10);
  apply();
  const auto taken = finish_snapshot();
  CHECK(taken.last_index == log_index{10});
  CHECK(taken.time == wall_time{10});
  CHECK(taken.data->read() == state.text);
  CHECK(entries_until_snapshot() == 50 - 1); // half as many bytes as the snapshot has
}

TEST_CASE_FIXTURE(pacing_fixture,
                  "replicated state: the interval is the stored size, but at least half the size") {
  REQUIRE(progress.load_snapshot(installing(std::make_shared<compressed_data>(8'000))));
  CHECK(entries_until_snapshot() == 80);
  REQUIRE(progress.load_snapshot(installing(std::make_shared<compressed_data>(50))));
  CHECK(entries_until_snapshot() == 50);
  REQUIRE(progress.load_snapshot(installing(raft::make_snapshot_data(""))));
  CHECK(entries_until_snapshot() == 10);
}

TEST_CASE_FIXTURE(pacing_fixture, "replicated state: a slow disk limits the parts in memory") {
  entries_until_snapshot();
  while (progress.can_write_part())
    write_part();
  CHECK(in_flight.size() == 32);
  apply();
  CHECK_FALSE(progress.is_part_overdue());
  confirm_part();
  CHECK(progress.can_write_part());
}

TEST_CASE_FIXTURE(pacing_fixture, "replicated state: entries that allocate much wait for the snapshot") {
  entries_until_snapshot();
  progress.record_applied({{1}, progress.applied() + 1, raft::no_op{}}, 5'000);
  CHECK_FALSE(progress.is_far_behind());
  progress.record_applied({{1}, progress.applied() + 1, raft::no_op{}}, 5'000);
  CHECK(progress.is_far_behind());
  finish_snapshot();
  CHECK_FALSE(progress.is_far_behind());
}

TEST_CASE_FIXTURE(pacing_fixture, "replicated state: a snapshot advances four times as fast as the log") {
  entries_until_snapshot();
  CHECK_FALSE(progress.is_part_overdue());
  const auto before = in_flight.size();
  apply();
  apply();
  while (progress.is_part_overdue())
    write_part();
  CHECK(in_flight.size() == before + 8);
}

TEST_CASE_FIXTURE(pacing_fixture, "replicated state: entries do not wait for a snapshot that is ahead") {
  entries_until_snapshot();
  for (int n = 0; n < 10; ++n)
    write_part();
  apply();
  CHECK_FALSE(progress.is_part_overdue());
}

TEST_CASE_FIXTURE(pacing_fixture, "replicated state: a stored snapshot that a load has aborted is ignored") {
  state.text = "small";
  entries_until_snapshot();
  write_part();
  REQUIRE(progress.load_snapshot(installing(raft::make_snapshot_data("newer"))));
  entries_until_snapshot();
  CHECK_FALSE(confirm_part());
  CHECK(finish_snapshot().last_index == log_index{110});
}

TEST_CASE_FIXTURE(pacing_fixture, "replicated state: a load replaces the state only after its last chunk") {
  const auto before = state.text;
  const std::string loaded(1'000, 'n');
  progress.begin_load(installing(raft::make_snapshot_data(loaded)));
  for (std::uint64_t bytes = 0; progress.loading(); bytes += 200) {
    CHECK(progress.loading()->bytes == bytes);
    CHECK(state.text == before);
    REQUIRE(progress.load_chunk());
  }
  CHECK(progress.load_snapshot(installing(raft::make_snapshot_data(before + "!"))).error_or("") == "corrupt");
  CHECK(state.text == loaded);
  CHECK(progress.applied() == log_index{100});
}

TEST_CASE("replicated state: without a disk or peers, snapshots are empty but checksums are not") {
  pacing_fixture without_data(false), with_data;
  without_data.entries_until_snapshot();
  const auto taken = without_data.finish_snapshot();
  CHECK(taken.data->size() == 0);
  CHECK(taken.keep_entries == 0);
  for (auto* fixture : {&without_data, &with_data}) {
    fixture->progress.begin_checksum();
    fixture->finish_snapshot();
  }
  CHECK(without_data.progress.last_checksum().value == with_data.progress.last_checksum().value);
}

} // namespace troupe::test::snapshot_pacing
