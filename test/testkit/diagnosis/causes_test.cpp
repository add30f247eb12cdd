// The likely causes of failures, and what the findings claim.

#include "test/testkit/diagnosis/written_run.hpp"

namespace troupe::test::diagnosis_test {

static std::string symptom_of(const written_run& run) {
  const auto likely = run.analyze().likely;
  return likely ? std::string(describe(likely->symptom.broken).name) : "";
}

TEST_CASE_FIXTURE(first_term, "causes: a wrong value is followed without a recognized protocol") {
  is_recognized = false;
  std::string expected, returned = "oldvalue";
  SUBCASE("the old put arrives again") {
    store(0, 1, {1, 2}, "newvalue");
    offer(0, 1, 1, "oldvalue");
    expected = "reordered-puts";
  }
  SUBCASE("the new put never arrives") {
    store(0, 1, {2, 3}, "newvalue");
    expected = "missing-put";
  }
  SUBCASE("the new put arrives") {
    store(0, 1, {1, 2}, "newvalue");
    expected = "unapplied-put";
  }
  SUBCASE("the new put gets no reply") {
    put(0, returned = "newvalue");
    replicate(0, 1, {1, 2}, "newvalue");
    expected = "unanswered-put";
  }
  SUBCASE("nobody has put the value") {
    returned = "eulavdlo";
    expected = "unwritten-value";
  }
  SUBCASE("the put is acknowledged at once, and later messages hide what they have") {
    put(0, "newvalue");
    acknowledge(0, "newvalue");
    replicate(0, 1, {1, 2}, "might-be-any-encoded-entry");
    expected = "missing-put";
  }
  SUBCASE("the entries are encoded, so nothing is known") {
    put(0, "newvalue");
    replicate(0, 1, {1, 2}, "might-be-any-encoded-entry");
    acknowledge(0, "newvalue");
  }
  read(1, returned);
  CHECK(symptom_of(*this) == expected);
}

TEST_CASE_FIXTURE(first_term, "causes: a violation that concerns the missed put is the first suspect") {
  store(0, 1, {2}, "newvalue");
  send(1, 3, "sound_out", 2);
  ask(1);
  send(1, 3, "other", 1); // so that it may be a proxy
  answer(1, "oldvalue");
  const auto result = analyze();
  CHECK_FALSE(result.proven_cause());
  CHECK(result.likely.value().suspects.at(0) == diagnosis::rule::ack_before_majority);
}

TEST_CASE_FIXTURE(first_term, "causes: a no-op is no remedy for a put that the reader has long had") {
  is_recognized = false;
  store(0, 1, {1, 2}, "newvalue");
  bool is_recent = true;
  SUBCASE("the leader falls silent") {}
  SUBCASE("the leader goes on") {
    is_recent = false;
    wait(2s);
    put(0, "nextvalue");
    offer(0, 1, 1, "nextvalue");
  }
  read(1, "oldvalue");
  CHECK((analyze().likely.value().suspects.at(0) == diagnosis::rule::read_before_commit) == is_recent);
}

TEST_CASE_FIXTURE(first_term, "causes: the member `leader` shows an outage without a recognized protocol") {
  is_recognized = false;
  failure = course::failure_kind::no_progress;
  bool leads = false;
  SUBCASE("the leader stays") { leads = true; }
  SUBCASE("it stays, and only the election is recognized") {
    leads = is_recognized = true;
    recognizes_appends = false;
  }
  SUBCASE("it does not") {}
  for (int round = 0; round < 40; ++round) {
    send(0, 1, "beat", leads || round == 0 ? R"("leader":"0000")" : R"("leader":"FFFF")");
    put(1, fmt::format("value{}", round));
    wait(200ms);
  }
  CHECK(symptom_of(*this) == (leads ? "dropped-requests" : "no-leader"));
}

TEST_CASE_FIXTURE(first_term, "causes: a reply to a replica is told from a dropped or forwarded request") {
  failure = course::failure_kind::no_progress;
  std::string type = "redirect", members, expected = "misaddressed-reply";
  int sender = 1, receiver = 1;
  SUBCASE("a redirect goes to its sender") {}
  SUBCASE("it is the request with another type") { members = R"(,"key":"k")"; }
  SUBCASE("it goes to the leader") { receiver = 0; }
  SUBCASE("an answer goes to its sender") { type = "ok"; }
  SUBCASE("the request is forwarded under that name") {
    receiver = 0;
    members = R"(,"key":"k")";
    expected = "dropped-requests";
  }
  SUBCASE("the leader answers through the follower") {
    type = "ok";
    sender = 0;
    expected = "dropped-requests";
  }
  for (int round = 0; round < 40; ++round) {
    for (const int follower : {1, 2, 3, 4})
      send(0, follower, "append", 1);
    put(1, fmt::format("value{}", round));
    send(sender, receiver, type, fmt::format(R"("MID":"Mvalue{}"{})", round, members));
    wait(200ms);
  }
  CHECK(symptom_of(*this) == expected);
}

TEST_CASE_FIXTURE(first_term, "causes: a reply to a rejected request is named") {
  failure = course::failure_kind::protocol_error;
  ask(1);
  send(1, client, "redirect", R"("MID":"G")");
  CHECK(symptom_of(*this).empty());
  answer(1, "oldvalue");
  CHECK(symptom_of(*this) == "second-reply");
}

TEST_CASE_FIXTURE(written_run, "causes: replicas that adopt terms do read their messages") {
  failure = course::failure_kind::no_progress;
  bool adopts = false;
  SUBCASE("they do") { adopts = true; }
  SUBCASE("they do not") {}
  for (int round = 0; round < 40; ++round) {
    send(round % 2, 1 - round % 2, "ask", adopts ? round : round / 2);
    put(0, fmt::format("value{}", round));
    wait(200ms);
  }
  CHECK(symptom_of(*this) == (adopts ? "elections-without-votes" : "answers-nothing"));
}

TEST_CASE_FIXTURE(first_term, "rules: a crash is not blamed on a message that may still have been unread") {
  ask(1);
  wait(100ms);
  offer(0, 1, 1, "");
  crash(1, {"KeyError: 'a'"});
  CHECK(analyze().findings.at(0).summary == "0001 ended with KeyError: 'a'.");
}

TEST_CASE_FIXTURE(four_entries, "rules: a put has one position in a leader's log") {
  std::string expected;
  copy(0, 1, {1, 3}, {1, 4}, {"value5"});
  copy(0, 1, {1}, {1, 5}, {"value6"});
  SUBCASE("it is also sent for that of another, which does not put its receiver's log ahead") {
    copy(0, 1, {2}, {1, 4}, {"value6"});
    campaign(3, 2, {1, 5}, {2});
    expected = "misplaced-entry";
  }
  SUBCASE("it is logged twice") { copy(0, 1, {1}, {1, 6}, {"value6"}); }
  SUBCASE("it is repeated") { copy(0, 1, {3}, {1, 5}, {"value6"}); }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(written_run, "rules: a finding counts entries as the replica does") {
  index_offset = 1;
  elect(0, 1, {1, 2});
  for (int index = 0; index <= 5; ++index) {
    put(0, fmt::format("value{}", index));
    send(0, 1, "append", fmt::format(R"("term":1,"pi":{},"entries":[{{"v":"value{}"}}])", index - 1, index));
  }
  send(0, 2, "append", R"("term":1,"pi":4,"entries":[{"v":"value5"}])");
  send(2, 0, "accepted", 1);
  CHECK(analyze().findings.at(0).summary.starts_with("0002 accepted entries that follow entry 4 of term 1"));
}

TEST_CASE_FIXTURE(four_entries, "causes: a put is committed by a replica that has stepped down") {
  copy(0, 1, {1, 2}, {1, 4}, {"newvalue"});
  bool is_blamed = false, commits_later = false;
  int index = 5, sender = 0;
  SUBCASE("it is") {
    campaign(0, 2, {1, 5});
    is_blamed = true;
  }
  SUBCASE("it has been elected again") { campaign(0, 2, {1, 5}, {1, 2}); }
  SUBCASE("it has been elected since its first append") {
    campaign(0, 2, {1, 5});
    commit(0, 2, 4);
    campaign(0, 2, {1, 5}, {1, 2});
  }
  SUBCASE("it had committed the put as the leader") {
    commit(0, 1, 5);
    campaign(0, 2, {1, 5});
  }
  SUBCASE("it lacks the put") { campaign(sender = 4, 2, {1, 4}); }
  SUBCASE("it commits only earlier puts") {
    campaign(0, 2, {1, 5});
    index = 4;
  }
  SUBCASE("it commits the put only after the answer") {
    campaign(0, 2, {1, 5});
    index = 4;
    commits_later = true;
  }
  SUBCASE("the indexes are ambiguous") {
    copy(0, 1, {1}, {1, 5}, {"value6"});
    copy(0, 1, {3}, {1, 4}, {"value6"});
    campaign(0, 2, {1, 6});
  }
  SUBCASE("no vote is recognized") {
    recognizes_votes = false;
    campaign(0, 2, {1, 5});
  }
  commit(sender, 2, index);
  campaign(1, 3, {1, 5}, {2, 3});
  copy(1, 3, {2, 3}, {1, 4}, {"newvalue"});
  read(1, "newvalue");
  if (commits_later)
    commit(0, 2, 5);
  REQUIRE(symptom_of(*this) == "unanswered-put");
  CHECK((analyze().likely->suspects == std::vector{rule::leader_without_majority}) == is_blamed);
}

TEST_CASE_FIXTURE(four_entries, "causes: a candidate's append is the retry of a refused one") {
  campaign(0, 2, {1, 4});
  send(1, 0, "refused", 1);
  bool is_retry = false;
  int receiver = 1;
  SUBCASE("it is") { is_retry = true; }
  SUBCASE("it goes to another follower") { receiver = 2; }
  SUBCASE("it comes later") { wait(50ms); }
  SUBCASE("it follows a vote") { send(2, 0, "vote", 1); }
  append(0, 2, receiver, {1, 4}, {});
  const auto result = analyze();
  const auto* found = result.find(rule::leader_without_majority);
  REQUIRE(found);
  CHECK(found->remedy.starts_with("Step down") == is_retry);
  CHECK(found->code_words.empty() != is_retry);
}

TEST_CASE_FIXTURE(first_term, "causes: a wrong reply to a cas has the cause that a read would have") {
  failure = course::failure_kind::not_linearizable;
  store(0, 1, {1, 2}, "newvalue");
  const auto compare = [&](std::string_view expected, std::string_view reply, int code) {
    send(client, 0, "cas", fmt::format(R"("MID":"G","key":"k","from":"{}","to":"nextvalue")", expected));
    replicate(0, 1, {1, 2}, "nextvalue");
    send(0, client, reply, fmt::format(R"("MID":"G","code":{})", code));
  };
  std::string expected = "skipped-entry!";
  SUBCASE("it finds the old value") { compare("oldvalue", "cas_ok", 0); }
  SUBCASE("it does not find the new one") { compare("newvalue", "error", 22); }
  SUBCASE("it does not find the key") { compare("oldvalue", "error", 20); }
  SUBCASE("it does not find another value, which says nothing about the put") {
    compare("oldvalue", "error", 22);
    expected = "";
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(first_term,
                  "causes: a leader is blamed for a follower's answer only if it has sent that value") {
  store(0, 1, {1, 2}, "newvalue");
  ask(1);
  send(1, 0, "relay", R"("key":"k")");
  std::string content;
  SUBCASE("it has") { content = "oldvalue"; }
  SUBCASE("it has sent the right one") { content = "newvalue"; }
  SUBCASE("it has sent an index") { content = "2"; }
  send(0, 1, "result", fmt::format(R"("content":"{}")", content));
  answer(1, "oldvalue");
  CHECK(verdict() == (content == "oldvalue" ? "skipped-entry!" : ""));
}

TEST_CASE_FIXTURE(four_entries, "causes: a cas that fails behind a repeated put shows no skipped entry") {
  copy(0, 1, {1, 2}, {1, 4}, {"value5"});
  acknowledge(0, "value5");
  copy(0, 1, {1, 2}, {1, 5}, {"value6", "value5"});
  acknowledge(0, "value6");
  send(client, 0, "cas", R"("MID":"G","key":"k","from":"value6","to":"value7")");
  send(0, client, "error", R"("MID":"G","code":22)");
  CHECK(verdict() == "applied-twice!");
}

TEST_CASE_FIXTURE(four_entries, "safeguards: a client's retry may be applied again") {
  bool has_retried = false;
  SUBCASE("it has retried") {
    has_retried = true;
    put(0, "value5");
    send(0, client, "fail", R"("MID":"Mvalue5")");
    wait(-110us); // a retry leaves at the instant of the rejection
  }
  SUBCASE("it has not") {}
  put(0, *known.insert("value5").first);
  copy(0, 1, {1, 2}, {1, 4}, {"value5"});
  acknowledge(0, "value5");
  copy(0, 1, {1, 2}, {1, 5}, {"value6", "value5"});
  acknowledge(0, "value6");
  read(0, "value5");
  CHECK(is_accused_of(rule::applied_twice) != has_retried);
}

} // namespace troupe::test::diagnosis_test
