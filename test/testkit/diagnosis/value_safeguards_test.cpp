// What excuses a replica from the rules that follow terms and values.
// Each test has a run that breaks a rule, and its nearest neighbours that do not.

#include "test/testkit/diagnosis/written_run.hpp"

namespace troupe::test::diagnosis_test {

TEST_CASE_FIXTURE(written_run, "safeguards: appends without recognized votes") {
  offer(0, 1, 1, "");
  wait();
  bool is_guilty = false;
  SUBCASE("of a later leader") {
    offer(1, 2, 2, "");
    is_guilty = true;
  }
  SUBCASE("of a fixed first leader") {}
  SUBCASE("after unknown messages that may be an election") {
    for (const int voter : {2, 3}) {
      send(1, voter, "unknown", 2);
      send(voter, 1, "unknown", 2);
    }
    offer(1, 2, 2, "");
  }
  SUBCASE("with a term that may be that of an entry") {
    elect(1, 3, {2, 3});
    offer(1, 2, 2, "");
  }
  CHECK(is_accused_of(rule::leader_without_majority) == is_guilty);
}

TEST_CASE_FIXTURE(first_term, "safeguards: a candidate may be as new as its voter") {
  store(0, 1, {1, 2}, "newvalue");
  bool is_guilty = false;
  SUBCASE("it is not") { is_guilty = true; }
  SUBCASE("a message may have hidden the put") { send(0, 3, "part", R"("data":"eJxLTEoGAAJNASc")"); }
  SUBCASE("a later leader has reached it") {
    elect(2, 2, {0, 4});
    offer(2, 2, 3, "");
  }
  SUBCASE("so has one of an unknown term") { send(4, 3, "append", R"("entries":[])"); }
  SUBCASE("so has another of the same term") { offer(4, 1, 3, ""); }
  SUBCASE("an unknown message has brought it other entries since") {
    send(4, 3, "other", R"("v":"oldvalue")");
  }
  SUBCASE("a later put has reached it") {
    send(client, 0, "put", R"("MID":"N","key":"other","value":"newest")");
    offer(0, 1, 3, "newest");
  }
  elect(3, 3, {1});
  CHECK(is_accused_of(rule::vote_for_stale_log) == is_guilty);
}

TEST_CASE_FIXTURE(first_term, "safeguards: a leader must keep only the puts that it has answered itself") {
  put(0, "newvalue");
  replicate(0, 1, {1, 2}, "newvalue");
  bool is_guilty = false;
  SUBCASE("it has") {
    acknowledge(0, "newvalue");
    elect(3, 2, {0});
    is_guilty = true;
  }
  SUBCASE("another has") {
    acknowledge(1, "newvalue");
    elect(3, 2, {0});
  }
  SUBCASE("it does so after its vote") {
    elect(3, 2, {0});
    acknowledge(0, "newvalue");
  }
  CHECK(is_accused_of(rule::vote_for_stale_log) == is_guilty);
}

TEST_CASE_FIXTURE(first_term, "safeguards: a reply to an old leader that looks like consent") {
  elect(1, 2, {2, 3});
  wait();
  bool is_guilty = false;
  SUBCASE("it confirms entries") {
    offer(0, 1, 2, "oldvalue");
    send(2, 0, "reply", R"("term":2,"success":true,"index":7)");
    is_guilty = true;
  }
  SUBCASE("it confirms none") {
    offer(0, 1, 2, "oldvalue");
    send(2, 0, "reply", R"("term":2,"success":true,"index":0)");
  }
  SUBCASE("it names that leader") {
    offer(0, 1, 2, "oldvalue");
    send(2, 0, "accepted", R"("term":2,"leader":"0000")");
    is_guilty = true;
  }
  SUBCASE("it has named that leader all along") {
    send(2, 3, "ask", R"("term":3,"leader":"0000")");
    offer(0, 1, 2, "oldvalue");
    send(2, 0, "accepted", R"("term":3,"leader":"0000")");
  }
  SUBCASE("it answers nothing recent") {
    send(2, 0, "accepted", 1);
    send(2, 4, "vote", 1);
  }
  SUBCASE("only a pre-vote has had the higher term") {
    send(1, 4, "sound_out", 5);
    wait();
    send(3, 4, "ask", 3);
    send(4, 3, "vote", 5);
  }
  CHECK(is_accused_of(rule::stale_term_accepted) == is_guilty);
}

TEST_CASE_FIXTURE(first_term, "safeguards: a winner that sends no append") {
  duration delay = 0s;
  std::string next = "ask";
  bool is_guilty = false;
  SUBCASE("it campaigns again") { is_guilty = true; }
  SUBCASE("its votes were late") { delay = 200ms; }
  SUBCASE("it sends something unknown") { next = "unknown"; }
  for (const int term : {2, 4}) {
    elect(1, term, {2, 3});
    hold_up(delay);
    wait();
    send(1, 4, next, term + 1);
  }
  CHECK(is_accused_of(rule::votes_ignored) == is_guilty);
}

TEST_CASE_FIXTURE(first_term, "safeguards: an old value that is not stale") {
  std::string returned = "oldvalue";
  const auto overwrite = [&] {
    elect(1, 2, {2, 3});
    store(1, 2, {2, 3}, "newvalue");
  };
  bool is_guilty = false;
  SUBCASE("it is") {
    overwrite();
    ask(0);
    is_guilty = true;
  }
  SUBCASE("the key is not found") {
    overwrite();
    ask(0);
    returned = "";
    is_guilty = true;
  }
  SUBCASE("the put was still open") {
    elect(1, 2, {2, 3});
    put(1, "newvalue");
    ask(0);
    acknowledge(1, "newvalue");
  }
  SUBCASE("the put was of another key") {
    elect(1, 2, {2, 3});
    send(client, 1, "put", R"("MID":"Mnewvalue","key":"other","value":"newvalue")");
    acknowledge(1, "newvalue");
    ask(0);
  }
  SUBCASE("the value is unknown") {
    overwrite();
    ask(0);
    returned = "garbled";
  }
  SUBCASE("the value is of another key") {
    send(client, 0, "put", R"("MID":"Mforeign","key":"other","value":"foreign")");
    acknowledge(0, returned = "foreign");
    overwrite();
    ask(0);
  }
  SUBCASE("a rejected attempt may have taken effect later") {
    put(4, returned = "retried");
    wait();
    send(4, client, "fail", R"("MID":"Mretried")");
    wait(-110us);
    store(0, 1, {1, 2}, returned);
    overwrite();
    ask(0);
  }
  answer(0, returned);
  CHECK(is_accused_of(rule::read_by_deposed_leader) == is_guilty);
}

TEST_CASE_FIXTURE(first_term, "safeguards: a new leader may know what is committed") {
  store(0, 1, {1, 2}, "newvalue");
  int reader = 1;
  bool is_guilty = false;
  SUBCASE("only heartbeats were answered") {
    elect(1, 2, {2, 3});
    for (const int peer : {2, 3}) {
      send(1, peer, "append", R"("term":2,"entries":[])");
      send(peer, 1, "accepted", 2);
    }
    is_guilty = true;
  }
  SUBCASE("unknown replies may have committed a no-op") {
    elect(1, 2, {2, 3});
    for (const int peer : {2, 3}) {
      offer(1, 2, peer, "no-op");
      send(peer, 1, "unknown", 2);
    }
  }
  SUBCASE("it has committed the put itself") { elect(reader = 0, 2, {2, 3}); }
  read(reader, "oldvalue");
  CHECK(is_accused_of(rule::read_before_commit) == is_guilty);
}

TEST_CASE_FIXTURE(first_term, "safeguards: an answer that may not be from a follower's own state") {
  store(0, 1, {1, 2}, "newvalue");
  bool is_guilty = false;
  SUBCASE("it is") {
    read(4, "oldvalue");
    is_guilty = true;
  }
  SUBCASE("another replica was asked") {
    ask(3);
    answer(4, "oldvalue");
  }
  SUBCASE("it takes itself for the leader") {
    ask(4);
    send(4, client, "ok", R"("MID":"G","value":"oldvalue","leader":"0004")");
  }
  SUBCASE("its term is unknown") {
    wait();
    restart(4);
    store(0, 1, {1, 2}, "newest");
    read(4, "oldvalue");
  }
  CHECK(is_accused_of(rule::read_by_follower) == is_guilty);
}

TEST_CASE_FIXTURE(first_term,
                  "safeguards: an answer before the commit does not show that a put was applied") {
  put(0, "newvalue");
  bool is_guilty = false;
  SUBCASE("a majority has confirmed it") {
    replicate(0, 1, {1, 2}, "newvalue");
    is_guilty = true;
  }
  SUBCASE("nobody has") {
    offer(0, 1, 1, "newvalue");
    offer(0, 1, 2, "newvalue");
  }
  SUBCASE("a reply was for something else") {
    replicate(0, 1, {1}, "newvalue");
    send(2, 0, "accepted", 1);
  }
  acknowledge(0, "newvalue");
  read(0, "oldvalue");
  CHECK(is_accused_of(rule::skipped_entry) == is_guilty);
}

TEST_CASE_FIXTURE(first_term, "safeguards: an entry that may not have been replaced") {
  put(0, "doubtful");
  replicate(0, 1, {1}, "doubtful");
  int successor = 2;
  bool adds_entry = true;
  bool is_guilty = false;
  SUBCASE("it was") { is_guilty = true; }
  SUBCASE("it was answered, which is another rule") { acknowledge(0, "doubtful"); }
  SUBCASE("a majority had it") { replicate(0, 1, {4}, "doubtful"); }
  SUBCASE("the next leader had it") { successor = 0; }
  SUBCASE("that leader sent only old entries") { adds_entry = false; }
  elect(successor, 2, {3, 4});
  if (adds_entry)
    put(successor, "newvalue");
  replicate(successor, 2, {1}, adds_entry ? "newvalue" : "oldvalue");
  elect(1, 3, {2, 3});
  read(1, "doubtful");
  CHECK(is_accused_of(rule::unchecked_commit) == is_guilty);
}

TEST_CASE_FIXTURE(first_term, "safeguards: a value on a minority, for which another rule is to blame") {
  int reader = 0;
  bool is_guilty = false;
  SUBCASE("it is the leader's own open put") {
    put(0, "doubtful");
    is_guilty = true;
  }
  SUBCASE("it was answered") {
    put(0, "doubtful");
    acknowledge(0, "doubtful");
  }
  SUBCASE("another replica got it") { put(1, "doubtful"); }
  SUBCASE("it is of an earlier term") {
    put(0, "doubtful");
    elect(0, 2, {1, 2});
  }
  SUBCASE("it is of an earlier term, and known to be on a minority") {
    put(0, "doubtful");
    offer(0, 1, 1, "doubtful");
    elect(0, 2, {1, 2});
  }
  SUBCASE("the reader does not lead") { put(reader = 1, "doubtful"); }
  read(reader, "doubtful");
  CHECK(is_accused_of(rule::uncommitted_read) == is_guilty);
}

} // namespace troupe::test::diagnosis_test
