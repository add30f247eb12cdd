// Sessions, command versions and snapshots of a server's whole state.

#include "server/store/replicated_store.hpp"
#include "test/support/snapshot_chunks.hpp"

#include <doctest/doctest.h>

namespace troupe::test::whole_state {

namespace {

using namespace cluster;

/// Applies each operation immediately, as the next log entry.
class applied_log {
 public:
  store::applied_entry apply(const raft::entry_data& bytes) {
    const raft::entry entry{{1}, ++index_, bytes, now};
    return state.apply(entry, decode_payload(entry), {.notifications = store::all_event_classes});
  }
  /// Returns the reply, or `skipped`.
  std::string write(const write_id& id, const operation& op) {
    const auto outcome = apply(encode_payload({id, 0, op}));
    return outcome.is_skipped ? "skipped" : outcome.result.reply;
  }
  std::string open(const std::string& session, const std::string& replaced) {
    return write({session, 0}, open_session{{1}, "alpha", replaced, 1});
  }

  store::replicated_store state{{{1}, {2}}};
  wall_time now{1'000};

 private:
  log_index index_;
};

const run_command incr{{"INCR", "n"}};

} // namespace

TEST_CASE("sessions: a write applies only if it has the next sequence number") {
  applied_log log;
  CHECK(log.write({"", 1}, incr) == "skipped"); // members start without a session
  CHECK(log.open("s", "") == "+OK\r\n");
  CHECK(log.write({"s", 2}, incr) == "skipped"); // gap
  CHECK(log.state.cluster().is_next_in_session({"s", 1}));
  CHECK(log.write({"s", 1}, incr) == ":1\r\n");
  CHECK(log.write({"s", 1}, incr) == "skipped"); // duplicate
  CHECK(log.write({"s", 2}, incr) == ":2\r\n");
  CHECK(log.write({"other", 3}, incr) == "skipped");
}

TEST_CASE("sessions: a new session opens only by replacing the current one") {
  applied_log log;
  log.open("old", "");
  CHECK(log.open("new", "old") == "+OK\r\n");
  CHECK(log.write({"old", 1}, incr) == "skipped");
  CHECK(log.open("old", "") == "skipped"); // delayed duplicate
  CHECK(log.open("newer", "old") == "skipped");
  CHECK(log.write({"new", 1}, incr) == ":1\r\n");
}

TEST_CASE("sessions: sequence numbers, members and the clock offset survive a snapshot") {
  applied_log log;
  log.open("s", "");
  log.write({"s", 1}, run_command{{"SET", "a", "1", "PX", "10"}});
  log.write({"s", 2}, add_member{"beta", "10.0.0.2:16379", 1, {2}, 7});
  log.write({}, set_clock_offset{500});
  const auto snapshot = log.state.take_snapshot();
  const run_command overwrite{{"SET", "a", "2"}};
  log.write({"s", 3}, overwrite); // not in the snapshot
  std::string text;
  while (!snapshot->write_chunk(text, 10)) {
  }
  applied_log copy;
  const auto reader = copy.state.make_snapshot_reader();
  REQUIRE(read_in_chunks(*reader, text, 1) == std::nullopt);
  CHECK(reader->time() == log.now);
  const auto verifier = store::replicated_store::make_snapshot_verifier();
  CHECK(read_in_chunks(*verifier, text, 7) == std::nullopt);
  CHECK(verifier->time() == log.now);
  copy.state.load_snapshot(*reader);
  CHECK(copy.state.cluster().members().size() == 3);
  CHECK(copy.state.cluster().find("beta")->address == "10.0.0.2:16379");
  CHECK(copy.state.read(0, run_command{{"PEXPIRETIME", "a"}}, {}, {}).reply == ":1510\r\n");
  CHECK(copy.state.checksum() != log.state.checksum());
  CHECK(copy.write({"s", 2}, overwrite) == "skipped");
  CHECK(copy.write({"s", 3}, overwrite) == "+OK\r\n");
  CHECK(copy.state.checksum() == log.state.checksum());
  for (const std::size_t length : {std::size_t{0}, std::size_t{12}, text.size() - 1})
    CHECK(copy.state.make_snapshot_reader()->read(std::string_view(text).substr(0, length), true));
}

TEST_CASE("commands of a newer version are unknown until all members support it") {
  applied_log log;
  const run_command publish{{"PUBLISH", "channel", "message"}};
  log.write({"s", 0}, open_session{{1}, "alpha", "", 3});
  CHECK(log.write({"s", 1}, publish).starts_with("-ERR unknown command"));
  log.write({"t", 0}, open_session{{2}, "beta", "", 3});
  CHECK(log.write({"s", 2}, publish) == ":0\r\n");
}

TEST_CASE("keys expire with skipped, invalid and administrative entries") {
  for (const auto& bytes : {encode_payload({{"nobody", 1}, 0, incr}), raft::entry_data("SET k v"),
                            encode_payload({{}, 0, update_address{{1}, "host:1"}})}) {
    applied_log log;
    log.write({}, run_command{{"SET", "k", "v", "PX", "5"}});
    log.now.ms += 5;
    const auto events = log.apply(bytes).result.events;
    REQUIRE(events.size() == 1);
    CHECK(std::get<store::notification>(events[0]).name == "expired");
    CHECK(log.state.cluster().time() == log.now);
  }
}

} // namespace troupe::test::whole_state
