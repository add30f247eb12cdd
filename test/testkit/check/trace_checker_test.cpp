#include "actors/trace/recorder.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/history/witness.hpp"
#include "testkit/check/trace/invariant_checker.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::trace_checker_test {

namespace {

/// Builds a trace, a line at a time.
class trace_builder {
 public:
  trace_builder& raft(const std::string& replica, const std::string& changes) {
    return add(replica, "raft", "received", "{}", changes);
  }
  trace_builder& write(const std::string& replica, const std::string& batch) {
    return add(replica, "log_store", "write", fmt::format(R"({{"number":1,"update":{}}})", batch));
  }
  trace_builder& commit(const std::string& replica, const std::string& entries) {
    return add(replica, "router", "committed",
               fmt::format(R"({{"entries":[{}],"should_reply":false}})", entries));
  }
  trace_builder& add_event(const std::string& event, const std::string& replica) {
    text_ += fmt::format("{{\"event\":\"{}\",\"id\":{},\"at\":{},\"replica\":\"{}\",\"text\":\"\"}}\n", event,
                         ++id_, at_, replica);
    return *this;
  }
  trace_builder& add(const std::string& replica, const std::string& to, const std::string& type,
                     const std::string& content, const std::string& changes = "") {
    at_ += 1000;
    text_ += fmt::format(
        R"({{"event":"message","id":{},"lamport":1,"replica":"{}","from":"x","to":"{}","sent":{},"begin":{},"depth":0,"type":"{}","content":{}{},"end":{}}})"
        "\n",
        ++id_, replica, to, at_, at_, type, content,
        changes.empty() ? "" : fmt::format(",\"raft\":{}", changes), at_);
    return *this;
  }

  std::string verdict() const {
    const auto found = trace::find_violation(build());
    return found ? found->description.substr(0, found->description.find(':')) : "";
  }
  trace::timeline build() const {
    std::vector<trace::recording> files;
    files.push_back(trace::read(format(trace::header{"0", "real", "", 1, "", "", 3}) + text_));
    REQUIRE(files.back().parse_error == "");
    return trace::timeline(std::move(files));
  }

 private:
  std::string text_;
  int id_ = 0;
  int at_ = 0;
};

std::string entry(int index, int term, const std::string& value) {
  return fmt::format(
      R"({{"term":{},"index":{},"payload":{{"type":"data","id":{{"client":"C","MID":"{}"}},"command":["SET","k","{}"]}}}})",
      term, index, value, value);
}
std::string no_op(int index, int term) {
  return fmt::format(R"({{"term":{},"index":{},"payload":{{"type":"no_op"}}}})", term, index);
}
std::string entries(const std::string& list) { return fmt::format(R"({{"entries":[{}]}})", list); }

} // namespace

TEST_CASE("trace checker: accepts a valid run") {
  trace_builder builder;
  builder.add_event("start", "0").add_event("start", "1");
  builder.raft("0", R"({"role":"leader","term":1,"voted_for":"0","last_index":1,"commit":0})");
  builder.write("0", entries(no_op(1, 1))).write("1", entries(no_op(1, 1)));
  builder.raft("0", R"({"commit":1,"lease_until":9000000})").commit("0", no_op(1, 1));
  builder.add_event("crash", "0");
  builder.raft("1", R"({"role":"leader","term":2,"last_index":2,"lease_until":9000000})");
  builder.write("1", entries(no_op(2, 2))).commit("1", no_op(1, 1) + "," + no_op(2, 2));
  builder.add_event("start", "0")
      .raft("0", R"({"role":"follower","term":1,"voted_for":"0","last_index":1,"commit":0})");
  builder.commit("0", no_op(1, 1));
  CHECK(builder.verdict() == "");
}

TEST_CASE("trace checker: detects two leaders in one term") {
  trace_builder builder;
  builder.raft("0", R"({"role":"leader","term":4})").raft("1", R"({"role":"leader","term":4})");
  CHECK(builder.verdict() == "election safety");
}

TEST_CASE("trace checker: detects a decreasing term or commit index and a changed vote") {
  CHECK(trace_builder().raft("0", R"({"term":4})").raft("0", R"({"term":3})").verdict() ==
        "term monotonicity");
  CHECK(trace_builder().raft("0", R"({"term":4,"commit":7})").raft("0", R"({"commit":6})").verdict() ==
        "commit index monotonicity");
  CHECK(trace_builder()
            .raft("0", R"({"term":4,"voted_for":"1"})")
            .raft("0", R"({"voted_for":"2"})")
            .verdict() == "one vote per term");
  CHECK(trace_builder()
            .raft("0", R"({"term":4,"voted_for":"1"})")
            .raft("0", R"({"term":5,"voted_for":"2"})")
            .verdict() == "");
  // A restart may lose state that was not persisted.
  CHECK(trace_builder()
            .raft("0", R"({"term":4,"commit":7})")
            .add_event("start", "0")
            .raft("0", R"({"term":3,"commit":0})")
            .verdict() == "");
}

TEST_CASE("trace checker: detects a leader that truncates its log") {
  CHECK(trace_builder()
            .raft("0", R"({"role":"leader","term":4,"last_index":9})")
            .raft("0", R"({"last_index":8})")
            .verdict() == "leader append-only");
}

TEST_CASE("trace checker: detects log matching violations") {
  CHECK(
      trace_builder().write("0", entries(entry(1, 1, "a"))).write("1", entries(entry(1, 1, "b"))).verdict() ==
      "log matching");
  CHECK(trace_builder()
            .write("0", entries(entry(1, 1, "a") + "," + entry(2, 3, "c")))
            .write("1", entries(entry(1, 2, "b") + "," + entry(2, 3, "c")))
            .verdict() == "log matching");
  CHECK(trace_builder()
            .write("1", entries(entry(1, 2, "b")))
            .write("1", R"({"truncate_after":0,"entries":[]})")
            .write("1", entries(entry(1, 1, "a") + "," + entry(2, 3, "c")))
            .write("0", entries(entry(1, 1, "a") + "," + entry(2, 3, "c")))
            .verdict() == "");
}

TEST_CASE("trace checker: a sole voter may use a term again, but not an index that it has committed") {
  for (const bool commits : {false, true}) {
    trace_builder builder;
    for (const auto* value : {"a", "b"}) {
      builder.add_event("start", "0").add("0", "raft", "start", "{}", R"({"role":"leader","term":1})");
      builder.write("0", entries(entry(1, 1, value))).commit("0", commits ? entry(1, 1, value) : "");
    }
    CHECK(builder.verdict() == (commits ? "state machine safety" : ""));
  }
}

TEST_CASE("trace checker: detects a leader that lacks a committed entry") {
  trace_builder builder;
  builder.raft("0", R"({"role":"leader","term":1})")
      .write("0", entries(no_op(1, 1) + "," + entry(2, 1, "a")));
  builder.commit("0", no_op(1, 1) + "," + entry(2, 1, "a"));
  builder.write("1", entries(no_op(1, 1)));
  builder.raft("1", R"({"role":"leader","term":2})").write("1", entries(no_op(2, 2)));
  CHECK(builder.verdict() == "leader completeness");
}

TEST_CASE("trace checker: detects divergent or out-of-order applies") {
  CHECK(trace_builder().commit("0", entry(1, 1, "a")).commit("1", entry(1, 2, "b")).verdict() ==
        "state machine safety");
  CHECK(trace_builder().commit("0", entry(1, 1, "a")).commit("0", entry(3, 1, "b")).verdict() ==
        "entries are applied once and in order");
}

TEST_CASE("trace checker: detects overlapping leases") {
  trace_builder builder;
  builder.raft("0", R"({"role":"leader","term":1,"lease_until":50000})");
  builder.raft("1", R"({"role":"leader","term":2,"lease_until":90000})");
  CHECK(builder.verdict() == "one lease holder at a time");
  trace_builder expired;
  expired.raft("0", R"({"role":"leader","term":1,"lease_until":1500})");
  expired.raft("1", R"({"role":"leader","term":2,"lease_until":90000})");
  CHECK(expired.verdict() == "");
}

TEST_CASE("trace checker: reports violations recorded during the run") {
  CHECK(trace_builder().add_event("violation", "0").verdict() == "violation recorded by the run");
}

TEST_CASE("trace checker: extracts the client history") {
  trace_builder builder;
  builder.add("0", "router", "client_request",
              R"({"id":{"client":"C","MID":"1"},"command":["SET","k","a"]})");
  builder.commit(
      "0",
      R"({"term":1,"index":1,"payload":{"type":"data","id":{"client":"C","MID":"1"},"command":["SET","k","a"]}})");
  builder.add("0", "network", "send_reply",
              R"({"reply":{"type":"client_ok","id":{"client":"C","MID":"1"},"result":""}})");
  builder.add("0", "router", "client_request", R"({"id":{"client":"C","MID":"2"},"command":["GET","k"]})");
  builder.add("0", "network", "send_reply",
              R"({"reply":{"type":"client_ok","id":{"client":"C","MID":"2"},"result":"b"}})");
  const auto clients = trace::history_of(builder.build());
  REQUIRE(clients.operations.size() == 2);
  CHECK(clients.operations[0].kind == history::operation_kind::put);
  CHECK(clients.operations[0].completion == history::completion::ok);
  CHECK(clients.operations[1].result == "b");
  CHECK(clients.writes_in_log == std::vector<std::size_t>{0});
  CHECK_FALSE(clients.is_truncated);
}

TEST_CASE("trace checker: does not check the replies of a custom state machine") {
  trace_builder builder;
  const std::string request = R"("id":{"client":"C","MID":"1"},"command":["ACQUIRE","printer"])";
  builder.add("0", "router", "client_request", "{" + request + "}");
  builder.commit("0", R"({"term":1,"index":1,"payload":{"type":"data",)" + request + "}}");
  builder.add("0", "network", "send_reply",
              R"({"reply":{"type":"client_ok","id":{"client":"C","MID":"1"},"result":"acquired"}})");
  const auto timeline = builder.build();
  const auto result = trace::replay_log(timeline, trace::history_of(timeline));
  CHECK(result.mismatches.empty());
  CHECK(result.unknown_reason == "the commands are those of a custom state machine");
}

TEST_CASE("trace checker: accepts a committed write whose first request is missing from the trace") {
  trace_builder builder;
  builder.add_event("start", "0").add_event("start", "1");
  builder.commit("1", no_op(1, 1) + "," + entry(2, 1, "a"));
  builder.add("1", "router", "client_request", R"({"id":{"client":"D","MID":"1"},"command":["GET","k"]})");
  builder.add("1", "network", "send_reply",
              R"({"reply":{"type":"client_ok","id":{"client":"D","MID":"1"},"result":"a"}})");
  builder.add("1", "router", "client_request", // retry after a lost reply
              R"({"id":{"client":"C","MID":"a"},"command":["SET","k","a"]})");
  builder.add("1", "network", "send_reply",
              R"({"reply":{"type":"client_ok","id":{"client":"C","MID":"a"},"result":""}})");
  const auto clients = trace::history_of(builder.build());
  CHECK_FALSE(history::find_order_violation(clients.operations, clients.writes_in_log));
  CHECK(history::check(clients.operations).verdict == history::verdict::linearizable);
  CHECK_FALSE(clients.has_log_gaps);
  REQUIRE(clients.operations.size() == 2);
  CHECK(clients.operations[0].id == "a");
  CHECK(clients.operations[0].completion == history::completion::ok);
}

TEST_CASE("trace checker: notices snapshots with entries that are missing from the trace") {
  const auto snapshot = R"({"snapshot":{"last_index":2,"last_term":1,"data":"..."}})";
  trace_builder unknown;
  unknown.commit("0", no_op(1, 1)).add("1", "router", "install_snapshot", snapshot);
  CHECK(trace::history_of(unknown.build()).has_log_gaps);
  trace_builder with_gap;
  with_gap.commit("0", no_op(1, 1)).commit("1", no_op(3, 1));
  CHECK(trace::history_of(with_gap.build()).has_log_gaps);
  trace_builder known;
  known.commit("0", no_op(1, 1) + "," + entry(2, 1, "a")).add("1", "router", "install_snapshot", snapshot);
  known.commit("1", entry(3, 1, "b"));
  CHECK_FALSE(trace::history_of(known.build()).has_log_gaps);
}

} // namespace troupe::test::trace_checker_test
