// What excuses a replica from the rules that follow positions.
// Each test has a run that breaks a rule, and its nearest neighbours that do not.

#include "test/testkit/diagnosis/written_run.hpp"

namespace troupe::test::diagnosis_test {

TEST_CASE_FIXTURE(four_entries, "safeguards: an acknowledgement behind a gap") {
  copy(0, 1, {1, 2}, {1, 4}, {"value5"});
  int term = 1;
  bool is_guilty = false;
  SUBCASE("nothing explains it") { is_guilty = true; }
  SUBCASE("an append without positions may have filled it") {
    offer(0, 1, 3, "x");
    wait();
  }
  SUBCASE("so may another field of an append") {
    send(0, 3, "append", R"("term":1,"pi":4,"entries":[],"state":"value5")");
    wait();
  }
  SUBCASE("so may a list") { send(0, 3, "snapshot", R"("terms":[1,1,1])"); }
  SUBCASE("so may an object") { send(0, 3, "snapshot", R"("last":{"index":5})"); }
  SUBCASE("a heartbeat is still unanswered") {
    append(0, 1, 3, {1, 4}, {});
    append(0, 1, 3, {1, 4}, {});
    send(3, 0, "accepted", 1);
  }
  SUBCASE("a repeated reply does not count for a later heartbeat") {
    append(0, 1, 3, {1, 4}, {});
    send(3, 0, "accepted", 1);
    send(3, 0, "accepted", 1);
    append(0, 1, 3, {1, 4}, {});
    append(0, 1, 3, {1, 4}, {});
    send(3, 0, "accepted", 1);
  }
  SUBCASE("another message has not answered the heartbeat") {
    append(0, 1, 3, {1, 4}, {});
    send(3, 0, "other", 1);
  }
  SUBCASE("each heartbeat has been answered") {
    append(0, 1, 3, {1, 4}, {});
    send(3, 0, "accepted", 1);
    append(0, 1, 3, {1, 4}, {});
    send(3, 0, "refused", 1);
    is_guilty = true;
  }
  SUBCASE("a slow replica may answer a heartbeat twice") {
    append(0, 1, 3, {1, 4}, {});
    wait(30ms);
    send(3, 0, "accepted", 1);
  }
  SUBCASE("the reply only tells of a higher term") { term = 2; }
  SUBCASE("the append is of an old term, which is another rule") { campaign(3, 2, {1, 4}); }
  append(0, 1, 3, {1, 5}, {"value6"});
  send(3, 0, "accepted", term);
  CHECK(is_accused_of(rule::accepted_mismatch) == is_guilty);
}

TEST_CASE_FIXTURE(four_entries, "safeguards: a candidate's last entry that is no kept conflict") {
  campaign(1, 2, {1, 4}, {2, 3});
  copy(1, 2, {2}, {1, 4}, {"stale5"});
  campaign(3, 3, {1, 4}, {0, 4});
  copy(3, 3, {2, 4}, {1, 4}, {"value5"});
  bool is_guilty = false;
  SUBCASE("it is the replaced one") {
    campaign(2, 4, {2, 5});
    is_guilty = true;
  }
  SUBCASE("it has never existed") { campaign(2, 4, {2, 4}); }
  SUBCASE("nothing of that term has reached the candidate") { campaign(4, 4, {2, 5}); }
  SUBCASE("the log is empty") { campaign(2, 4, {0, 0}); }
  CHECK(is_accused_of(rule::kept_conflict) == is_guilty);
}

TEST_CASE_FIXTURE(four_entries, "safeguards: the entries of a new leader") {
  copy(0, 1, {1, 2}, {1, 4}, {"value5"});
  campaign(1, 2, {1, 5}, {2, 3});
  bool is_guilty = false;
  SUBCASE("the follower lacks an inherited one") {
    copy(1, 2, {3}, {1, 5}, {"value6"});
    is_guilty = true;
  }
  SUBCASE("it came together with a new one") {
    copy(1, 2, {3}, {1, 4}, {"value5", "value6"});
    copy(1, 2, {3}, {1, 5}, {"value6"});
  }
  SUBCASE("no append shows the no-op") { copy(1, 2, {2}, {2, 6}, {"value7"}); }
  CHECK(is_accused_of(rule::accepted_mismatch) == is_guilty);
}

TEST_CASE_FIXTURE(no_entries, "safeguards: the first two entries are never judged") {
  copy(0, 1, {1}, {0, 0}, {"value1"});
  copy(0, 1, {1}, {1, 1}, {"value2"});
  SUBCASE("a gap") { copy(0, 1, {2}, {1, 2}, {"value3"}); }
  SUBCASE("a commit") { append(0, 1, 1, {1, 2}, {}, 2); }
  SUBCASE("a loss") { campaign(1, 2, {1, 1}); }
  SUBCASE("a put at two positions") {
    copy(0, 1, {1}, {1, 1}, {"value3"});
    copy(0, 1, {1}, {1, 2}, {"value3"});
  }
  CHECK(verdict().empty());
}

TEST_CASE_FIXTURE(four_entries,
                  "safeguards: one mistake in a log is not blamed on further rules or replicas") {
  copy(0, 1, {1}, {1, 4}, {"value5"});
  std::string expected;
  SUBCASE("a gap makes the log longer") {
    copy(0, 1, {3}, {1, 5}, {"value6"});
    campaign(3, 2, {1, 6});
    expected = "accepted-mismatch";
  }
  SUBCASE("an early commit is inherited") {
    commit(0, 1, 5);
    campaign(1, 2, {1, 5}, {2, 3});
    copy(1, 2, {2}, {1, 4}, {"value5"});
    commit(1, 2, 5);
    expected = "commit-without-majority";
  }
  SUBCASE("the leader discards what it has committed early") {
    commit(0, 1, 5);
    campaign(0, 2, {1, 4});
    expected = "commit-without-majority";
  }
  SUBCASE("a leader that waits for no reply has not committed") {
    append(0, 1, 1, {1, 5}, {"value6"});
    acknowledge(0, "value6");
    expected = "ack-before-majority";
  }
  SUBCASE("a former leader's answer is no commit") {
    campaign(1, 2, {1, 5}, {2, 3});
    append(1, 2, 0, {1, 5}, {});
    acknowledge(0, "value5");
    expected = "ack-before-majority";
  }
  SUBCASE("a lost entry is no kept conflict") {
    campaign(2, 2, {1, 4}, {3, 4});
    copy(2, 2, {3}, {1, 4}, {"value6"});
    campaign(3, 3, {1, 4});
    expected = "dropped-entry";
  }
  SUBCASE("a vote follows the loss") {
    append(0, 1, 2, {1, 4}, {"value5"});
    campaign(1, 2, {1, 4});
    campaign(2, 3, {1, 4}, {1});
    expected = "dropped-entry";
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(four_entries, "safeguards: what an acknowledgement promises") {
  bool is_guilty = false;
  SUBCASE("all of its append") {
    copy(0, 1, {1}, {1, 4}, {"value5", "value6"});
    is_guilty = true;
  }
  SUBCASE("no more than its match index") {
    append(0, 1, 1, {1, 4}, {"value5", "value6"});
    accept(1, 1, 0, 5);
  }
  SUBCASE("nothing, if the previous index may be a special value") {
    copy(0, 1, {1}, {0, 0}, {"value1", "value2", "value3", "oldvalue", "value5", "value6"});
  }
  campaign(1, 2, {1, 5});
  CHECK(is_accused_of(rule::dropped_entry) == is_guilty);
}

TEST_CASE_FIXTURE(four_entries, "safeguards: a leader sends something else at an index") {
  known.insert("no-op");
  copy(0, 1, {1, 2}, {1, 4}, {"no-op"});
  campaign(1, 2, {1, 5}, {2, 3});
  bool is_guilty = false;
  SUBCASE("a no-op in place of the last put") {
    append(1, 2, 2, {1, 3}, {"no-op"});
    is_guilty = true;
  }
  SUBCASE("it has blanked a put that another has superseded") { append(1, 2, 2, {1, 2}, {"no-op"}); }
  SUBCASE("the old entry showed no put") { append(1, 2, 2, {1, 4}, {"value6"}); }
  SUBCASE("the entry is its own, so the index may be wrong") { append(0, 1, 4, {1, 3}, {"value6"}); }
  SUBCASE("the logs have already contradicted each other") {
    campaign(4, 3, {1, 9});
    append(1, 2, 2, {1, 3}, {"no-op"});
  }
  CHECK(is_accused_of(rule::dropped_entry) == is_guilty);
}

TEST_CASE_FIXTURE(four_entries, "safeguards: an entry that may not be the replaced one") {
  known.insert("no-op");
  copy(0, 1, {1}, {1, 4}, {"stale5", "stale6", "no-op"});
  campaign(2, 2, {1, 4}, {3, 4});
  copy(2, 2, {1}, {1, 4}, {"value5", "value6", "value7"});
  campaign(1, 3, {2, 7}, {3, 4});
  bool is_guilty = false;
  SUBCASE("it is") {
    append(1, 3, 3, {1, 4}, {"stale5"});
    is_guilty = true;
  }
  SUBCASE("it had another index") { append(1, 3, 3, {1, 4}, {"stale6"}); }
  SUBCASE("it is new") { append(1, 3, 3, {1, 4}, {"value8"}); }
  SUBCASE("it shows no put") { append(1, 3, 3, {2, 6}, {"no-op"}); }
  SUBCASE("the logs have already contradicted each other") {
    campaign(4, 4, {1, 9});
    append(1, 3, 3, {1, 4}, {"stale5"});
  }
  CHECK(is_accused_of(rule::kept_conflict) == is_guilty);
}

TEST_CASE_FIXTURE(four_entries, "safeguards: a peer may pass on the entries of a later leader") {
  copy(0, 1, {1}, {1, 4}, {"stale5"});
  campaign(2, 2, {1, 4}, {3, 4});
  copy(2, 2, {3}, {1, 4}, {"value5"});
  send(3, 1, "relay", R"("v":"value5")");
  campaign(1, 3, {2, 5});
  CHECK(verdict().empty());
}

TEST_CASE_FIXTURE(four_entries, "safeguards: a reply without an index may be for any open append") {
  copy(0, 1, {1}, {1, 4}, {"value5", "value6"});
  append(0, 1, 3, {1, 5}, {"value6"});
  append(0, 1, 3, {1, 4}, {});
  bool is_guilty = false;
  SUBCASE("there is none") { is_guilty = true; }
  SUBCASE("there is one") { send(3, 0, "accepted", 1); }
  commit(0, 1, 6);
  CHECK(is_accused_of(rule::commit_without_majority) == is_guilty);
}

TEST_CASE_FIXTURE(four_entries,
                  "safeguards: a follower is blamed for a commit only if its reply can have caused it") {
  copy(0, 1, {1}, {1, 4}, {"value5", "value6"});
  bool is_guilty = false;
  SUBCASE("it can") {
    append(0, 1, 3, {1, 4}, {});
    accept(3, 1, 0, 5);
    commit(0, 1, 5);
    is_guilty = true;
  }
  SUBCASE("it was lost") {
    append(0, 1, 3, {1, 4}, {});
    accept(3, 1, 0, 5);
    lose();
    commit(0, 1, 5);
  }
  SUBCASE("a majority has the entry anyway") {
    copy(0, 1, {2}, {1, 4}, {"value5"});
    append(0, 1, 3, {1, 4}, {});
    accept(3, 1, 0, 5);
    commit(0, 1, 5);
  }
  SUBCASE("its sender has the entry") {
    append(0, 1, 1, {1, 6}, {});
    accept(1, 1, 0, 6);
    commit(0, 1, 5);
  }
  SUBCASE("its append may have reached that far") {
    append(0, 1, 3, {1, 5}, {"value6"});
    append(0, 1, 3, {1, 4}, {});
    accept(3, 1, 0, 5);
    commit(0, 1, 5);
  }
  SUBCASE("it was for an earlier leader") {
    append(0, 1, 3, {1, 4}, {});
    accept(3, 1, 0, 5);
    campaign(1, 2, {1, 6}, {2, 4});
    commit(1, 2, 5);
  }
  CHECK(is_accused_of(rule::ack_beyond_append) == is_guilty);
}

TEST_CASE_FIXTURE(four_entries, "safeguards: a leader may give an old entry its own term") {
  copy(0, 1, {1}, {1, 4}, {"value5"});
  campaign(1, 2, {1, 5}, {2, 3});
  copy(1, 2, {2, 3}, {1, 4}, {"value5"});
  commit(1, 2, 5);
  bool is_guilty = false;
  SUBCASE("it has not") {
    campaign(2, 3, {1, 5});
    is_guilty = true;
  }
  SUBCASE("a candidate shows that it has") { campaign(2, 3, {2, 5}); }
  CHECK(is_accused_of(rule::old_term_commit) == is_guilty);
}

TEST_CASE_FIXTURE(four_entries, "safeguards: a second copy counts only behind the other put") {
  copy(0, 1, {1, 2}, {1, 4}, {"value5"});
  acknowledge(0, "value5");
  bool is_guilty = false;
  SUBCASE("it is") {
    copy(0, 1, {1, 2}, {1, 5}, {"value6", "value5"});
    is_guilty = true;
  }
  SUBCASE("it is not") { copy(0, 1, {1, 2}, {1, 5}, {"value5", "value6"}); }
  acknowledge(0, "value6");
  read(0, "value5");
  CHECK(is_accused_of(rule::applied_twice) == is_guilty);
}

TEST_CASE_FIXTURE(four_entries, "safeguards: an inherited put need not have been applied") {
  known.insert("value5");
  const auto put_other = [&] { send(client, 1, "put", R"("MID":"Mvalue5","key":"other","value":"value5")"); };
  const auto win = [&] { campaign(1, 2, {1, 4}, {2, 3}); };
  const auto commit_other = [&] {
    copy(1, 2, {2, 3}, {1, 4}, {"value5"});
    acknowledge(1, "value5");
  };
  bool is_guilty = false;
  SUBCASE("a later put proves that it was") {
    win();
    put_other();
    commit_other();
    ask(1);
    is_guilty = true;
  }
  SUBCASE("that put may be an inherited one") {
    put_other();
    win();
    commit_other();
    ask(1);
  }
  SUBCASE("it was answered after the get began") {
    win();
    put_other();
    ask(1);
    commit_other();
  }
  SUBCASE("a later leader has reached the reader") {
    win();
    put_other();
    commit_other();
    campaign(2, 3, {2, 5}, {3, 4});
    append(2, 3, 1, {2, 5}, {});
    ask(1);
  }
  SUBCASE("the logs have contradicted each other") {
    win();
    put_other();
    commit_other();
    campaign(4, 3, {1, 9});
    ask(1);
  }
  answer(1, "value3");
  CHECK(is_accused_of(rule::skipped_entry) == is_guilty);
}

TEST_CASE_FIXTURE(four_entries, "safeguards: a leader may have lacked a put, or had another in its place") {
  copy(0, 1, {1}, {1, 4}, {"stale5"});
  campaign(2, 2, {1, 4}, {3, 4});
  copy(2, 2, {1, 3}, {1, 4}, {"value5"});
  append(2, 2, 4, {1, 4}, {"value5"});
  acknowledge(2, "value5");
  int reader = 3;
  bool is_guilty = false;
  SUBCASE("it had only that put") { is_guilty = true; }
  SUBCASE("it had another") { reader = 1; }
  SUBCASE("it has never acknowledged the put") { reader = 4; }
  campaign(reader, 3, {2, 5}, {0, 2});
  known.insert("value6");
  send(client, reader, "put", R"("MID":"Mvalue6","key":"other","value":"value6")");
  copy(reader, 3, {0, 2}, {1, 4}, {"value5", "value6"});
  acknowledge(reader, "value6");
  read(reader, "oldvalue");
  CHECK(is_accused_of(rule::skipped_entry) == is_guilty);
}

TEST_CASE_FIXTURE(first_term, "safeguards: only a field that is called the previous index is taken for one") {
  std::string field;
  put(0, "value5");
  put(0, "value6");
  int last_index = 5;
  bool is_guilty = false;
  SUBCASE("it is") {
    field = "prevLogIndex";
    is_guilty = true;
  }
  SUBCASE("no put has two indexes") {
    field = "prevLogIndex";
    last_index = 4;
  }
  SUBCASE("the end of the log") { field = "lastLogIndex"; }
  SUBCASE("a time") { field = "prevHeartbeat"; }
  SUBCASE("a commit index") { field = "prevCommitIndex"; }
  for (const auto& [index, value] : {std::pair(4, "value5"), {4, "value6"}, {last_index, "value6"}})
    send(0, 1, "sync", fmt::format(R"("term":1,"{}":{},"entries":["{}"])", field, index, value));
  CHECK(is_accused_of(rule::misplaced_entry) == is_guilty);
}

TEST_CASE_FIXTURE(first_term,
                  "safeguards: values do not tell the length of a log if their indexes are ambiguous") {
  put(0, "value5");
  put(0, "value6");
  const auto sync = [&](int follower, int index, const char* value) {
    send(0, follower, "sync", fmt::format(R"("term":1,"prevIndex":{},"entries":["{}"])", index, value));
  };
  bool is_guilty = false;
  SUBCASE("they are not") { is_guilty = true; }
  SUBCASE("an index has two puts") { sync(3, 4, "value5"); }
  SUBCASE("a put has two indexes") { sync(2, 5, "value6"); }
  wait();
  sync(1, 4, "value6");
  send(1, 0, "accepted", 1);
  elect(3, 2, {1});
  CHECK(is_accused_of(rule::vote_for_stale_log) == is_guilty);
}

} // namespace troupe::test::diagnosis_test
