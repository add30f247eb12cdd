// Sessions, cluster versions and snapshots of a server's whole state.

#include "server/store/dispatch/commands.hpp"
#include "server/store/replicated_store.hpp"
#include "test/support/snapshot_chunks.hpp"

#include <doctest/doctest.h>

namespace troupe::test::whole_state {

namespace {

using namespace cluster;

raft::entry_data batch_of(std::uint64_t sequence, const std::vector<operation>& operations) {
  std::vector<log_payload> writes;
  writes.reserve(operations.size());
  for (const auto& op : operations)
    writes.push_back({{"s", sequence++}, 0, op});
  return encode_writes(writes);
}

/// Applies each operation immediately, as the next log entry.
class applied_log {
 public:
  store::applied_entry apply(const raft::entry_data& bytes) {
    const raft::entry entry{{1}, ++index_, bytes, now};
    const auto payload = decode_payload(entry);
    return state.apply(entry, payload ? &*payload : nullptr, {.notifications = store::all_event_classes});
  }
  /// Applies one entry with these writes of session `s`. Returns their replies, or `skipped`.
  std::vector<std::string> write_batch(std::uint64_t first_sequence,
                                       const std::vector<operation>& operations) {
    const raft::entry entry{{1}, ++index_, batch_of(first_sequence, operations), now};
    std::vector<std::string> replies;
    for (const auto& next : decode_writes(entry)) {
      const auto outcome = state.apply(entry, &next, {}, replies.size());
      replies.push_back(outcome.is_skipped ? "skipped" : outcome.result.reply);
    }
    return replies;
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

TEST_CASE("batches: each write is deduplicated by its own sequence number") {
  using replies = std::vector<std::string>;
  applied_log log;
  log.open("s", "");
  CHECK(log.write_batch(1, {incr, incr}) == replies{":1\r\n", ":2\r\n"});
  CHECK(log.write_batch(1, {incr, incr}) == replies{"skipped", "skipped"});
  CHECK(log.write_batch(4, {incr, incr}) == replies{"skipped", "skipped"}); // gap
  CHECK(log.write_batch(2, {incr, incr}) == replies{"skipped", ":3\r\n"});
}

TEST_CASE("batches: each write has its own caller check and maxmemory check") {
  applied_log log;
  log.open("s", "");
  REQUIRE(log.write({}, by_node(change_settings{{{"maxmemory", "10000"}}})) == "+OK\r\n");
  const run_command by_deleted_user{.command = {"INCR", "n"}, .caller = {77}};
  const auto replies =
      log.write_batch(1, {by_deleted_user, run_command{{"SET", "k", std::string(20'000, 'v')}}, incr,
                          run_command{{"DEL", "k"}}, incr});
  REQUIRE(replies.size() == 5);
  CHECK(replies[0].starts_with("-NO"));
  CHECK(replies[1] == "+OK\r\n");
  CHECK(replies[2].starts_with("-OOM"));
  CHECK(replies[4] == ":1\r\n");
}

TEST_CASE("batches: the writes of an entry draw different random numbers") {
  applied_log log;
  log.open("s", "");
  for (int n = 0; n < 1'000; ++n)
    log.write({}, run_command{{"SADD", "set", std::to_string(n)}});
  const run_transaction draw{{}, {{0, {"SRANDMEMBER", "set"}}}}; // changes no version
  const auto replies = log.write_batch(1, {draw, draw, draw});
  REQUIRE(replies.size() == 3);
  CHECK_FALSE((replies[0] == replies[1] && replies[1] == replies[2]));
}

TEST_CASE("preferred leader: a transfer that the leader has proposed too late has no effect") {
  applied_log log;
  const auto transfers = [&](const std::string& name, const operation_origin& origin = node_origin{}) {
    return log.apply(encode_payload({{}, 0, request_transfer{name, origin}})).transferee != no_replica;
  };
  const auto prefer = [&](const std::string& names) {
    REQUIRE(log.write({}, by_node(change_settings{{{"preferred-leaders", names}}})) == "+OK\r\n");
  };
  const client_origin by_operator{.command = "TROUPE TRANSFER-LEADER"};
  log.write({"s", 0}, open_session{{1}, "alpha", "", latest_cluster_version});
  log.write({"t", 0}, open_session{{2}, "beta", "", latest_cluster_version});
  prefer("alpha");
  CHECK(transfers("alpha"));
  CHECK_FALSE(transfers("alpha")); // a duplicate
  prefer("beta");
  CHECK_FALSE(transfers("alpha"));
  CHECK(transfers("alpha", by_operator));
  CHECK_FALSE(transfers("beta"));
}

TEST_CASE("batches: a trial sees every write of the batch before it") {
  applied_log log;
  log.write({"s", 0}, open_session{{1}, "alpha", "", store::latest_cluster_version});
  log.write({"t", 0}, open_session{{2}, "beta", "", store::latest_cluster_version});
  store::replicated_store::speculation ahead(log.state);
  const auto batch = batch_of(1, {incr, incr, incr});
  CHECK(ahead.execute({{3}, {1}, log.now}, batch) == batch);
  const run_command script{{"EVAL", "return redis.call('INCR', 'n')", "0"}};
  const auto tried = ahead.execute({{4}, {1}, log.now}, encode_payload({{"s", 4}, 0, script, true}));
  CHECK(std::get<script_effects>(decode_payload(tried).value().operation).reply == ":4\r\n");
}

TEST_CASE("batches: a batch costs no more than one cheap transaction") {
  const auto per_batch = [](const operation& op) {
    return max_batch_writes / store::classify_write(op).batch_weight;
  };
  CHECK(per_batch(run_command{{"SET", "k", "v"}}) == max_batch_writes);
  CHECK(per_batch(run_command{{"LPOP", "l"}}) == store::max_stored_elements);
  CHECK(per_batch(run_command{{"GETSET", "k", "v"}}) == 2);
  CHECK(per_batch(run_transaction{{}, std::vector(128, run_transaction::queued_command{0, {"INCR", "n"}})}) ==
        2);
  CHECK(per_batch(run_transaction{{}, {{0, {"LRANGE", "l", "0", "-1"}}}}) == 1);
  CHECK(per_batch(run_command{{"EVAL", "return 1", "0"}}) == 1);
  CHECK(per_batch(request_checksum{}) == 1);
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

TEST_CASE("a snapshot from before the first session keeps all commands enabled") {
  applied_log log, copy;
  std::string text;
  for (const auto snapshot = log.state.take_snapshot(); !snapshot->write_chunk(text, 10);) {
  }
  const auto reader = copy.state.make_snapshot_reader();
  REQUIRE(read_in_chunks(*reader, text, 1) == std::nullopt);
  copy.state.load_snapshot(*reader);
  CHECK(copy.state.read(0, run_command{{"HTTL", "h", "FIELDS", "1", "f"}}, {}, {}).reply.starts_with('*'));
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
  constexpr auto next = latest_cluster_version + 1;
  store::replicated_store upgraded({{1}, {2}}, next);
  const auto version_after = [&](const std::string& session, const open_session& opened) {
    const log_payload write{{session, 0}, 0, opened};
    upgraded.apply({{1}, {1}, encode_payload(write)}, &write, {});
    return upgraded.keyspace().state().version;
  };
  version_after("s", {{1}, "alpha", "", next});
  CHECK(version_after("t", {{2}, "beta", "", latest_cluster_version}) == latest_cluster_version);
  CHECK(version_after("u", {{2}, "beta", "t", next}) == next);

  const auto reply_at = [](std::uint32_t version) {
    const run_command publish{{"PUBLISH", "channel", "message"}};
    return store::keyspace(version).apply({{1}, {1}, wall_time{1}}, 0, publish, {}).reply;
  };
  const auto introduced = store::find_command("PUBLISH")->version;
  CHECK(reply_at(introduced - 1).starts_with("-ERR unknown command"));
  CHECK(reply_at(introduced) == ":0\r\n");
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
