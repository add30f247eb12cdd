// What spares a replica the advice on progress and grades.
// Each test has a run that breaks a rule, and its nearest neighbours that do not.

#include "test/testkit/diagnosis/written_run.hpp"

namespace troupe::test::diagnosis_test {

TEST_CASE_FIXTURE(short_timeouts, "safeguards: elections with a reason") {
  std::function<void(int, int)> disturb = [](int, int) {};
  bool is_guilty = false;
  SUBCASE("there is none") { is_guilty = true; }
  SUBCASE("the leader is paused") {
    disturb = [&](int leader, int) { note(process::pause, leader); };
  }
  SUBCASE("the follower was paused") {
    disturb = [&](int, int follower) {
      note(process::pause, follower);
      wait(10ms);
      note(process::resume, follower);
    };
  }
  SUBCASE("the leader is cut off") {
    disturb = [&](int leader, int) {
      send(leader, 4, "other", 0);
      lose("partitioned");
    };
  }
  SUBCASE("the follower is") {
    disturb = [&](int, int follower) {
      send(follower, 4, "other", 0);
      lose("partitioned");
    };
  }
  for (int term = 1; term <= 5; ++term) {
    beat((term - 1) % 2, term, {term % 2}, 1);
    disturb((term - 1) % 2, term % 2);
    wait(200ms);
    campaign(term % 2, term + 1, {1, 4}, {2, 3});
    note(process::resume, (term - 1) % 2);
  }
  CHECK(is_accused_of(rule::election_churn) == is_guilty);
}

TEST_CASE_FIXTURE(short_timeouts, "safeguards: a campaign just after an append") {
  wait(200ms);
  campaign(1, 2, {1, 4});
  campaign(2, 2, {1, 4}, {3, 4});
  beat(2, 2, {3}, 3);
  bool is_guilty = false;
  SUBCASE("it has no reason") {
    beat(2, 2, {1}, 3);
    is_guilty = true;
  }
  SUBCASE("there was only one") { beat(2, 2, {1}, 1); }
  SUBCASE("a pre-vote has succeeded") {
    beat(2, 2, {1}, 3);
    send(3, 1, "vote", 2);
  }
  SUBCASE("a rival has asked") {
    beat(2, 2, {1}, 3);
    send(3, 1, "sound_out", 2);
  }
  SUBCASE("it has heard of a higher term") {
    send(3, 1, "refused", 3);
    beat(2, 2, {1}, 3);
  }
  SUBCASE("it was paused") {
    note(process::pause, 1);
    beat(2, 2, {1}, 3);
    note(process::resume, 1);
  }
  SUBCASE("it blocks, so its measured timeout is too long") {
    timers = {3s, 6s, true};
    for (int i = 0; i < 9; ++i, wait(300ms))
      beat(2, 2, {1}, 1);
  }
  campaign(1, 3, {1, 4});
  CHECK(is_accused_of(rule::leader_ignored) == is_guilty);
}

TEST_CASE_FIXTURE(short_timeouts, "safeguards: a vote that is not free, or was not refused") {
  campaign(1, 2, {1, 4});
  std::function<void(int)> afterwards = [](int) {};
  int last_term = 5;
  bool is_guilty = false;
  SUBCASE("it is refused three times") { is_guilty = true; }
  SUBCASE("only twice") { last_term = 4; }
  SUBCASE("a leader has reached the voter") { append(0, 1, 1, {1, 4}, {}); }
  SUBCASE("with an unknown message") { send(0, 1, "other", 1); }
  SUBCASE("a peer has sent it entries") { send(3, 1, "other", R"("v":"oldvalue")"); }
  SUBCASE("it has heard of a higher term") { send(3, 1, "refused", 9); }
  SUBCASE("it had heard of one before its campaign") {
    send(3, 1, "refused", 9);
    campaign(1, 2, {1, 4});
  }
  SUBCASE("it acts as a leader") { send(1, 3, "append", R"("entries":[])"); }
  SUBCASE("it is paused") { note(process::pause, 1); }
  SUBCASE("it has restarted") {
    wait(1ms);
    restart(1);
  }
  SUBCASE("it is paused before it can reply") {
    afterwards = [&](int) {
      note(process::pause, 1);
      wait(250ms);
      note(process::resume, 1);
    };
  }
  SUBCASE("an unknown leader has reached it") { send(4, 1, "append", R"("entries":[])"); }
  SUBCASE("the requests are lost") {
    afterwards = [&](int) { lose(); };
  }
  SUBCASE("it votes") {
    afterwards = [&](int term) { send(1, 2, "vote", term); };
  }
  SUBCASE("its reply is unknown") {
    afterwards = [&](int term) { send(1, 2, "other", term); };
  }
  SUBCASE("it campaigns just then") {
    afterwards = [&](int term) { request(1, term, {1, 4}, 3); };
  }
  SUBCASE("the candidate wins anyway") {
    afterwards = [&](int term) { campaign(2, term, {1, 4}, {3, 4}); };
  }
  for (int term = 3; term <= last_term; ++term) {
    request(2, term, {1, 4}, 1);
    afterwards(term);
    wait(300ms);
  }
  CHECK(is_accused_of(rule::needless_refusal) == is_guilty);
}

TEST_CASE_FIXTURE(first_term, "safeguards: logs are taken as equal only if their requests say the same") {
  std::string own = "4", offered = "4";
  bool is_guilty = false;
  SUBCASE("they do") { is_guilty = true; }
  SUBCASE("they differ") { own = "5"; }
  SUBCASE("they have lists") {
    own = "[2]";
    offered = "[1]";
  }
  wait();
  send(1, 4, "ask", R"("term":2,"log":)" + own);
  for (int term = 3; term <= 5; ++term, wait())
    send(2, 1, "ask", fmt::format(R"("term":{},"log":{})", term, offered));
  CHECK(is_accused_of(rule::needless_refusal) == is_guilty);
}

TEST_CASE_FIXTURE(short_timeouts, "safeguards: a silence that is no fault") {
  std::function<void()> meanwhile = [] {};
  bool is_guilty = false;
  SUBCASE("a client waits") { is_guilty = true; }
  SUBCASE("the replica is dead") { note(process::crash, 1); }
  SUBCASE("it keeps restarting") {
    meanwhile = [&] { restart(1); };
  }
  SUBCASE("it keeps voting") {
    meanwhile = [&] { send(1, 2, "vote", 1); };
  }
  SUBCASE("it may lead") {
    meanwhile = [&] { send(1, 2, "append", R"("entries":[])"); };
  }
  SUBCASE("the others serve the clients") {
    meanwhile = [&] {
      put(0, "v");
      acknowledge(0, "v");
    };
  }
  SUBCASE("it blocks, gets no message, and others campaign") {
    timers.need_messages = true;
    meanwhile = [&] { send(2, 3, "sound_out", 2); };
  }
  SUBCASE("it has won, and is idle") {
    campaign(1, 2, {1, 4}, {2, 3});
    note(process::crash, 2);
    note(process::crash, 3);
  }
  for (int round = 0; round < 6; ++round) {
    beat(0, 1, {2, 3, 4}, 5);
    ask(0);
    meanwhile();
  }
  CHECK(is_accused_of(rule::no_campaign) == is_guilty);
}

TEST_CASE_FIXTURE(short_timeouts, "safeguards: a put that the follower need not have got") {
  append(0, 1, 1, {1, 4}, {"value5"});
  lose();
  bool is_guilty = false;
  SUBCASE("it is never repeated") {
    beat(0, 1, {1}, 15);
    is_guilty = true;
  }
  SUBCASE("the repetition is lost too") {
    beat(0, 1, {1}, 8);
    append(0, 1, 1, {1, 4}, {"value5"});
    lose();
    beat(0, 1, {1}, 8);
  }
  SUBCASE("a partition interrupts the contact") {
    beat(0, 1, {1}, 8);
    lose("partitioned");
    beat(0, 1, {1}, 8);
  }
  SUBCASE("the follower is in a higher term") {
    beat(0, 1, {1}, 8);
    send(1, 0, "refused", 2);
    beat(0, 1, {1}, 8);
  }
  SUBCASE("a snapshot brings it") {
    beat(0, 1, {1}, 15);
    send(0, 1, "snapshot", R"("k":"value5")");
  }
  SUBCASE("there were few appends") {
    for (int i = 0; i < 4; ++i, wait())
      beat(0, 1, {1}, 1);
  }
  SUBCASE("a majority has it") {
    copy(0, 1, {2, 3}, {1, 4}, {"value5"});
    beat(0, 1, {1}, 15);
  }
  SUBCASE("its client was sent elsewhere") {
    send(0, client, "redirect", R"("MID":"Mvalue5")");
    beat(0, 1, {1}, 15);
  }
  SUBCASE("the next leader lacks it") {
    campaign(2, 2, {1, 4}, {3, 4});
    beat(2, 2, {1}, 15);
  }
  CHECK(is_accused_of(rule::slow_repair) == is_guilty);
}

TEST_CASE_FIXTURE(short_timeouts, "safeguards: refusals that are no slow repair") {
  requests = 1;
  int steps = 20, term = 1;
  duration pause = 100ms;
  bool is_guilty = false;
  SUBCASE("they are") { is_guilty = true; }
  SUBCASE("they are few") { steps = 12; }
  SUBCASE("they are quick") { pause = 10ms; }
  SUBCASE("they are far apart") { pause = 1s; }
  SUBCASE("they are about the term") { term = 2; }
  for (int step = 0; step < steps; ++step, wait(pause)) {
    append(0, 1, 1, {1, 4}, {});
    send(1, 0, "refused", term);
  }
  CHECK(is_accused_of(rule::slow_repair) == is_guilty);
}

TEST_CASE_FIXTURE(short_timeouts,
                  "safeguards: the previous term is blamed only if a follower has missed nothing") {
  int term = 1;
  bool is_blamed = false;
  requests = 1;
  SUBCASE("it has not") { is_blamed = true; }
  SUBCASE("it has not, and is never sent the next put") {
    requests = 0;
    append(0, 1, 2, {1, 4}, {"value5"});
    is_blamed = true;
  }
  SUBCASE("most entries are encoded") {
    for (int number = 0; number < 9; ++number) {
      put(0, fmt::format("hidden{}", number));
      acknowledge(0, fmt::format("hidden{}", number));
    }
  }
  SUBCASE("another follower has") {
    append(0, 1, 2, {1, 4}, {});
    lose();
    is_blamed = true;
  }
  SUBCASE("an append was lost") {
    append(0, 1, 1, {1, 4}, {"value5"});
    lose();
  }
  SUBCASE("its entries are from another term") { campaign(0, ++term, {1, 4}, {2, 3}); }
  for (int step = 0; step < 20; ++step, wait(100ms)) {
    append(0, term, 1, {0, 4}, {});
    send(1, 0, "refused", term);
  }
  course::scenario scenario;
  scenario.requests = requests;
  const auto result = analyze(scenario);
  const auto* found = result.find(rule::slow_repair);
  REQUIRE(found);
  CHECK(found->remedy.starts_with("Check the previous index and term") == is_blamed);
}

TEST_CASE_FIXTURE(short_timeouts, "safeguards: a higher term takes time to read") {
  for (const int peer : {1, 2, 3})
    send(peer, 0, "accepted", 2);
  bool is_guilty = false;
  SUBCASE("it had that time") {
    wait();
    is_guilty = true;
  }
  SUBCASE("it had not") {}
  SUBCASE("it has moved on, and names an entry's term") {
    campaign(0, 3, {1, 4});
    wait();
  }
  append(0, 1, 4, {1, 4}, {});
  CHECK(is_accused_of(rule::term_ignored) == is_guilty);
}

TEST_CASE_FIXTURE(short_timeouts, "safeguards: puts that the leader need not have committed") {
  values puts{"value5", "value6", "value7"};
  std::function<void()> second_copy = [&] { copy(0, 1, {2}, {1, 4}, puts); };
  int leader = 0, term = 1;
  bool is_guilty = false;
  SUBCASE("it must have") { is_guilty = true; }
  SUBCASE("there are only two") { puts.pop_back(); }
  SUBCASE("one follower has replied twice") {
    second_copy = [&] { copy(0, 1, {1}, {1, 4}, puts); };
  }
  SUBCASE("a reply is lost") {
    second_copy = [&] {
      copy(0, 1, {2}, {1, 4}, puts);
      lose();
    };
  }
  SUBCASE("it is late") {
    second_copy = [&] {
      copy(0, 1, {2}, {1, 4}, puts);
      hold_up(50ms);
    };
  }
  SUBCASE("it may be for another append") {
    second_copy = [&] {
      append(0, 1, 2, {1, 4}, puts);
      append(0, 1, 2, {1, 3}, {"oldvalue"});
      send(2, 0, "accepted", 1);
    };
  }
  SUBCASE("another replica has the clients") {
    for (const auto& value : puts)
      put(4, *known.insert(value).first);
  }
  SUBCASE("another replica goes on leading") { leader = 4; }
  SUBCASE("it leads another term") { term = 2; }
  copy(0, 1, {1}, {1, 4}, puts);
  second_copy();
  beat(leader, term, {3}, 9);
  CHECK(is_accused_of(rule::unanswered_commit) == is_guilty);
}

TEST_CASE_FIXTURE(short_timeouts, "safeguards: failures that name a leader") {
  bool is_guilty = false;
  SUBCASE("it is dead") {
    note(process::crash, 0);
    is_guilty = true;
  }
  SUBCASE("it is alive") {}
  reject_in_loop(1, "fail", "0000");
  CHECK(is_accused_of(rule::fails_while_leaderless) == is_guilty);
}

} // namespace troupe::test::diagnosis_test
