#include "actors/trace/recorder.hpp"
#include "testkit/check/trace/requests.hpp"
#include "testkit/trace/reader.hpp"

#include <algorithm>
#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::test::reader_test {

namespace {

std::string header_line(const std::string& replica = "") {
  return format(trace::header{"0.1.0", "real", "", 7, "troupe-replica 1 0000", replica, 2});
}

std::string message(int id, int cause, const std::string& replica, const std::string& from,
                    const std::string& to, const std::string& type, int at,
                    const std::string& content = "{}") {
  return fmt::format(
      R"({{"event":"message","id":{},{}"lamport":1,"replica":"{}","from":"{}","to":"{}","sent":{},"begin":{},"depth":0,"type":"{}","content":{},"end":{}}})"
      "\n",
      id, cause == 0 ? "" : fmt::format("\"cause\":{},", cause), replica, from, to, at, at, type, content,
      at);
}

constexpr auto end_line = "{\"event\":\"end\",\"id\":99,\"at\":9,\"text\":\"\"}\n";

constexpr std::int64_t second_ns = 1'000'000'000;
constexpr std::int64_t day_s = 86'400;

/// The file of a process that ran for ten seconds. A date of 0 is unknown.
trace::recording dated_file(const std::string& name, const std::string& replica, const std::string& clock,
                            std::int64_t uptime_s, std::int64_t date_s, const std::string& records = "") {
  return trace::read(
      fmt::format(
          R"({{"event":"header","format":4,"mode":"real","replica":"{}","began":{},"clock":"{}","date":{}}})"
          "\n{}"
          R"({{"event":"end","id":99,"at":{}}})"
          "\n",
          replica, uptime_s * second_ns, clock, date_s * 1'000, records, (uptime_s + 10) * second_ns),
      name);
}

/// The names of the files, with a space between runs.
std::string runs_of(std::vector<trace::recording> files) {
  std::vector<std::string> runs;
  for (const auto& run : trace::group_into_runs(std::move(files))) {
    CHECK(trace::check_same_run(run) == "");
    runs.emplace_back();
    for (const auto& file : run)
      runs.back() += file.path;
  }
  return fmt::format("{}", fmt::join(runs, " "));
}

/// Requests and redirects, as the replicas record them.
struct client_records {
  client_records& request(int at_ms, const std::string& mid, const std::string& command = R"("GET","k")",
                          const std::string& client = "C000") {
    return add(at_ms, "client_request",
               fmt::format(R"({{"id":{{"client":"{}","MID":"{}"}},"command":[{}]}})", client, mid, command));
  }
  client_records& reply(int at_ms, const std::string& mid, const std::string& type = "client_redirect") {
    return add(at_ms, "send_reply",
               fmt::format(R"({{"reply":{{"type":"{}","id":{{"client":"C000","MID":"{}"}}}}}})", type, mid));
  }
  client_records& add(int at_ms, const std::string& type, const std::string& content) {
    text += message(++last_id, 0, "0000", "network", "router", type, at_ms * 1'000'000, content);
    return *this;
  }
  std::string retries() const {
    std::string found;
    const trace::timeline run({trace::read(text)});
    for (const trace::request_list requests(run); const auto& request : requests.all())
      for (auto mids = request.mids(); mids.size() > 1; mids.erase(mids.begin()))
        found += fmt::format("{}{}{}", found.empty() ? "" : " ", mids[0], mids[1]);
    return found;
  }

  std::string text = header_line("0000");
  int last_id = 0;
};

} // namespace

TEST_CASE("reader: parses the header and records") {
  const auto recording =
      trace::read(header_line() + message(1, 0, "0000", "transport", "network", "datagram", 5) +
                  message(2, 1, "0000", "network", "raft", "received", 6, R"({"from":"0001"})") + end_line);
  CHECK(recording.parse_error == "");
  CHECK(recording.complete);
  CHECK(recording.seed == 7);
  CHECK(recording.command == "troupe-replica 1 0000");
  REQUIRE(recording.records.size() == 3);
  CHECK(recording.records[1].cause == 1);
  CHECK(recording.records[1].to == "raft");
  CHECK(trace::parse(recording.records[1].content)["from"].text == "0001");
}

TEST_CASE("reader: a truncated trace is read up to the last whole record") {
  const auto whole = header_line() + message(1, 0, "0000", "transport", "network", "datagram", 5) +
                     message(2, 1, "0000", "network", "raft", "received", 6) + end_line;
  const auto first_line = header_line().size();
  for (std::size_t length = first_line; length < whole.size(); ++length) {
    const auto recording = trace::read(whole.substr(0, length));
    CAPTURE(length);
    const auto text = whole.substr(0, length + (whole[length] == '\n' ? 1 : 0)); // a record needs no newline
    CHECK(recording.parse_error.empty() == text.ends_with('\n'));
    CHECK(recording.complete == (text == whole));
    CHECK(std::ssize(recording.records) == std::ranges::count(text, '\n') - 1);
  }
}

TEST_CASE("reader: blank lines count only in the number of a corrupt line") {
  const auto file = trace::read(header_line() + "\n \r\n" + end_line + "\nnonsense\n");
  REQUIRE(file.records.size() == 1);
  CHECK(file.records[0].line == 2);
  CHECK(file.parse_error.starts_with("line 6 is not JSON"));
}

TEST_CASE("reader: joined traces are named as such") {
  CHECK(trace::read(header_line() + header_line()).parse_error.starts_with("line 2 begins another trace"));
}

TEST_CASE("reader: stops at a corrupt line and reports its number") {
  for (const std::string bad :
       {"{\"event\":\"message\"}", "[]", "nonsense", "{\"id\":3}", "{\"event\":\"x\",\"at\":\"y\"}",
        "{\"event\":\"x\",\"at\":1,\"id\":-4}", "\x01\xFF"}) {
    CAPTURE(bad);
    const auto recording = trace::read(
        header_line() + message(1, 0, "0000", "transport", "network", "datagram", 5) + bad + "\n" + end_line);
    CHECK(recording.records.size() == 1);
    CHECK(recording.parse_error.starts_with("line 3 "));
  }
}

TEST_CASE("reader: rejects excessive nesting and invalid UTF-8") {
  const auto line = [](const std::string& content) {
    return message(1, 0, "0000", "transport", "network", "datagram", 5, content);
  };
  const auto nested = [](std::size_t depth) { return std::string(depth, '[') + std::string(depth, ']'); };
  CHECK(trace::read(header_line() + line(nested(99))).parse_error == "");
  CHECK(trace::read(header_line() + line("{\"a\":\"\\\"" + nested(5000) + "\"}")).parse_error ==
        "");                                         // inside a string
  for (const std::size_t depth : {100U, 1'000'000U}) // the record's own braces add one level
    CHECK(trace::read(header_line() + line(nested(depth))).parse_error ==
          "line 2 is nested too deeply: ignoring the rest of the file");
  const auto error = trace::read(header_line() + line("\"\xFF\"")).parse_error;
  CHECK_MESSAGE(error.starts_with("line 2 is not JSON: Invalid encoding in string"), error);
}

TEST_CASE("reader: a file of many blocks keeps its order, and ends at its first corrupt line") {
  constexpr int count = 30'000;
  std::vector<std::string> lines;
  for (int id = 1; id <= count; ++id) // one line is longer than a block
    lines.push_back(message(id, id - 1, "0000", "raft", "raft", "flush", id,
                            fmt::format(R"({{"n":"{:0{}}"}})", id, id == 9'000 ? 3'000'000 : 1)));
  for (const int bad : {0, 1, 8'999, 9'001, count}) {
    CAPTURE(bad);
    auto text = header_line();
    for (int id = 1; id <= count; ++id)
      text += bad != 0 && (id == bad || id == count) ? "{\n" : lines[static_cast<std::size_t>(id - 1)];
    const auto file = trace::read(text + end_line);
    CHECK(file.complete == (bad == 0));
    CHECK(file.parse_error.starts_with(bad == 0 ? "" : fmt::format("line {} is not JSON", bad + 1)));
    REQUIRE(std::ssize(file.records) == (bad == 0 ? count + 1 : bad - 1));
    CHECK(std::ranges::all_of(file.records, [](const trace::trace_record& record) {
      return record.event == "end" ||
             (record.line == record.id + 1 && trace::parse(record.content)["n"].number() == record.id);
    }));
  }
}

TEST_CASE("reader: a line that a script has rewritten has the same record") {
  const auto record = trace::read_line(
      R"({"end": 3, "later": {"type": [1]}, "content": {"a":	["\u0041\/", -1, null]}, "type": "t", "raft": 5, )"
      R"("decisions": [{"because": "shorter_log", "later": {"act": 1}, "act": "refuses_vote", "index": 4}, )"
      R"({"act": "unknown"}], "begin": 2, "sent": -1, "event": "message", "type": "repeated"})");
  CHECK(record.content == R"({"a":["A/",-1,null]})");
  CHECK((record.type == "t" && record.raft == "5" && record.sent == -1 && record.end == 3));
  REQUIRE(record.decisions.size() == 1);
  CHECK(record.decisions[0].why.index.value == 4);
  for (const std::string decisions : {"1", "{}", "[1]", "[[]]", R"([{},"x"])", R"({"a":{"act":1}})"})
    CHECK_THROWS_WITH(
        trace::read_line(R"({"event":"message","sent":1,"begin":1,"end":1,"decisions":)" + decisions + "}"),
        "decisions must be a list of objects");
}

TEST_CASE("reader: rejects timestamps whose differences could overflow") {
  for (const std::string at : {"9223372036854775807", "-9223372036854775808"}) {
    const auto recording = trace::read(
        "{\"event\":\"header\",\"format\":4}\n{\"event\":\"end\",\"at\":" + at + ",\"text\":\"\"}\n");
    CHECK(recording.parse_error == "line 2 at is out of range: ignoring the rest of the file");
    CHECK(recording.records.empty());
  }
}

TEST_CASE("reader: rejects a missing header or an unsupported version") {
  for (const std::string bad : {"", "hello\n", "{}\n", "{\"event\":\"header\"}\n", "{\"op\":\"put\"}\n"})
    CHECK_THROWS_AS(trace::read(bad), trace::read_error);
  CHECK_THROWS_WITH(trace::read("{\"event\":\"header\",\"format\":1}\n"),
                    "unsupported trace format 1 (expected 4)");
}

TEST_CASE("timeline: links a send in one process to the receive in another") {
  const std::string append = R"({"type":"append_request","term":1,"sequence":4,"entries":[]})";
  std::vector<trace::recording> files;
  files.push_back(trace::read(header_line("0000") +
                                  message(1, 0, "0000", "raft", "network", "outbound", 100'000,
                                          R"({"messages":[{"to":"0001","message":)" + append + "}]}") +
                                  message(2, 0, "0000", "raft", "network", "outbound", 900'000,
                                          R"({"messages":[{"to":"0001","message":)" + append + "}]}"),
                              "a"));
  files.push_back(trace::read(header_line("0001") +
                                  message(1, 0, "0001", "transport", "network", "datagram", 200'000) +
                                  message(2, 1, "0001", "network", "raft", "received", 210'000,
                                          R"({"from":"0000","message":)" + append + "}"),
                              "b"));
  const trace::timeline timeline(std::move(files));
  REQUIRE(timeline.records().size() == 5);
  CHECK(timeline.records()[0].type == "outbound");
  CHECK(timeline.records()[1].type == "datagram");
  CHECK(timeline.cause_of(timeline.records()[1]) == &timeline.records()[0]);
  CHECK(timeline.path_to(timeline.records()[2]).size() == 3);
  CHECK(timeline.effects_of(timeline.records()[0]).size() == 1);
  CHECK(timeline.records()[3].event == "unknown");
  CHECK(
      timeline.effects_of(timeline.records()[4]).empty()); // nothing tells whether the retransmission arrived
}

TEST_CASE("reader: a process that starts later begins a new run, unless it has found a log") {
  for (const int last_index : {0, 1}) {
    std::vector files(2,
                      trace::read(header_line("0000") + message(1, 0, "0000", "raft", "raft", "start", 5)));
    files[1].start_time = files[0].end_time() + 1;
    auto& start = files[1].records[0];
    start.raft = start.keep(fmt::format(R"({{"role":"follower","last_index":{}}})", last_index));
    CHECK(trace::group_into_runs(std::move(files)).size() == (last_index == 0 ? 2 : 1));
  }
}

TEST_CASE("timeline: path_to terminates on a causal cycle") {
  std::vector<trace::recording> files;
  files.push_back(trace::read(header_line() + message(1, 2, "0000", "raft", "raft", "flush", 5) +
                              message(2, 1, "0000", "raft", "raft", "flush", 6)));
  const trace::timeline timeline(std::move(files));
  CHECK(timeline.path_to(timeline.records()[0]).size() <= 3);
}

TEST_CASE("reader: detects files from different runs and missing members") {
  const auto file = [](const std::string& name, const std::string& replica, std::uint64_t replicas,
                       instant start_time) {
    trace::header metadata{"0.1.0", "real", "", 7, "troupe-replica", replica, replicas, start_time};
    for (std::uint16_t id = 0; !replica.empty() && id < replicas; ++id)
      metadata.members.push_back({id});
    return trace::read(format(metadata), name);
  };
  const auto at = [](std::int64_t ns) { return instant{duration(ns)}; };
  const auto simulator = file("t", "", 3, at(100));
  const auto first = file("t.0000", "0000", 3, at(110));
  const auto third = file("t.0002", "0002", 3, at(112));
  CHECK(trace::check_same_run({simulator, first, third}).empty());
  CHECK(trace::check_same_run({first, third}).empty());
  CHECK(trace::missing_members({simulator, first, third}) == "0001");
  CHECK(trace::missing_members({third}) == "0000, 0001");
  CHECK(trace::missing_members({simulator}).empty());
  CHECK(trace::check_same_run({simulator, first, file("t.0003", "0003", 5, at(150))}) ==
        "t.0003: is from a different run than t.0000: its cluster is 0000 0001 0002 0003 0004, not 0000 0001 "
        "0002");
  CHECK(trace::check_same_run({simulator, first, file("t.0001", "0001", 3, at(50))}) ==
        "t.0001: is from a different run than t, which began later");
  CHECK(trace::check_same_run({simulator, file("t.0003", "0003", 5, at(150))}) ==
        "t.0003: is from a different run than t: its cluster is 0000 0001 0002 0003 0004, not 3 replicas");
}

TEST_CASE("timeline: aligns the clocks of different machines and links peer messages") {
  constexpr int clock_offset = 5'000'000; // clock offset of the second machine
  const auto file = [](const std::string& replica, const std::string& clock, int start_time) {
    trace::header metadata{"0.1.0",          "real",  "", 0,
                           "TROUPE TRACE 1", replica, 2,  instant{duration(start_time)}};
    metadata.clock = clock;
    return format(metadata);
  };
  const auto sends = [](int id, const std::string& from, const std::string& to, int number, int at) {
    return message(
        id, 0, from, "router", "peer_network", "to_peers", at,
        fmt::format(R"({{"messages":[{{"to":"{}","message":{{"type":"read_index_request","id":{}}}}}]}})", to,
                    number));
  };
  const auto receives = [](int id, const std::string& replica, const std::string& from, int number, int at) {
    return message(100 + id, 0, replica, "transport", "peer_network", "link_events", at, "{}") +
           message(id, 100 + id, replica, "peer_network", "router", "from_peer", at,
                   fmt::format(R"({{"from":"{}","message":{{"type":"read_index_request","id":{}}}}})", from,
                               number));
  };
  std::vector<trace::recording> files;
  files.push_back(trace::read(file("0001", "a", 0) + sends(1, "0001", "0002", 7, 1'000'000) +
                                  receives(2, "0001", "0002", 8, 2'300'000) +
                                  sends(3, "0001", "0002", 9, 3'000'000),
                              "first"));
  files.push_back(trace::read(
      file("0002", "b", clock_offset) + receives(1, "0002", "0001", 7, clock_offset + 1'200'000) +
          sends(2, "0002", "0001", 8, clock_offset + 2'100'000) +
          receives(3, "0002", "0001", 9, clock_offset + 3'900'000), // slower than the minimum, so ignored
      "second"));
  const trace::timeline timeline(std::move(files));
  std::vector<std::int64_t> times;
  for (const auto& record : timeline.records())
    if (record.type != "link_events" && record.event != "unknown")
      times.push_back(record.begin);
  CHECK(times == std::vector<std::int64_t>{1'000'000, 1'200'000, 2'100'000, 2'300'000, 3'000'000, 3'900'000});
  for (const std::size_t arrival : {1U, 2U, 4U, 5U, 9U})
    CHECK(timeline.cause_of(timeline.records()[arrival]) == &timeline.records()[arrival - 1]);
  CHECK(timeline.cause_of(timeline.records()[8]) ==
        &timeline.records()[6]); // the first file ends between them
}

TEST_CASE("reader: the runs of different boots are in the order of their dates, whatever their uptimes") {
  for (const std::int64_t later_uptime_s : {5, 100, 105, 900})
    for (const std::int64_t later_s : {std::int64_t{11}, day_s})
      CHECK(runs_of({dated_file("c", "0000", "second", later_uptime_s, day_s + later_s),
                     dated_file("a", "0000", "first", 100, day_s),
                     dated_file("d", "0001", "second", later_uptime_s, day_s + later_s),
                     dated_file("b", "0001", "first", 100, day_s)}) == "ab cd");
  CHECK(runs_of({dated_file("b", "0001", "second", 100, 2 * day_s),
                 dated_file("a", "0000", "first", 100, day_s)}) == "a b");
  CHECK(runs_of({dated_file("b", "0000", "boot", 100, day_s), dated_file("a", "0000", "", 100, 0)}) == "a b");
  // The wall clock was set back between two runs of one boot.
  CHECK(runs_of({dated_file("b", "0000", "boot", 200, day_s),
                 dated_file("a", "0000", "boot", 100, 2 * day_s)}) == "a b");
}

TEST_CASE("reader: the files of different machines form one run, even if their wall clocks differ") {
  for (const std::int64_t date_s : {std::int64_t{0}, day_s, day_s + 600})
    CHECK(runs_of({dated_file("a", "0000", "x", 100, day_s), dated_file("b", "0001", "y", 7, date_s)}) ==
          "ab");
  CHECK(runs_of({dated_file("a", "0000", "x", 100, day_s), dated_file("c", "0000", "x", 160, day_s + 60),
                 dated_file("b", "0001", "y", 7, day_s + 1), dated_file("d", "0001", "y", 67, day_s + 61),
                 dated_file("e", "0002", "z", 900, day_s + 62)}) == "ab cde");
}

TEST_CASE("reader: a simulator's replicas are of its own boot") {
  const auto simulator = dated_file("t", "", "first", 100, day_s);
  CHECK(trace::check_same_run({simulator, dated_file("a", "0000", "second", 101, 2 * day_s)}) ==
        "a: is from a different run than t, which is from another machine or boot");
  const std::vector files{simulator, dated_file("a", "0000", "", 101, 0)};
  CHECK(trace::check_same_run(files) == "");
  CHECK(trace::timeline(files).files()[1].start_time == 101 * second_ns);
}

TEST_CASE("timeline: without common messages, dates align the clocks, also for the end of a lease") {
  const auto lease = [](std::int64_t until_s) {
    return fmt::format(R"({{"event":"message","id":1,"sent":{0},"begin":{0},"end":{0},)"
                       R"("raft":{{"lease_until":{1},"term":1}}}})"
                       "\n",
                       900 * second_ns, until_s * second_ns);
  };
  const trace::timeline timeline({dated_file("a", "0000", "x", 100, day_s),
                                  dated_file("b", "0001", "y", 900, day_s + 3, lease(901) + lease(0))});
  CHECK(timeline.records()[0].begin == 103 * second_ns);
  CHECK(timeline.records()[0].raft == R"({"lease_until":104000000000,"term":1})");
  CHECK(timeline.records()[1].raft == R"({"lease_until":0,"term":1})");
}

TEST_CASE("timeline: finds a retry in the files of replicas, unless another request fits too") {
  auto redirected = client_records().request(0, "A").reply(1, "A");
  const auto then = [&] { return redirected; };
  CHECK(then().request(2, "B").retries() == "AB");
  CHECK(then().request(2, "B").reply(3, "B", "client_fail").request(4, "C").retries() == "AB BC");
  CHECK(then().request(2, "B").reply(3, "B", "client_ok").request(500, "C").retries() == "AB");
  CHECK(then().request(2, "X", R"("GET","other")").request(3, "B").retries() == "AB");
  const std::string put = R"("SET","k","v")";
  CHECK(client_records().request(0, "A", put).reply(1, "A").request(500, "B", put).retries() == "AB");

  CHECK(then().request(500, "B").retries() == "");
  CHECK(then().request(2, "A").retries() == "");
  CHECK(then().request(2, "B", R"("GET","k")", "C001").retries() == "");
  CHECK(then().request(2, "B").request(3, "C").retries() == "");
  CHECK(client_records().request(0, "A").reply(1, "A", "client_ok").request(2, "B").retries() == "");
  CHECK(client_records()
            .request(0, "A")
            .request(0, "B")
            .reply(1, "A")
            .reply(1, "B")
            .request(2, "C")
            .retries() == "");
}

} // namespace troupe::test::reader_test
