#include "testkit/check/trace/leaders.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::leaders_test {

namespace {

/// The records of real processes, in one file. Times are in milliseconds.
class script {
 public:
  script& add(int ms, int replica, std::string_view actor, std::string_view type, std::string_view members) {
    text_ += fmt::format(R"({{"event":"message","id":{0},"replica":"000{1}","to":"{2}","type":"{3}",)"
                         R"("sent":{4}000000,"begin":{4}000000,"end":{4}000000,{5}}})"
                         "\n",
                         ++id_, replica, actor, type, ms, members);
    return *this;
  }
  script& append(int ms, int from, int to, int term) {
    return add(ms, to, "raft", "received",
               fmt::format(R"("content":{{"from":"000{}","message":{{"type":"append_request","term":{}}}}})",
                           from, term));
  }
  script& gives_up(int ms, int replica, std::string_view because) {
    return add(ms, replica, "raft", "flush",
               fmt::format(R"("decisions":[{{"act":"asks_for_pre_votes","because":"{}","other":"0000"}}])",
                           because));
  }
  script& leads(int ms, int replica, int term) {
    return add(ms, replica, "raft", "flush",
               fmt::format(R"("raft":{{"role":"leader","term":{}}},)"
                           R"("decisions":[{{"act":"becomes_leader","because":"vote_majority"}}])",
                           term));
  }
  script& server_tick(int ms, int replica, int due_ms) {
    return add(ms, replica, "raft", "raft_tick", fmt::format(R"("content":{{"deadline":{}000000}})", due_ms))
        .add(ms, replica, "peer_network", "link_events", R"("content":{})");
  }

  /// One line for each change.
  std::string changes() const {
    const trace::timeline run({trace::read(text_)});
    REQUIRE(run.files().front().parse_error == "");
    const auto found = trace::find_leaders(run, trace::outages(run));
    std::string lines;
    for (const auto& change : found.changes)
      lines += fmt::format("{} {}{}\n", change.at->begin / 1'000'000,
                           change.period ? found.periods[*change.period].leader : change.outage,
                           change.has_rival ? " and a rival" : "");
    return lines;
  }

 private:
  std::string text_ = R"({"event":"header","format":4,"mode":"real","began":0})"
                      "\n";
  int id_ = 0;
};

} // namespace

TEST_CASE("leaders: one without a file leads from its first append until a follower loses it") {
  auto run = script().append(100, 0, 1, 1).append(3'000, 0, 2, 1);
  CHECK(run.changes() == "100 0000\n");
  run.add(3'100, 1, "raft", "connection_closed", R"("content":{"peer":"0000"})");
  run.gives_up(3'101, 2, "leader_silent").leads(3'122, 1, 2);
  CHECK(run.changes() == "100 0000\n"
                         "3100 the term of 0000 ended because its connection to 0001 closed\n"
                         "3122 0001\n");
}

TEST_CASE("leaders: one follower's doubt is no outage while another still gets appends") {
  CHECK(script().append(100, 0, 1, 1).gives_up(1'200, 1, "leader_silent").append(1'300, 0, 2, 1).changes() ==
        "100 0000\n");
}

TEST_CASE("leaders: a late append does not bring a deposed leader back") {
  CHECK(script().append(100, 0, 1, 1).append(200, 2, 1, 2).append(300, 0, 1, 1).changes() ==
        "100 0000\n200 0002\n");
}

TEST_CASE("leaders: a node's pause shows even before its first tick") {
  auto run = script().add(1, 0, "supervisor", "start", R"("content":{})").leads(10, 0, 1);
  run.add(20, 0, "network", "peer_events", R"("content":{})");
  CHECK(run.add(900, 0, "supervisor", "health_tick", R"("content":{})").changes() ==
        "10 0000\n20 the leader 0000 was paused\n900 0000\n");
}

TEST_CASE("leaders: a server whose timer is late was paused, and is a rival only once it runs again") {
  auto run = script().leads(10, 0, 1).server_tick(400, 0, 400).server_tick(800, 0, 799).leads(2'000, 1, 2);
  CHECK(run.server_tick(3'000, 0, 1'200).server_tick(3'001, 0, 1'300).changes() ==
        "10 0000\n"
        "800 the leader 0000 was paused\n"
        "2000 0001\n"
        "3000 0001 and a rival\n");
}

} // namespace troupe::test::leaders_test
