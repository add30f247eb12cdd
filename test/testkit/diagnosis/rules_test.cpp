// Tests the rules at their edges, with runs that are written message by message.

#include "testkit/course/client_pool.hpp"
#include "testkit/diagnosis/analysis.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::rules_test {

namespace {

using namespace std::chrono_literals;
using peers = std::initializer_list<int>;

/// Five replicas. A message takes 0.1 ms, and the next one is sent when it has arrived.
class written_run {
 public:
  static constexpr int client = course::first_client;

  void send(int from, int to, std::string_view type, const std::string& members) {
    const auto& bytes = texts_.emplace_back(fmt::format(R"({{"dst":"","type":"{}",{}}})", type, members));
    messages_.push_back({messages_.size(),
                         {static_cast<std::uint16_t>(from)},
                         {static_cast<std::uint16_t>(to)},
                         now_,
                         now_ + 100us,
                         "sent",
                         bytes});
    now_ = now_ + 110us;
  }
  void send(int from, int to, std::string_view type, int term) {
    send(from, to, type, fmt::format(R"("term":{})", term));
  }
  void wait() { now_ = now_ + 1s; }

  void elect(int candidate, int term, peers voters) {
    wait();
    for (const int voter : voters) {
      send(candidate, voter, "ask", term);
      send(voter, candidate, "vote", term);
    }
  }
  void offer(int leader, int term, int follower, std::string_view value) {
    send(leader, follower, "append", fmt::format(R"("term":{},"entries":["{}"])", term, value));
  }
  void replicate(int leader, int term, peers followers, std::string_view value) {
    wait();
    for (const int follower : followers) {
      offer(leader, term, follower, value);
      send(follower, leader, "accepted", term);
    }
  }
  void put(int replica, std::string_view value) {
    send(client, replica, "put", fmt::format(R"("MID":"M{0}","key":"k","value":"{0}")", value));
  }
  void acknowledge(int replica, std::string_view value) {
    send(replica, client, "ok", fmt::format(R"("MID":"M{}")", value));
  }
  void store(int leader, int term, peers followers, std::string_view value) {
    put(leader, value);
    replicate(leader, term, followers, value);
    acknowledge(leader, value);
  }
  void ask(int replica) { send(client, replica, "get", R"("MID":"G","key":"k")"); }
  void answer(int replica, std::string_view value) {
    send(replica, client, "ok", fmt::format(R"("MID":"G","value":"{}")", value));
  }

  diagnosis::analysis analyze(const course::scenario& scenario = {}, course::run_stats stats = {}) const {
    const auto protocol = diagnosis::parse_protocol(R"({
      "vote_request": [{"type": "ask", "term": "term"}], "vote": [{"type": "vote", "term": "term"}],
      "append": [{"type": "append", "term": "term", "entries": "entries"}],
      "append_ack": [{"type": "accepted", "term": "term"}]})",
                                                    "test");
    stats.elapsed = now_.since_start;
    stats.first_failure = {course::failure_kind::wrong_value, no_replica, "", now_, "G"};
    return diagnosis::analyze({5, messages_, {}}, protocol, scenario, stats);
  }

  /// The names of the broken rules. The one that has led to the get's answer is followed by `!`.
  std::string verdict() const {
    const auto result = analyze();
    CHECK_FALSE(result.unchecked.contains(diagnosis::rule::vote_for_stale_log));
    std::string text;
    for (const auto& found : result.findings)
      text += fmt::format("{}{}{}", text.empty() ? "" : " ", describe(found.broken).name,
                          result.cause == found.broken ? "!" : "");
    return text;
  }

 private:
  std::deque<std::string> texts_;
  std::vector<diagnosis::message> messages_;
  instant now_;
};

/// 0000 leads term 1, and all have "oldvalue".
struct first_term : written_run {
  first_term() {
    elect(0, 1, {1, 2, 3, 4});
    store(0, 1, {1, 2, 3, 4}, "oldvalue");
  }
};

} // namespace

TEST_CASE_FIXTURE(first_term, "rules: the paper's Figure 8 breaks none") {
  elect(0, 2, {1, 2, 3, 4}); // (a)
  put(0, "ofterm2");
  replicate(0, 2, {1}, "ofterm2");
  elect(4, 3, {2, 3}); // (b): no message shows the new entry
  put(4, "ofterm3");
  elect(0, 4, {1, 2, 3}); // (c)
  replicate(0, 4, {2}, "ofterm2");
  SUBCASE("(d): the entry on a majority is overwritten") {
    elect(4, 5, {1, 2, 3});
    replicate(4, 5, {0, 1, 2, 3}, "ofterm3");
    elect(3, 6, {0, 1, 2});
    ask(3);
    answer(3, "ofterm3");
    CHECK(verdict().empty());
  }
  SUBCASE("(e): after an entry of term 4, the same election is a violation") {
    store(0, 4, {1, 2}, "ofterm4");
    elect(4, 5, {1, 2, 3});
    CHECK(verdict() == "vote-for-stale-log");
  }
}

TEST_CASE_FIXTURE(first_term, "rules: a winner can read too early before its first heartbeat") {
  store(0, 1, {1, 2}, "newvalue");
  elect(1, 2, {2, 3});
  ask(1);
  answer(1, "oldvalue");
  CHECK(verdict() == "read-before-commit!");
}

TEST_CASE_FIXTURE(first_term, "rules: a value that arrives after the election does not excuse the voters") {
  store(0, 1, {1, 2}, "newvalue");
  elect(3, 2, {2, 4});
  offer(0, 1, 3, "newvalue");
  ask(3);
  answer(3, "oldvalue");
  CHECK(verdict() == "vote-for-stale-log!");
}

TEST_CASE_FIXTURE(first_term,
                  "rules: a candidate has the value of a stale append only if it has accepted it") {
  store(0, 1, {1, 2}, "newvalue");
  elect(3, 2, {4});
  offer(0, 1, 3, "newvalue");
  std::string expected = "vote-for-stale-log!";
  SUBCASE("it ignores the append") {}
  SUBCASE("it accepts the append") {
    wait();
    offer(0, 1, 3, "newvalue");
    send(3, 0, "accepted", 1);
    expected = "stale-term-accepted";
  }
  SUBCASE("its reply is not understood") {
    send(3, 0, "unknown", 2);
    expected = "";
  }
  elect(3, 3, {2, 4});
  ask(3);
  answer(3, "oldvalue");
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(first_term, "rules: an answer is not stale if another order of the requests explains it") {
  elect(1, 2, {2, 3});
  SUBCASE("the get was sent first") {
    ask(0);
    store(1, 2, {2, 3}, "newvalue");
    answer(0, "oldvalue");
  }
  SUBCASE("an unanswered put has the value") {
    put(0, "unanswered");
    store(1, 2, {2, 3}, "newvalue");
    ask(0);
    answer(0, "unanswered");
  }
  CHECK(verdict().empty());
}

TEST_CASE_FIXTURE(first_term, "rules: an unrelated violation is not called the cause of a failure") {
  store(0, 1, {1}, "newvalue");
  replicate(0, 1, {2, 3, 4}, "newvalue");
  ask(0);
  answer(0, "oldvalue");
  CHECK(verdict() == "ack-before-majority");
}

TEST_CASE_FIXTURE(first_term,
                  "rules: a reply that only tells an old leader of the new term accepts nothing") {
  elect(1, 2, {2, 3});
  offer(0, 1, 2, "oldvalue");
  send(2, 0, "accepted", 2);
  CHECK(verdict().empty());
  send(2, 0, "accepted", 1);
  CHECK(verdict() == "stale-term-accepted");
}

TEST_CASE_FIXTURE(first_term, "rules: a replica has led a term only if it has sent appends in it") {
  bool has_led = false;
  SUBCASE("it adopts the next term as a leader") {
    elect(1, 2, {2, 3});
    offer(1, 2, 2, "");
    has_led = true;
  }
  SUBCASE("its votes arrive in the next term") {
    for (const int voter : {2, 3})
      send(1, voter, "ask", 2);
    send(1, 4, "ask", 3);
    for (const int voter : {2, 3})
      send(voter, 1, "vote", 2);
  }
  offer(1, 3, 2, "");
  REQUIRE(verdict() == "leader-without-majority");
  CHECK(analyze().findings.front().summary.ends_with("It had led the term before.") == has_led);
}

TEST_CASE_FIXTURE(first_term, "rules: a candidate may ignore the votes of a term that it has left") {
  for (const int term : {2, 4}) {
    for (const int voter : {2, 3})
      send(1, voter, "ask", term);
    send(1, 4, "ask", term + 1);
    for (const int voter : {2, 3})
      send(voter, 1, "vote", term);
    wait();
  }
  send(1, 4, "ask", 6);
  CHECK(verdict().empty());
}

TEST_CASE_FIXTURE(written_run, "grades: an unanswered put is followed only as far as the messages show it") {
  elect(0, 1, {1, 2, 3, 4});
  put(0, "newvalue");
  std::string fate;
  SUBCASE("the winner never acts as the leader") { fate = "1 delivered, but not answered"; }
  SUBCASE("no append shows it") {
    offer(0, 1, 1, "");
    fate = "1 delivered to a leader, but not answered";
  }
  SUBCASE("one peer gets it") {
    offer(0, 1, 1, "newvalue");
    send(0, 2, "append", R"("term":1,"entries":["might-be-any-encoded-entry"])");
    fate = "1 sent on in an append, but not answered";
  }
  SUBCASE("two peers get it") {
    replicate(0, 1, {1, 2}, "newvalue");
    fate = "1 sent on to a majority, but not answered";
  }
  course::scenario scenario;
  scenario.benchmarks.emplace();
  course::run_stats stats;
  stats.puts = stats.puts_unanswered = 1;
  std::string text;
  for (const auto& grade : analyze(scenario, stats).grades)
    text += grade.text;
  CHECK_MESSAGE(text.find(fate) != text.npos, text);
}

TEST_CASE("rules: any bytes can be read as a message") {
  const std::string deep = R"({"a":)" + std::string(100'000, '[') + std::string(100'000, ']') + '}';
  for (const auto& bytes : {std::string("[1, 2]"), std::string("\xff{"), deep})
    CHECK(diagnosis::read_body(bytes).undecoded_bytes > 0);
  CHECK(diagnosis::read_body(R"({"a": "{\"term\": 7.0}"})").number("a.term") == 7);
}

} // namespace troupe::test::rules_test
