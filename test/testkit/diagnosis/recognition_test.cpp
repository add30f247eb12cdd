// Tests each step of recognition, on a protocol whose names mean nothing.

#include "test/testkit/diagnosis/written_run.hpp"

namespace troupe::test::diagnosis_test {

namespace {

using diagnosis::role, diagnosis::position;

/// Three leaders in turn replicate puts, singly and in batches. Each leaves uncommitted entries behind.
struct unknown_protocol : written_run {
  /// A type and members. {t} is the term, {p} the length of the log before the message, {n} that after it,
  /// {l} the term of its last entry, {c} the commit index, {e} the entries, and {q} the sender's queued put.
  struct shape {
    std::string type;
    std::string members;
  };

  void say(int from, int to, const shape& kind, const std::vector<std::string>& entries = {}) {
    if (!kind.type.empty())
      send(from, to, kind.type,
           fmt::format(fmt::runtime(kind.members), fmt::arg("t", term), fmt::arg("p", length + base),
                       fmt::arg("n", length + base + std::ssize(entries)), fmt::arg("l", last_term),
                       fmt::arg("c", committed + base), fmt::arg("q", from == holder ? queued : ""),
                       fmt::arg("e", fmt::format("{}", fmt::join(entries, ",")))));
  }
  void exchange(int from, const shape& question, const shape& reply,
                const std::vector<std::string>& entries = {}) {
    for (int peer = (from + 1) % 5; peer != from; peer = (peer + 1) % 5) {
      say(from, peer, question, entries);
      say(peer, from, reply, entries);
    }
  }
  /// A follower gets the put, and passes it on in a message of its own, or in its next reply.
  void put_through_follower(int leader, const std::string& value) {
    holder = (leader + 1) % 5;
    queued = fmt::format(R"("{}")", value);
    put(holder, value);
    if (relay.type.empty())
      exchange(leader, append, ack);
    say(holder, leader, relay);
    queued.clear();
  }
  void replicate_puts(int leader, int count, bool commits) {
    std::vector<std::string> entries;
    wait(400ms);
    for (int i = 1; i <= count; ++i) {
      const auto value = fmt::format("value{}", length + i);
      asks_followers ? put_through_follower(leader, value) : put(leader, value);
      if (commits && answers_at_once)
        acknowledge(leader, value);
      entries.push_back(fmt::format(R"(["value{}"])", length + i));
    }
    exchange(leader, append, ack, entries);
    length += count;
    last_term = term;
    while (commits && !answers_at_once && committed < length)
      acknowledge(leader, fmt::format("value{}", ++committed));
  }

  diagnosis::protocol recognize() {
    for (const int leader : {0, 1, 2}) {
      term += 5;
      wait(700ms);
      if (blocks)
        ask(leader);
      exchange(leader, pre_request, pre_vote);
      if (asks_voter) {
        holder = (leader + 1) % 5;
        queued = fmt::format(R"("queued{}")", term);
        put(holder, fmt::format("queued{}", term));
      }
      exchange(leader, request, vote);
      queued.clear();
      exchange(leader, announcement, {});
      for (const int count : {1, 2, 1, 3, 1}) {
        replicate_puts(leader, count, true);
        wait(100ms);
        exchange(leader, append, ack);
      }
      for (int waiting = 0; waiting <= leader; ++waiting)
        replicate_puts(leader, 1, false);
    }
    const auto run = transcript();
    return diagnosis::infer_positions({&run}, diagnosis::recognize({&run}));
  }

  shape pre_request, pre_vote, announcement, relay;
  shape request{"q", R"("x":{t},"a":{p},"b":{l})"};
  shape vote{"w", R"("x":{t},"y":true)"};
  shape append{"z", R"("x":{t},"d":{c},"f":{p},"g":{l},"h":[{e}])"};
  shape ack{"j", R"("x":{t},"y":true,"m":{n})"};
  int base = 0;
  bool blocks = false, asks_followers = false, asks_voter = false, answers_at_once = false;
  int holder = 0;
  std::string queued;
  int term = 0, last_term = 0, length = 0, committed = 0;
};

std::string type_of(const diagnosis::protocol& known, role part) {
  return known.has(part) ? known.patterns.at(part).front().type : "";
}

std::string field_of(const diagnosis::protocol& known, role part, position which) {
  const auto& positions = known.patterns.at(part).front().positions;
  return positions.contains(which) ? to_string(positions.at(which)) : "";
}

} // namespace

TEST_CASE_FIXTURE(unknown_protocol, "recognition: finds roles, terms and positions, and a file keeps them") {
  base = -1;
  const auto text = format_protocol(recognize());
  CHECK(text == R"({
  "vote_request": [{"type":"q","term":"x","last_index":"a+1","last_term":"b"}],
  "vote": [{"type":"w","where":{"y":"true"},"term":"x"}],
  "vote_refusal": [{"type":"w","where":{"y":"false"},"term":"x"}],
  "append": [{"type":"z","term":"x","entries":"h","prev_index":"f+1","prev_term":"g","commit_index":"d+1"}],
  "append_ack": [{"type":"j","where":{"y":"true"},"term":"x","match_index":"m+1"}],
  "append_refusal": [{"type":"j","where":{"y":"false"},"term":"x"}]
}
)");
  CHECK(format_protocol(diagnosis::parse_protocol(text, "file")) == text);
}

TEST_CASE_FIXTURE(unknown_protocol,
                  "recognition: neither pre-votes nor an announcement are the real request") {
  pre_request = {"r", request.members};
  pre_vote = {"s", vote.members};
  announcement = {"i_won", R"("x":{t})"};
  const auto known = recognize();
  CHECK(type_of(known, role::vote_request) == "q");
  CHECK(type_of(known, role::pre_vote_request) == "r");
  CHECK(type_of(known, role::vote) == "w");
}

TEST_CASE_FIXTURE(written_run, "recognition: requests for votes do not stand in for missing heartbeats") {
  std::string request = "q", announcement;
  int repeats = 1;
  bool replicates = false;
  SUBCASE("their name means nothing") {}
  SUBCASE("a candidate repeats them in its term") {
    request = "RequestVote";
    repeats = 4;
  }
  SUBCASE("the winner sends appends only for puts") { replicates = true; }
  SUBCASE("the winner's only heartbeat is still one") { announcement = "z"; }
  for (int term = 1; term <= 12; ++term) {
    const int winner = term % 2;
    const auto value = fmt::format("value{}", term);
    const auto broadcast = [&](const std::string& type, const std::string& reply, const std::string& more) {
      for (int peer = (winner + 1) % 5; peer != winner; peer = (peer + 1) % 5) {
        send(winner, peer, type, fmt::format(R"("x":{},"leader":"000{}"{})", term, winner, more));
        send(peer, winner, reply, fmt::format(R"("x":{},"y":true)", term));
      }
      wait(50ms);
    };
    for (int round = 0; round < repeats; ++round)
      broadcast(request, "w", "");
    if (!announcement.empty())
      broadcast(announcement, "j", "");
    put(winner, value);
    if (replicates)
      broadcast("z", "j", fmt::format(R"(,"h":["{}"])", value));
    acknowledge(winner, value);
    wait(200ms);
  }
  const auto run = transcript();
  const auto known = diagnosis::recognize({&run});
  CHECK(type_of(known, role::vote_request) == request);
  CHECK(type_of(known, role::vote) == "w");
  CHECK(type_of(known, role::append) == (replicates ? "z" : announcement));
}

TEST_CASE_FIXTURE(unknown_protocol, "recognition: one type of reply for votes and appends") {
  vote.type = ack.type = "response";
  SUBCASE("a field tells them apart") {
    const auto known = recognize();
    CHECK(known.patterns.at(role::vote).front().where.at("m") == "(absent)");
    CHECK(known.patterns.at(role::append_ack).front().where.at("m") == "(present)");
  }
  SUBCASE("none does") {
    ack = vote;
    const auto known = recognize();
    CHECK(known.why_unrecognized() == "votes could not be told from acknowledgements");
    CHECK_FALSE(known.has(role::append_ack));
  }
}

TEST_CASE_FIXTURE(unknown_protocol,
                  "recognition: a reply may take puts along, but a mere relay is no reply") {
  asks_followers = true;
  SUBCASE("an acknowledgement takes them") { ack.members += R"(,"u":[{q}])"; }
  SUBCASE("a vote takes them too") {
    asks_voter = true;
    ack.members += R"(,"u":[{q}])";
    vote.members = R"("x":{t},"u":[{q}])";
  }
  SUBCASE("an acknowledgement echoes them") { ack.members += R"(,"u":[{e}])"; }
  SUBCASE("a relay comes just before each answer") {
    relay = {"r", R"("x":{t},"u":{q})"};
    answers_at_once = true;
  }
  const auto known = recognize();
  CHECK(type_of(known, role::vote) == "w");
  CHECK(type_of(known, role::append_ack) == "j");
}

TEST_CASE_FIXTURE(unknown_protocol, "recognition: a type of both requests and replies gets no role") {
  SUBCASE("appends") {
    ack.type = append.type;
    const auto known = recognize();
    CHECK(type_of(known, role::vote_request) == "q");
    CHECK(type_of(known, role::vote) == "w");
    CHECK_FALSE(known.has(role::append));
    CHECK(known.why_unrecognized() == "the appends could not be told from their replies");
  }
  SUBCASE("requests for votes") {
    vote.type = request.type;
    const auto known = recognize();
    CHECK_FALSE(known.has(role::vote_request));
    CHECK_FALSE(known.has(role::pre_vote_request));
    CHECK(known.has_term(role::append));
    CHECK(type_of(known, role::append_ack) == "j");
    CHECK(known.why_unrecognized() == "the requests for votes could not be told from their replies");
  }
  SUBCASE("all messages") {
    request.type = vote.type = ack.type = append.type;
    CHECK(recognize().patterns.empty());
  }
}

TEST_CASE_FIXTURE(unknown_protocol, "recognition: a reply that may be a refusal is no vote") {
  SUBCASE("it says so") { vote.members = R"("x":{t},"granted":false,"y":true)"; }
  SUBCASE("a field could hide that") { vote.members = R"("x":{t},"u":77)"; }
  const auto known = recognize();
  CHECK_FALSE(known.has(role::vote));
  CHECK(known.why_unrecognized().find("vote") != std::string_view::npos);
}

TEST_CASE_FIXTURE(unknown_protocol, "recognition: every message may have every field") {
  for (auto* kind : {&request, &append})
    kind->members += R"(,"granted":false,"success":false)";
  vote.members = R"("x":{t},"granted":true,"success":false)";
  ack.members = R"("x":{t},"granted":false,"success":true)";
  const auto known = recognize();
  CHECK(known.patterns.at(role::vote).front().where == diagnosis::flag_values{{"granted", "true"}});
  CHECK(known.patterns.at(role::append_ack).front().where == diagnosis::flag_values{{"success", "true"}});
}

TEST_CASE_FIXTURE(unknown_protocol, "recognition: a field that only resembles a position is not taken") {
  SUBCASE("a reply that repeats the previous index") {
    ack.members = R"("x":{t},"y":true,"m":{p})";
    CHECK(field_of(recognize(), role::append_ack, position::match_index).empty());
  }
  SUBCASE("a candidate's commit index") {
    request.members = R"("x":{t},"a":{c},"b":{l})";
    CHECK(field_of(recognize(), role::vote_request, position::last_index).empty());
  }
  SUBCASE("the length of the leader's log") {
    append.members = R"("x":{t},"d":{n},"f":{p},"h":[{e}])";
    CHECK(field_of(recognize(), role::append, position::commit_index).empty());
  }
  SUBCASE("an index that several entries share") {
    append.members = R"("x":{t},"d":{c},"h":[{e}])";
    CHECK_FALSE(recognize().has(position::prev_index));
  }
}

TEST_CASE_FIXTURE(unknown_protocol, "recognition: measures the timeout, and sees that replicas block") {
  SUBCASE("they wake up by themselves") {}
  SUBCASE("they need a message") { blocks = true; }
  const auto measured = recognize().timers;
  CHECK(measured.need_messages == blocks);
  CHECK(std::chrono::abs(measured.election_timeout - 700ms) < 5ms);
}

TEST_CASE("recognition: of a broadcast with parts, only the receiver's is read") {
  const auto body =
      diagnosis::read_body(R"({"dst":"FFFF","to":{"0001":{"prev":3},"0002":{"prev":8}}})", {}, {2});
  CHECK(body.number("to.*.prev") == 8);
  CHECK(body.fields.size() == 1);
}

} // namespace troupe::test::diagnosis_test
