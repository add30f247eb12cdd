// Tests the rules that follow positions, and their safeguards against false accusations.

#include "test/testkit/diagnosis/written_run.hpp"

namespace troupe::test::diagnosis_test {

TEST_CASE_FIXTURE(four_entries, "rules: an append must fit") {
  copy(0, 1, {1, 2}, {1, 4}, {"value5"});
  std::string expected;
  SUBCASE("it does not") {
    copy(0, 1, {3}, {1, 5}, {"value6"});
    expected = "accepted-mismatch";
  }
  SUBCASE("it is refused") {
    append(0, 1, 3, {1, 5}, {"value6"});
    send(3, 0, "refused", 1);
  }
  SUBCASE("a heartbeat need not be checked") { copy(0, 1, {3}, {1, 5}, {}); }
  SUBCASE("the reply says where the log ends") {
    append(0, 1, 3, {1, 5}, {"value6"});
    accept(3, 1, 0, 4);
  }
  SUBCASE("a fragment may have filled the gap") {
    send(0, 3, "part", R"("data":"eJxLTEoGAAJNASc")");
    copy(0, 1, {3}, {1, 5}, {"value6"});
  }
  SUBCASE("an early append was kept") {
    append(0, 1, 3, {1, 5}, {"value6"});
    copy(0, 1, {3}, {1, 4}, {"value5"});
    copy(0, 1, {3}, {1, 6}, {"value7"});
  }
  SUBCASE("no append ever shows the missing entry") { copy(0, 1, {1}, {1, 6}, {"value7"}); }
  SUBCASE("the leader has given a wrong term") { copy(0, 1, {3}, {0, 5}, {"value6"}); }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(four_entries, "rules: a conflicting entry goes with all that follow it") {
  copy(0, 1, {1}, {1, 4}, {"stale5", "stale6", "stale7"});
  campaign(2, 2, {1, 4}, {3, 4});
  copy(2, 2, {1}, {1, 4}, {"value5"});
  std::string expected;
  SUBCASE("it has gone") { campaign(1, 3, {2, 5}); }
  SUBCASE("the later ones stay") {
    campaign(1, 3, {1, 7});
    expected = "kept-conflict";
  }
  SUBCASE("they have moved up") {
    campaign(1, 3, {1, 8});
    expected = "kept-conflict";
  }
  SUBCASE("it is sent again later") {
    copy(2, 2, {1}, {2, 5}, {"value6"});
    campaign(1, 3, {2, 6}, {3, 4});
    append(1, 3, 3, {1, 4}, {"stale5"});
    expected = "kept-conflict";
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(four_entries, "rules: a follower keeps what it has acknowledged") {
  copy(0, 1, {1}, {1, 4}, {"value5"});
  std::string expected;
  SUBCASE("it does not") { expected = "dropped-entry"; }
  SUBCASE("a later leader lacks it") {
    campaign(2, 2, {1, 4}, {3, 4});
    append(2, 2, 1, {2, 5}, {});
  }
  SUBCASE("that leader has not reached it") {
    campaign(2, 2, {1, 4}, {3, 4});
    append(2, 2, 3, {1, 4}, {});
    expected = "dropped-entry";
  }
  SUBCASE("a snapshot has replaced its log") { send(0, 1, "snapshot", R"("k":"oldvalue")"); }
  SUBCASE("it has restarted") { restart(1); }
  SUBCASE("an earlier contradiction has ended the check") {
    campaign(2, 2, {1, 9});
    expected = "phantom-entry";
  }
  campaign(1, 3, {1, 4});
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(four_entries, "rules: a reply that may be for a heartbeat promises nothing") {
  append(0, 1, 1, {1, 4}, {"value5"});
  std::string expected;
  SUBCASE("it is for the entry") { expected = "dropped-entry"; }
  SUBCASE("it may not be") { append(0, 1, 1, {1, 5}, {}); }
  send(1, 0, "accepted", 1);
  campaign(1, 2, {1, 4});
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(four_entries, "rules: a leader keeps what it has inherited") {
  copy(0, 1, {1}, {1, 4}, {"value5"});
  campaign(1, 2, {1, 5}, {2, 3});
  append(1, 2, 2, {1, 4}, {"value6"});
  std::string expected;
  SUBCASE("it does not") { expected = "dropped-entry"; }
  SUBCASE("it has only given a wrong index") { append(1, 2, 2, {1, 4}, {"value5", "value6"}); }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(four_entries, "rules: only a leader adds entries") {
  std::string expected;
  SUBCASE("a follower has one more") {
    campaign(1, 2, {1, 5});
    expected = "phantom-entry";
  }
  SUBCASE("the leader has") { campaign(0, 2, {1, 5}); }
  SUBCASE("a silent winner has") {
    campaign(1, 2, {1, 4}, {2, 3});
    campaign(1, 3, {2, 5});
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(four_entries,
                  "rules: an excessive acknowledgement counts only if the leader commits on it") {
  copy(0, 1, {1}, {1, 4}, {"stale5", "stale6", "stale7"});
  campaign(2, 2, {1, 4}, {3, 4});
  append(2, 2, 1, {1, 4}, {});
  accept(1, 2, 2, 7);
  copy(2, 2, {3}, {1, 4}, {"value5"});
  std::string expected;
  SUBCASE("it does") {
    commit(2, 2, 5);
    expected = "ack-beyond-append";
  }
  SUBCASE("it does not") { commit(2, 2, 4); }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(four_entries, "rules: a commit needs a majority") {
  copy(0, 1, {1}, {1, 4}, {"value5", "value6"});
  std::string expected;
  SUBCASE("it has none") {
    commit(0, 1, 5);
    expected = "commit-without-majority";
  }
  SUBCASE("the answer shows the commit") {
    append(0, 1, 2, {1, 5}, {"value6"});
    send(2, 0, "refused", 1);
    acknowledge(0, "value6");
    expected = "commit-without-majority";
  }
  SUBCASE("a follower may have accepted an append that does not fit") {
    append(0, 1, 2, {1, 5}, {"value6"});
    append(0, 1, 2, {1, 4}, {});
    accept(2, 1, 0, 6);
    commit(0, 1, 6);
  }
  SUBCASE("a follower may have passed it on") {
    send(1, 2, "relay", R"("v":"value5")");
    commit(0, 1, 5);
  }
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(four_entries, "rules: an earlier term's entry is not committed by counting") {
  copy(0, 1, {1}, {1, 4}, {"value5"});
  campaign(1, 2, {1, 5}, {2, 3});
  copy(1, 2, {2, 3}, {1, 4}, {"value5"});
  std::string expected;
  SUBCASE("it is") { expected = "old-term-commit"; }
  SUBCASE("all have it") { copy(1, 2, {4}, {1, 4}, {"value5"}); }
  SUBCASE("an entry of the new term follows") { copy(1, 2, {2, 3}, {1, 5}, {"value6"}); }
  SUBCASE("its own leader may have committed it") { append(0, 1, 2, {1, 4}, {"value5"}); }
  SUBCASE("the leader has given it its own term") { append(1, 2, 2, {2, 5}, {}); }
  commit(1, 2, 5);
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(four_entries, "rules: positions show a vote for a stale log, where values do not") {
  copy(0, 1, {1}, {1, 4}, {"value5"});
  append(0, 1, 2, {1, 4}, {"value5"});
  campaign(2, 2, {1, 4}, {1});
  CHECK(verdict() == "vote-for-stale-log");
}

TEST_CASE_FIXTURE(four_entries, "rules: a leader applies what it has inherited") {
  campaign(1, 2, {1, 4}, {2, 3});
  send(client, 1, "put", R"("MID":"Mvalue5","key":"other","value":"value5")");
  known.insert("value5");
  copy(1, 2, {2, 3}, {1, 4}, {"value5"});
  std::string expected;
  SUBCASE("it has answered a later put") {
    acknowledge(1, "value5");
    expected = "skipped-entry!";
  }
  SUBCASE("it may not have committed yet") {}
  read(1, "value3");
  CHECK(verdict() == expected);
}

TEST_CASE_FIXTURE(four_entries, "rules: a put is applied once") {
  copy(0, 1, {1, 2}, {1, 4}, {"value5"});
  std::string expected;
  SUBCASE("its value was seen before the other put") {
    acknowledge(0, "value5");
    expected = "applied-twice!";
  }
  SUBCASE("the two puts overlap") {}
  copy(0, 1, {1, 2}, {1, 5}, {"value6", "value5"});
  acknowledge(0, "value6");
  read(0, "value5");
  CHECK(verdict() == expected);
}

} // namespace troupe::test::diagnosis_test
