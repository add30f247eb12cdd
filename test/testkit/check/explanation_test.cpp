// Explanations and client histories of runs whose replicas are known only by their messages.

#include "test/app/trace/scripted_run.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/check/trace/client_history.hpp"
#include "testkit/check/trace/explanation.hpp"

#include <algorithm>
#include <doctest/doctest.h>

namespace troupe::test::explanation_test {

namespace {

using parts = std::initializer_list<std::string_view>;

/// The explanation must have the expected parts in this order, and none of the others.
void check_explanation(const scripted_run& run, parts expected, parts unexpected = {}) {
  const auto timeline = run.timeline();
  const auto facts = trace::explain_failure(timeline);
  const auto text = trace::format_facts(facts);
  CAPTURE(text);
  CHECK(facts.size() <= 7);
  for (const auto& fact : facts)
    CHECK((fact.event == 0 || timeline.find(fact.event)));
  std::size_t position = 0;
  for (const auto part : expected) {
    position = text.find(part, position);
    REQUIRE_MESSAGE(position != text.npos, part);
  }
  for (const auto part : unexpected)
    CHECK_MESSAGE(text.find(part) == text.npos, part);
}

/// 0000 leads term 1, and all replicas have "oldvalue".
struct cluster_with_value : scripted_run {
  cluster_with_value() { store(0, 1, {1, 2, 3, 4}, "oldvalue"); }
  void store(int leader, int term, std::initializer_list<int> peers, const std::string& value) {
    put(leader, value, value);
    append(leader, term, peers, value);
    reply(leader, value);
  }
  void read_wrongly(int replica, std::string_view result, const std::string& kind = "wrong value") {
    get(replica, "G", result);
    fail(kind + ": details", "G", replica);
  }
};

} // namespace

TEST_CASE("explanation: a run without a violation or without bodies has none") {
  cluster_with_value good;
  CHECK(trace::explain_failure(good.timeline()).empty());
  scripted_run own(false);
  own.get(0, "G", "x");
  own.fail("wrong value: x", "G");
  CHECK(trace::explain_failure(own.timeline()).empty());
}

TEST_CASE("explanation: a write that a minority had is lost with its leader") {
  cluster_with_value run;
  run.put(0, "P", "newvalue");
  run.append(0, 1, {1}, "newvalue");
  run.append(0, 1, {4}, "newvalue", "lost");
  run.delay = std::chrono::seconds(9);
  run.append(0, 1, {2}, "newvalue");
  run.delay = {};
  run.reply(0, "P");
  run.note("crash", 0);
  run.append(4, 2, {2, 3});
  run.read_wrongly(4, "oldvalue");
  check_explanation(
      run,
      {R"(At 0.006000 s, 0000 acknowledged C001's put of "oldvalue")",
       R"(At 0.011000 s, 0000 (leader of term 1) acknowledged C001's put of "newvalue")",
       "when 3 of 4 peers had been sent the value and only 0001 had received it",
       "Then 0000 was killed at 0.012000 s; 0004 began to lead term 2",
       R"(0004 (leader of term 2) answered C001's get with "oldvalue", and had never received "newvalue")"});
}

TEST_CASE("explanation: a deposed leader answers a get") {
  cluster_with_value run;
  run.fault("part_hard 0002 0003 0004");
  run.append(0, 1, {2, 3, 4}, "", "partitioned");
  run.store(2, 2, {3, 4}, "newvalue");
  SUBCASE("during the partition") {
    run.read_wrongly(0, "oldvalue", "not linearizable");
    check_explanation(run, {"0002 (leader of term 2) acknowledged", "0000 (leader of term 1) answered",
                            "0002 had begun to lead term 2", "cut 0000 off from 0002, 0003 and 0004"});
  }
  SUBCASE("after it") {
    run.fault("part_end");
    run.read_wrongly(0, "oldvalue", "not linearizable");
    check_explanation(run, {"0002 had begun to lead term 2"}, {"cut 0000 off"});
  }
}

TEST_CASE("explanation: a new leader has the value, but answers too early") {
  cluster_with_value run;
  run.store(0, 1, {1, 2, 3, 4}, "newvalue");
  run.fault("part_hard 0001 0002 0003");
  run.append(1, 2, {2});
  run.read_wrongly(1, "oldvalue");
  check_explanation(run,
                    {"all had received it", "a partition cut off 0000 and 0004",
                     R"(although it had received "newvalue" at 0.008100 s)"},
                    {"never received"});
}

TEST_CASE("explanation: a replica had conflicting entries when the value reached it") {
  cluster_with_value run;
  run.fault("part_hard 0002 0003 0004");
  run.put(0, "P", "lostvalue", run.other_client);
  run.append(0, 1, {1}, "lostvalue");
  run.store(2, 2, {3, 4}, "newvalue");
  run.fault("part_end");
  run.append(2, 2, {1}, "newvalue");
  run.append(1, 3, {2, 3});
  run.send(run.client, 1, "put", R"("MID":"Q","key":"q","value":"othervalue")");
  run.reply(1, "Q");
  run.read_wrongly(1, "oldvalue");
  check_explanation(run, {"0001 received values of term 1 from 0000 that 0002 did not have",
                          "Then the network healed", "although it had received"});
}

TEST_CASE("explanation: a replica forgets a value") {
  cluster_with_value run;
  SUBCASE("that it has acknowledged") {
    run.read_wrongly(0, "");
    check_explanation(run, {R"(with "", although it had acknowledged "oldvalue" itself)"});
  }
  SUBCASE("when it restarts") {
    run.note("crash", 1);
    run.note("start", 1);
    run.read_wrongly(1, "");
    check_explanation(run, {"0001 restarted", "again since its restart"});
  }
}

TEST_CASE("explanation: a replica that is down or paused receives nothing") {
  cluster_with_value run;
  run.note("pause", 1);
  run.note("crash", 2);
  run.store(0, 1, {1, 2, 3}, "newvalue");
  run.note("resume", 1);
  run.read_wrongly(1, "oldvalue");
  check_explanation(run, {"only 0003 had received it", R"(received "newvalue" at 0.014000 s)"});
}

TEST_CASE("explanation: says nothing about who had a value if the replicas encode values") {
  scripted_run run;
  run.put(0, "P", "newvalue");
  run.append(0, 1, {1, 2, 3, 4}, "bmV3dmFsdWU=");
  run.reply(0, "P");
  run.append(1, 2, {2});
  run.get(1, "G", "");
  run.fail("wrong value: x", "G");
  check_explanation(run, {"The trace cannot show who had the value"}, {"received", "been sent"});
}

TEST_CASE("explanation: two replicas claim one term") {
  cluster_with_value run;
  run.send(3, 2, "requestVote", R"("leader":"0003","term":1)"); // a candidate is not a leader
  run.store(1, 1, {2, 3}, "newvalue");
  run.read_wrongly(0, "oldvalue");
  check_explanation(run, {"0000 and 0001 both claimed to lead term 1"});
}

TEST_CASE("explanation: a message of an unknown role shows only that its sender named itself") {
  cluster_with_value run;
  SUBCASE("and not even that counts if the appends are known") {
    run.send(3, 2, "x", R"("leader":"0003","term":1)");
    run.read_wrongly(0, "");
    check_explanation(run, {"(leader of term 1)"}, {"0003"});
  }
  SUBCASE("if the appends are unknown") {
    scripted_run unknown;
    unknown.put(0, "P", "newvalue");
    unknown.reply(0, "P");
    unknown.send(0, 2, "x", R"("leader":"0000","term":1)");
    unknown.send(3, 2, "x", R"("leader":"0003","term":1)");
    unknown.get(0, "G", "");
    unknown.fail("wrong value: x", "G");
    check_explanation(unknown, {"0003 named itself leader in term 1"}, {"to lead", "leader of"});
  }
}

TEST_CASE("explanation: the network heals only if it was partitioned") {
  cluster_with_value run;
  run.fault("part_hard 0001 0002 0003");
  SUBCASE("before the faults end") {
    run.fault("part_end");
    run.fault("all faults end");
    run.read_wrongly(0, "");
    check_explanation(run, {"the network healed at 0.008000 s."});
  }
  SUBCASE("when the faults end") {
    run.fault("all faults end");
    run.fault("part_end");
    run.read_wrongly(0, "");
    check_explanation(run, {"the network healed at 0.008000 s."});
  }
}

TEST_CASE("explanation: tells what became of a leader between the write and the answer") {
  cluster_with_value run;
  run.append(1, 2, {2});
  run.note("crash", 1);
  run.append(2, 3, {3});
  run.read_wrongly(2, "");
  check_explanation(run, {"0001 began to lead term 2", "0001 was killed", "0002 began to lead term 3"});
}

TEST_CASE("explanation: tells the course's rule from linearizability") {
  cluster_with_value run;
  run.put(0, "P", "newvalue");
  run.append(0, 1, {1, 2, 3, 4}, "newvalue");
  SUBCASE("a put without a reply takes effect") {
    run.read_wrongly(0, "newvalue");
    check_explanation(run,
                      {"it took effect, although it was never acknowledged", "the history is linearizable"});
  }
  SUBCASE("a redirected put takes effect") {
    run.reply(0, "P", "redirect");
    run.put(1, "retry", "newvalue");
    run.read_wrongly(0, "newvalue");
    check_explanation(run, {R"(sent to 0000; it took effect, although it was answered with "redirect")",
                            "the history is linearizable"});
  }
  SUBCASE("two puts are acknowledged out of order") {
    run.store(0, 1, {1, 2, 3, 4}, "lastvalue");
    run.reply(0, "P");
    run.read_wrongly(0, "lastvalue");
    check_explanation(run, {"ahead of a write that had been sent earlier", "the history is linearizable"});
  }
  SUBCASE("an earlier attempt does not excuse a stale value") {
    run.reply(0, "P", "redirect");
    run.store(0, 1, {1, 2, 3, 4}, "newvalue");
    run.store(0, 1, {1, 2, 3, 4}, "lastvalue");
    run.read_wrongly(0, "newvalue");
    check_explanation(run, {R"(acknowledged "lastvalue" itself)"}, {"linearizable"});
  }
  SUBCASE("a value that no put wrote") {
    run.read_wrongly(0, "None");
    check_explanation(run, {R"(No earlier request in the trace wrote "None")"}, {"linearizable"});
  }
}

TEST_CASE("explanation: a get contradicts an earlier get") {
  cluster_with_value run;
  run.put(0, "P", "newvalue", run.other_client);
  run.get(0, "first", "newvalue");
  SUBCASE("of the replica that got the put") {
    run.append(0, 1, {1}, "newvalue");
    run.read_wrongly(0, "oldvalue", "not linearizable");
    check_explanation(run, {"not yet acknowledged", R"(had itself passed "newvalue" on)"});
  }
  SUBCASE("of another replica") {
    run.read_wrongly(3, "oldvalue", "not linearizable");
    check_explanation(run,
                      {R"(0000 (leader of term 1) answered C001's get with "newvalue")",
                       R"(0003 answered C001's get with "oldvalue", and had never received "newvalue")"});
  }
}

TEST_CASE("explanation: looks behind the proxy of a Maelstrom node") {
  scripted_run run;
  run.send_body(run.client, 0, R"("type":"write","msg_id":1,"key":0,"value":1000001)");
  for (const int peer : {1, 2})
    run.send_body(0, peer, R"("type":"append_entries","term":1,"entries":[1000001])");
  run.send_body(0, run.client, R"("type":"write_ok","in_reply_to":1)");
  run.send_body(4, 3, R"("type":"append_entries","term":2,"entries":[])");
  run.send_body(run.client, 3, R"("type":"cas","msg_id":2,"key":0,"from":1000001,"to":1000002)");
  run.send_body(3, 4, R"("type":"cas","msg_id":7,"key":0,"from":1000001,"to":1000002)");
  run.send_body(4, 3, R"("type":"error","in_reply_to":7,"code":20)");
  run.send_body(3, run.client, R"("type":"error","in_reply_to":2,"code":20)");
  run.fail("not linearizable: x", "2");
  check_explanation(run, {R"(0000 (leader of term 1) acknowledged C001's write of "1000001")",
                          "0004 (leader of term 2, through 0003) answered C001's cas",
                          "error 20 (no such key)", "never received"});
}

TEST_CASE("explanation: elections never end") {
  cluster_with_value run;
  run.note("crash", 0);
  for (int term = 2; term <= 9; ++term) {
    run.send(1, 2, "vote_request", fmt::format(R"("leader":"FFFF","term":{})", term));
    run.note("output", 1, fmt::format("timeout in term {}", term));
  }
  run.put(1, "P", "newvalue");
  run.reply(1, "P", "redirect");
  run.fail("no progress: x");
  check_explanation(run, {"From 0.007000 s", R"(1 request: 1 got "redirect")", "No replica claimed to lead",
                          "from 2 to 9", "8 vote_request messages; 0002, 0003 and 0004 sent none",
                          "the last of 8 or more lines like this: timeout in term 9"});
}

TEST_CASE("explanation: a leader replicates a value, but never answers") {
  scripted_run run;
  run.put(0, "P", "newvalue");
  run.append(0, 1, {1, 2, 3, 4}, "newvalue");
  SUBCASE("and ignores the replies of some peers") {
    for (int round = 0; round < 6; ++round) {
      run.now = run.now + std::chrono::seconds(1);
      run.append(0, 1, {1, 2, 3}, "newvalue");
      for (const int peer : {1, 2, 3})
        run.send(peer, 0, "appended", R"("leader":"0000","success":true)");
    }
    run.fail("no progress: x");
    run.reply(0, "P"); // too late
    check_explanation(run, {"1 got no reply", "Only 0000 claimed to lead term 1",
                            "5 of 5 replicas had received its value",
                            "0000 kept sending old values to 0001, 0002 and 0003, but not to 0004",
                            R"(0001 got "newvalue" 7 times)", "success=true"});
  }
  SUBCASE("and raises an exception") {
    run.note("output", 0, "KeyError: 7");
    run.note("output", 0, "waiting");
    run.fail("no progress: x");
    check_explanation(run, {"0000 printed: KeyError: 7"}, {"kept sending"});
  }
}

TEST_CASE("explanation: a stall names the dead replicas") {
  scripted_run run;
  run.note("crash", 3);
  run.note("crash", 4);
  run.put(0, "P", "newvalue");
  run.append(0, 1, {1, 2}, "newvalue");
  run.fail("no progress: x");
  check_explanation(run, {"0003 and 0004 were dead", "which left 3 of 5 replicas; a majority is 3"});
}

TEST_CASE("explanation: names the last message of a replica that died or hung") {
  for (const auto* text : {"died: exit status 1", "hang: it never waits"}) {
    cluster_with_value run;
    run.delay = std::chrono::microseconds(1500);
    run.send(1, 0, "vote", R"("granted":true)");
    run.delay = {};
    run.send(3, 0, "overtaking", R"("x":1)");
    run.send(2, 0, "dropped", R"("x":1)", "lost");
    run.note("output", 0, "KeyError: 'term'");
    run.fail(text, "", 0);
    check_explanation(
        run, {"0000 sent its last message at 0.006000 s", "from 0001: vote granted=true", "KeyError: 'term'"},
        {"dropped"});
  }
}

TEST_CASE("explanation: lists the replies before one that breaks the protocol") {
  scripted_run run;
  run.put(0, "P", "newvalue");
  run.reply(0, "P", "fail");
  run.reply(0, "P");
  run.fail("protocol error: a reply after a rejection", "P", 0);
  check_explanation(run, {"C001 sent to 0000: put", "0000 sent to C001: fail", "0000 sent to C001: ok"});
}

TEST_CASE("network history: each attempt is an operation, and a put without ok may take effect") {
  scripted_run run;
  run.get(0, "G1", "");
  run.put(0, "P1", "value1");
  run.reply(0, "P1", "redirect");
  run.put(1, "P2", "value1");
  run.send(1, run.client, "ok", R"("MID":"P2")", "lost");
  run.send(1, 2, "put", R"("MID":"forwarded","key":"k","value":"value1")");
  run.get(1, "G2", "value1");
  const auto operations = trace::history_of(run.timeline()).operations;
  REQUIRE(operations.size() == 4);
  CHECK(operations[0].return_time == 2'100'000); // when the reply arrives
  CHECK(operations[1].completion == history::completion::unknown);
  CHECK(operations[2].completion == history::completion::unknown);
  CHECK(history::check(operations).verdict == history::verdict::linearizable);
  run.get(1, "G3", "");
  CHECK(history::check(trace::history_of(run.timeline()).operations).verdict ==
        history::verdict::not_linearizable);
}

TEST_CASE("network history: Maelstrom's errors are definite or indefinite") {
  const auto answered = [](std::string_view type, int code) {
    scripted_run run;
    run.send_body(run.client, 0, fmt::format(R"("type":"{}","msg_id":1,"key":0,"from":1,"to":2)", type));
    run.send_body(0, run.client, fmt::format(R"("type":"error","in_reply_to":1,"code":{})", code));
    return trace::history_of(run.timeline()).operations.at(0);
  };
  for (const int code : {0, 13, 1000})
    CHECK(answered("write", code).completion == history::completion::unknown);
  for (const int code : {1, 10, 11, 12, 14, 21, 30})
    CHECK(answered("write", code).completion == history::completion::refused);
  CHECK(history::value_after(answered("read", 20), "") == "");
  CHECK(!history::value_after(answered("read", 20), "1"));
  CHECK(history::value_after(answered("cas", 20), "") == "");
  CHECK(!history::value_after(answered("cas", 20), "3"));
  CHECK(history::value_after(answered("cas", 22), "3") == "3");
  CHECK(!history::value_after(answered("cas", 22), "1"));
}

} // namespace troupe::test::explanation_test
