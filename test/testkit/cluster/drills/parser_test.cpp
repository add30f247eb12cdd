#include "test/support/property.hpp"
#include "testkit/cluster/drills/parsed_drill.hpp"

#include <algorithm>

namespace troupe::test::drills_parser_test {

using namespace troupe::testkit::drills;

namespace {

/// Returns the parse error, or "" for a valid drill.
std::string error_of(const std::string& text) {
  try {
    parse(text, "s.txt");
    return "";
  } catch (const parse_error& error) {
    return error.what();
  }
}

/// Returns the parse error for a line that follows `start 3 replicas`.
std::string line_error(const std::string& line) { return error_of("start 3 replicas\n" + line + "\n"); }

std::string file_error(const std::string& path) {
  try {
    load(path);
    return "";
  } catch (const parse_error& error) {
    return error.what();
  }
}

bool has(const std::string& text, const std::string& part) { return text.find(part) != text.npos; }

const std::vector<std::string> valid_lines{
    "set election_timeout 1 s .. 2 s",
    "set heartbeat 400 ms",
    "set one_entry_per_append yes",
    "seed 7",
    "log 1 2: 1 1 2",
    "log 3:",
    "term all: 5",
    "vote 2: 1",
    "commit 1 2: 2",
    "snapshot 1: 1",
    "entry 2 of term 1: client A puts x = 1",
    "voters 1 2",
    "learners 3",
    "advance 1..3 by 20 us",
    "campaign 1",
    "timeout 1 2",
    "elect 1",
    "elect 1 with 2 and 3",
    "client A puts x = 1 at 2",
    "client A appends \"a key\"=\"a value\" at 2",
    "client A swaps x from 1 to 2 at 3",
    "client A deletes x at 1",
    "client A gets x at 1",
    "client A retries at 3",
    "reset counters",
    "crash 1 2",
    "restart 1",
    "pause 1",
    "resume 1",
    "wipe 1",
    "cut 1 from 2 3",
    "cut 1 to 2",
    "heal",
    "deliver all",
    "deliver all backwards",
    "deliver append_request to 2 in flight",
    "deliver all in flight backwards",
    ("deliver vote_request and pre_vote_request from 1 to 2 3 "
     "except newest vote_request to 3 except all from 2"),
    "deliver append_request with term 3 entries 0",
    "drop vote_reply with granted yes",
    "keep oldest append_request as old",
    "duplicate newest append_request",
    "replay old",
    "propose at 1",
    "propose 12 at 1",
    "run 2 min",
    "wait 500ms",
    "transfer from 1 to 2",
    "add 3 at 1",
    "add 2 3 as learners at 1",
    "promote 3 at 1",
    "demote 2 at 1",
    "remove 1 at 1",
    "storage 1 2 take 50 ms",
    "storage 1 fails",
    "expect leader 1",
    "expect no leader",
    "expect a leader",
    "expect role 1 2: pre_candidate",
    "expect term all: 3",
    "expect vote 1: none",
    "expect follows 1: 2",
    "expect log 1: [3] 4 4",
    "expect log 1:",
    "expect log 1 2: same as 3",
    "expect voters all: 1 2",
    "expect learners 1: none",
    "expect rejection 1: \"one voter\"",
    "expect rejection 1: none",
    "expect commit 1: 0",
    "expect value x at 1 2: \"\"",
    "expect reply A: ok",
    "expect reply A: ok \"a b\"",
    "expect reply A: redirect to 2",
    "expect reply A: mismatch 3",
    "expect reply A: none",
    "expect replies A: 2",
    "expect 2 append_request from 1 in flight",
    "expect no vote_reply in flight",
    "expect 3 all sent",
    "expect violation \"state machine\"",
};

} // namespace

TEST_CASE("drill: every kind of statement parses") {
  std::string text = "# The title\n\nstart 3 replicas # and a comment\n";
  for (const auto& line : valid_lines)
    text += line + "\r\n";
  REQUIRE(error_of(text) == "");
  const auto parsed = parse(text, "s.txt");
  CHECK(parsed.title == "The title");
  CHECK(parsed.setup.replicas == 3);
  CHECK(parsed.setup.seed == 7);
  CHECK(parsed.setup.raft.election_timeout_max == std::chrono::seconds(2));
  CHECK(parsed.setup.logs[1].terms == std::vector<std::uint64_t>{1, 1, 2});
  CHECK(parsed.setup.logs[1].voted_for == replica_id{0});
  CHECK(parsed.setup.logs[2].term == 5);
  CHECK(parsed.setup.logs[1].commit == 2);
  CHECK(parsed.setup.logs[0].snapshot == 1);
  CHECK(parsed.setup.entries.front().client == "A");
  CHECK(members_of(parsed.setup) == raft::configuration{{{0}, {1}}, {{2}}});
  CHECK(parsed.statements.size() == valid_lines.size() - 13);
  CHECK(parsed.statements.front().line == 17);
  CHECK(parsed.statements.front().text == "advance 1..3 by 20 us");
  CHECK(std::get<advance>(parsed.statements.front().action).replicas.size() == 3);
}

TEST_CASE("drill: filters match on type, sender, receiver and fields") {
  const auto parsed =
      parse("start 3 replicas\ndeliver append_request from 1 to 2 3 with entries 0 except all to 3", "s");
  const auto& filter = std::get<deliver>(parsed.statements.front().action).messages;
  append_request heartbeat;
  heartbeat.term = {4};
  auto full = heartbeat;
  full.entries.push_back(std::make_shared<raft::entry>());
  CHECK(filter.matches({0}, {1}, heartbeat));
  CHECK_FALSE(filter.matches({0}, {1}, full));
  CHECK_FALSE(filter.matches({0}, {2}, heartbeat));
  CHECK_FALSE(filter.matches({1}, {1}, heartbeat));
  CHECK_FALSE(filter.matches({0}, {1}, commit_notice{}));
  CHECK(field_of(vote_reply{{3}, true, {}}, "granted") == 1);
  CHECK_FALSE(field_of(vote_reply{}, "sequence").has_value());
}

TEST_CASE("drill: a syntax error is one line with file and line number") {
  CHECK(error_of("") == "s.txt:1: missing \"start N replicas\"");
  CHECK(error_of("# only a comment\n\n") == "s.txt:2: missing \"start N replicas\"");
  CHECK(error_of("elect 1\n") == "s.txt:1: \"elect\" before \"start N replicas\"");
  CHECK(error_of("start replicas") ==
        "s.txt:1: the replica count must be an integer from 1 to 21, not \"replicas\"");
  CHECK(error_of("start 22 replicas") ==
        "s.txt:1: the replica count must be an integer from 1 to 21, not \"22\"");
  CHECK(error_of("start") == "s.txt:1: the replica count is missing at the end of the line");
  CHECK(error_of("start 3 replicas\nstart 3 replicas") == "s.txt:2: line 1 already started the replicas");
  CHECK(has(line_error("electt 1"),
            "s.txt:2: unknown statement \"electt\"; expected one of: add, advance, campaign, "));
  CHECK(line_error("elect") == "s.txt:2: a replica number is missing at the end of the line");
  CHECK(line_error("elect 4") == "s.txt:2: there is no replica 4: they are numbered from 1 to 3. To add it "
                                 "later, begin with \"start 4 replicas\" and \"voters 1..3\"");
  CHECK(line_error("elect 0") == "s.txt:2: there is no replica 0: they are numbered from 1 to 3");
  CHECK(line_error("crash 3..1") == "s.txt:2: empty range 3..1");
  CHECK(line_error("elect 1 with 1") == "s.txt:2: \"with\" must list a voter other than the candidate");
  CHECK(line_error("elect 1 2") == "s.txt:2: unexpected trailing token \"2\"");
  CHECK(line_error("cut 1 2") == "s.txt:2: \"to\" is missing at the end of the line");
  CHECK(line_error("client A puts x 1 at 2") == "s.txt:2: expected \"=\", got \"1\"");
  CHECK(line_error("client A puts x=\"1 at 2") == "s.txt:2: unterminated string \"1 at 2\"");
  CHECK(has(line_error("log 1: 1\nentry 1 of term 1: client A gets x"), "read-only command"));
  CHECK(has(line_error("client A wants x at 2"), "s.txt:2: unknown client operation"));
  CHECK(has(line_error("deliver append_requests"), "s.txt:2: unknown message type \"append_requests\""));
  CHECK(line_error("deliver all with colour 3") == "s.txt:2: no message has a field \"colour\"");
  CHECK(line_error("wait 3") ==
        "s.txt:2: a duration must be a number and unit up to an hour, such as 20 us, 500 ms, 2 s or 1 min");
  CHECK(has(line_error("wait 61 min"), "up to an hour"));
  CHECK(has(line_error("wait 99999999999999999999 s"), "up to an hour"));
  CHECK(line_error("elect ;").starts_with("s.txt:2: unexpected character \";\": a drill has words"));
  CHECK(has(line_error("expect nothing"), "s.txt:2: unknown expectation"));
  CHECK(has(line_error("expect role 1: king"), "unknown role \"king\"; expected one of: follower, "));
  CHECK(line_error("expect 2 vote_request") == "s.txt:2: \"in\" is missing at the end of the line");
  CHECK(line_error("replay old") == "s.txt:2: no messages kept as \"old\" yet");
  CHECK(line_error("client A retries at 1") == "s.txt:2: no request from client \"A\" yet");
  CHECK(line_error("expect reply A: ok") == "s.txt:2: no request from client \"A\" yet");
}

TEST_CASE("drill: an impossible initial state is rejected") {
  CHECK(line_error("log 1: 2 1") == "s.txt:2: log terms must not decrease, but 1 follows 2");
  CHECK(line_error("log 1: 0") ==
        "s.txt:2: an entry's term must be an integer from 1 to 1000000000, not \"0\"");
  CHECK(has(line_error("log 1: 3\nterm 1: 2"),
            "s.txt:3: the log of 1 ends in term 3, beyond its current term 2"));
  CHECK(has(line_error("vote 1: 2"), "has voted in term 0"));
  CHECK(has(line_error("log 1: 1 2 4\nlog 2: 1 3 4"),
            "s.txt:3: log matching is violated by the logs of 1 and 2"));
  CHECK(line_error("log all: 1\ncommit 2: 2") ==
        "s.txt:3: the log of 2 has 1 entries, of which 2 cannot be committed");
  CHECK(line_error("log 1: 1 1\nlog 2: 1\ncommit 1: 2") ==
        "s.txt:4: entry 2 of 1 cannot be committed: 1 of 3 voters hold it");
  CHECK(
      has(line_error("log 1 2: 1\nvoters 2 3\nsnapshot 1: 1"), "cannot be committed: 1 of 2 voters hold it"));
  CHECK(line_error("log 1: 1 2\nentry 2 of term 1: client A puts x=1") ==
        "s.txt:3: no log has an entry 2 of term 1");
  CHECK(line_error("log 1: 1\nentry 1 of term 1: client A gets x") ==
        "s.txt:3: a log entry cannot be a read-only command");
  CHECK(line_error("log 1: 1\nentry 1 of term 1: client A puts x=1\nentry 1 of term 1: client B puts x=2") ==
        "s.txt:4: entry 1 of term 1 is defined twice");
  CHECK(line_error("learners all") == "s.txt:1: at least one voter is required");
  CHECK(line_error("voters 1 2\nlearners 2") == "s.txt:1: 2 is both a voter and a learner");
  CHECK(has(line_error("set heartbeat 2 s"), "s.txt:1: invalid options: the heartbeat"));
  CHECK(has(line_error("set speed 3"), "s.txt:2: unknown option \"speed\""));
  CHECK(line_error("heal\nlog 1: 1") == "s.txt:3: \"log\" must precede the first statement on line 2");
}

TEST_CASE("drill: missing files, directories and binary data are rejected") {
  CHECK(file_error("/nowhere/at all") == "/nowhere/at all: No such file or directory");
  CHECK(file_error("/") == "/: Is a directory");
  CHECK(error_of(std::string("start 3\0replicas", 16)) == "s.txt:1: invalid byte 0x00 in column 8");
  CHECK(error_of("start 3 replicas\n# \x80\x80") == "s.txt:2: invalid UTF-8");
  CHECK(error_of("\x7f"
                 "ELF") == "s.txt:1: invalid byte 0x7f in column 1");
}

TEST_CASE("drill: arbitrary input does not crash the parser") {
  const auto check = [](const std::string& text) {
    const auto reason = error_of(text);
    RC_ASSERT(std::count(reason.begin(), reason.end(), '\n') == 0);
    RC_ASSERT((reason.empty() || reason.starts_with("s.txt:")));
  };
  check_property("bytes", [&] {
    const auto noise = *rc::gen::arbitrary<std::string>();
    check(noise);
    check("start 3 replicas\n" + noise);
  });
  check_property("mutated valid lines", [&] {
    auto line = *rc::gen::elementOf(valid_lines);
    const auto mutations = *rc::gen::inRange(1, 4);
    for (int i = 0; i < mutations && !line.empty(); ++i) {
      const auto at = *rc::gen::inRange<std::size_t>(0, line.size());
      switch (*rc::gen::inRange(0, 4)) {
      case 0:
        line.erase(at, *rc::gen::inRange<std::size_t>(1, 6));
        break;
      case 1:
        line.insert(at,
                    *rc::gen::element<std::string>("\"", ":", "..", " 99999999999999999999 ", "#", "[", ",",
                                                   " all ", " except ", " with ", "=", "\xc3\xa9", " 0 "));
        break;
      case 2:
        line.insert(at, *rc::gen::elementOf(valid_lines));
        break;
      default:
        line.resize(at);
      }
    }
    check("start 3 replicas\n" + line);
  });
}

} // namespace troupe::test::drills_parser_test
