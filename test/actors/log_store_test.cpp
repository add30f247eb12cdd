// The log store actor: write ordering, group commit and durability reports.

#include "actors/log_store.hpp"
#include "test/support/actor_fixture.hpp"

namespace troupe::test::log_store_test {

using namespace troupe::actors;

namespace {

/// Records calls, and can fail or defer a sync.
class recording_storage : public storage {
 public:
  raft::stored_state load() override { return {}; }
  void apply(raft::storage_write contents) override {
    calls.push_back(
        contents.entries.empty() ? "apply" : "apply " + std::to_string(contents.entries.back()->index.value));
  }
  std::optional<sync_result> sync(sync_callback on_done) override {
    calls.push_back("sync");
    if (!is_async)
      return sync_result{error, {}, is_full};
    pending_callback = std::move(on_done);
    return std::nullopt;
  }
  void stage_snapshot(raft::snapshot_part part, sync_callback on_done) override {
    on_done({error, stager.write(std::move(part)), is_full});
  }
  raft::memory_stager stager;
  std::vector<std::string> calls;
  std::string error;
  bool is_full = false;
  bool is_async = false;
  sync_callback pending_callback;
};

struct log_store_fixture : actor_fixture {
  recording_storage disk;

  log_store_fixture() { spawn<log_store>(&replica_handles::log_store, static_cast<storage*>(&disk), host()); }

  void send_write(std::uint64_t number, raft::storage_write contents) {
    tell(handles().log_store, actors::write{number, std::move(contents)});
  }
};

void check_write_done(const write_done& done, std::uint64_t number, std::uint64_t index, std::uint64_t term) {
  CHECK(done.number == number);
  CHECK(done.index == log_index{index});
  CHECK(done.term == term_number{term});
}

} // namespace

TEST_CASE("log store: writes that arrive together are stored in order, and share one sync") {
  log_store_fixture env;
  env.post(env.handles().log_store, actors::write{1, {{}, {}, {}, {no_op(1, 1), no_op(2, 1)}}},
           actors::write{2, {{}, {}, {}, {no_op(3, 2)}}});
  env.run();
  CHECK(env.disk.calls == std::vector<std::string>{"apply 2", "apply 3", "sync"});
  check_write_done(env.take_one<write_done>(), 2, 3, 2);
}

TEST_CASE("log store: a write without entries reports the previous log position") {
  log_store_fixture env;
  env.send_write(1, {{}, {}, {}, {no_op(1, 1)}});
  check_write_done(env.take_one<write_done>(), 1, 1, 1);
  env.send_write(2, {raft::hard_state{{5}, {}}, {}, {}, {}});
  check_write_done(env.take_one<write_done>(), 2, 1, 1);
}

TEST_CASE("log store: a truncated entry is not reported as durable") {
  log_store_fixture env;
  env.send_write(1, {{}, {}, {}, {no_op(1, 1), no_op(2, 1), no_op(3, 1)}});
  env.take<write_done>();
  env.send_write(2, {{}, {}, log_index{1}, {}});
  check_write_done(env.take_one<write_done>(), 2, 0, 0);
  env.send_write(3, {{}, {}, log_index{1}, {no_op(2, 2)}});
  check_write_done(env.take_one<write_done>(), 3, 2, 2);
}

TEST_CASE("log store: a snapshot advances the durable position unless the log is ahead of it") {
  log_store_fixture env;
  const auto snapshot = [](std::uint64_t index, std::uint64_t term) {
    return std::make_shared<raft::snapshot>(
        raft::snapshot{{index}, {term}, {}, raft::make_snapshot_data("")});
  };
  env.send_write(1, {{}, snapshot(7, 3), {}, {}});
  check_write_done(env.take_one<write_done>(), 1, 7, 3);
  env.send_write(2, {{}, {}, {}, {no_op(8, 4)}});
  check_write_done(env.take_one<write_done>(), 2, 8, 4);
  env.send_write(3, {{}, snapshot(7, 3), {}, {}});
  check_write_done(env.take_one<write_done>(), 3, 8, 4);
}

TEST_CASE("log store: a storage error stops the replica without acknowledging the write") {
  log_store_fixture env;
  env.disk.error = "no space left";
  env.post(env.handles().log_store, actors::write{1, {{}, {}, {}, {no_op(1, 1)}}},
           actors::write{2, {{}, {}, {}, {no_op(2, 1)}}});
  env.run();
  CHECK(env.stop_reasons == std::vector<std::string>{"storage failure: no space left"});
  CHECK(env.none_sent<write_done>());
  env.send_write(3, {{}, {}, {}, {no_op(3, 1)}});
  CHECK(env.disk.calls == std::vector<std::string>{"apply 1", "apply 2", "sync"});
}

TEST_CASE("log store: writes that arrive during a sync share the next sync") {
  log_store_fixture env;
  env.disk.is_async = true;
  for (std::uint64_t i = 1; i <= 4; ++i)
    env.send_write(i, {{}, {}, {}, {no_op(i, 1)}});
  CHECK(env.disk.calls == std::vector<std::string>{"apply 1", "sync", "apply 2", "apply 3", "apply 4"});
  CHECK(env.none_sent<write_done>());
  std::exchange(env.disk.pending_callback, nullptr)({});
  env.run();
  check_write_done(env.take_one<write_done>(), 1, 1, 1);
  CHECK(env.disk.calls.back() == "sync");
  std::exchange(env.disk.pending_callback, nullptr)({});
  env.run();
  check_write_done(env.take_one<write_done>(), 4, 4, 1);
  CHECK(env.disk.calls.size() == 6);
  CHECK(!env.disk.pending_callback);
}

TEST_CASE("log store: a failed asynchronous sync stops the replica") {
  log_store_fixture env;
  env.disk.is_async = true;
  env.send_write(1, {{}, {}, {}, {no_op(1, 1)}});
  env.send_write(2, {{}, {}, {}, {no_op(2, 1)}});
  std::exchange(env.disk.pending_callback, nullptr)({"I/O error"});
  env.run();
  CHECK(env.stop_reasons == std::vector<std::string>{"storage failure: I/O error"});
  CHECK(env.none_sent<write_done>());
}

TEST_CASE("log store: each part of a local snapshot is confirmed, even during a sync") {
  log_store_fixture env;
  env.disk.is_async = true;
  env.send_write(1, {{}, {}, {}, {no_op(1, 1)}});
  env.tell(env.handles().log_store, write_snapshot{{{1}, 0, "sta"}}, write_snapshot{{{1}, 3, "te", true}});
  const auto written = env.take<snapshot_written>();
  REQUIRE(written.size() == 2);
  CHECK(written[0].staged.data == nullptr);
  REQUIRE(written[1].staged.data != nullptr);
  CHECK(written[1].staged.data->read() == "state");
}

TEST_CASE("log store: a failure to stage a snapshot stops the replica") {
  log_store_fixture env;
  env.disk.error = "no space left";
  env.tell(env.handles().log_store, write_snapshot{{{1}, 0, "state", true}});
  CHECK(env.stop_reasons == std::vector<std::string>{"storage failure: no space left"});
  CHECK(env.none_sent<snapshot_written>());
}

TEST_CASE("log store: a received snapshot is reported with the sync that completes it") {
  log_store_fixture env;
  env.disk.is_async = true;
  env.send_write(1, {{}, {}, {}, {}, {}, {}, raft::snapshot_part{{7}, 0, "state", true}});
  const auto data = raft::make_snapshot_data("state");
  std::exchange(env.disk.pending_callback, nullptr)({{}, {{7}, data}});
  env.run();
  const auto done = env.take_one<write_done>();
  check_write_done(done, 1, 0, 0);
  CHECK(done.received.data == data);
}

TEST_CASE("log store: a full disk delays acknowledgements until a retry succeeds") {
  log_store_fixture env;
  env.disk.error = "No space left on device";
  env.disk.is_full = true;
  env.send_write(1, {{}, {}, {}, {no_op(1, 1)}});
  env.send_write(2, {{}, {}, {}, {no_op(2, 1)}});
  env.advance(2 * log_store::retry_interval);
  CHECK(env.disk.calls == std::vector<std::string>{"apply 1", "sync", "apply 2", "sync", "sync"});
  CHECK(env.take<write_done>().empty());
  CHECK(env.log_lines.size() == 1);
  env.tell(env.handles().log_store, disk_space_request{});
  CHECK(env.take_one<disk_space>().available == UINT64_MAX);
  env.disk.error.clear();
  env.disk.is_full = false;
  env.advance(log_store::retry_interval);
  const auto done = env.take<write_done>();
  REQUIRE(done.size() == 2);
  check_write_done(done[0], 1, 1, 1);
  check_write_done(done[1], 2, 2, 1);
  CHECK(env.log_lines.size() == 2);
  CHECK(env.stop_reasons.empty());
}

TEST_CASE("log store: a snapshot that does not fit gets one warning, and a response for every part") {
  log_store_fixture env;
  env.disk.error = "No space left on device";
  env.disk.is_full = true;
  env.tell(env.handles().log_store, write_snapshot{{{7}, 0, "a", false}},
           write_snapshot{{{7}, 1, "b", false}});
  const auto responses = env.take<snapshot_written>();
  CHECK(responses.size() == 2);
  for (const auto& response : responses) {
    CHECK(response.is_out_of_space);
    CHECK(response.staged.last_index == log_index{7});
  }
  CHECK(env.log_lines.size() == 1);
  CHECK(env.stop_reasons.empty());
}

TEST_CASE("log store: a write out of order, or the end of a sync that has not begun, stops the replica") {
  log_store_fixture env;
  SUBCASE("a write") { env.tell(env.handles().log_store, actors::write{0, {}}); }
  SUBCASE("a sync") { env.tell(env.handles().log_store, sync_done{}); }
  CHECK(env.stop_reasons.size() == 1);
}

} // namespace troupe::test::log_store_test
