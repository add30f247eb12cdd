// Tests the checker that compares client replies with a replay of the log.

#include "testkit/check/replay/replay.hpp"

#include "actors/state/key_value_store.hpp"
#include "protocol/request_entry.hpp"

#include <doctest/doctest.h>

namespace troupe::test::replay_test {

using replay::observation;

namespace {

struct replay_fixture {
  std::vector<observation> observations;
  std::vector<raft::entry_ptr> log;

  void observe(const std::string& mid, command cmd, std::int64_t call_time, std::int64_t return_time,
               const std::string& reply) {
    observations.push_back({{"C000", mid}, std::move(cmd), call_time, return_time, reply});
  }
  void commit(const std::string& mid, command cmd) {
    log.push_back(std::make_shared<raft::entry>(
        raft::entry{{1}, {log.size() + 1}, encode_request({{"C000", mid}, std::move(cmd)})}));
  }
  std::string first_violation() const {
    actors::key_value_store state;
    const auto found = replay::texts_of(replay::check(observations, log, state));
    return found.empty() ? "" : found.front().substr(0, found.front().find(':'));
  }
};

constexpr auto ok = "";

} // namespace

TEST_SUITE_BEGIN("replay");

TEST_CASE("replies that match the log are accepted") {
  replay_fixture fixture;
  fixture.observe("1", {"SET", "k", "a"}, 1, 4, ok);
  fixture.observe("2", {"GET", "k"}, 2, 3, ""); // concurrent with the SET
  fixture.observe("3", {"GET", "k"}, 5, 6, "a");
  fixture.observe("4", {"CAS", "k", "a", "b"}, 7, 9, "a");
  fixture.observe("5", {"GET", "k"}, 7, 8, "b");
  fixture.commit("1", {"SET", "k", "a"});
  fixture.commit("4", {"CAS", "k", "a", "b"});
  CHECK(fixture.first_violation().empty());
}

TEST_CASE("a write reply that differs from the replay is a violation") {
  replay_fixture fixture;
  fixture.observe("1", {"CAS", "k", "a", "b"}, 1, 2, "x");
  fixture.commit("1", {"CAS", "k", "a", "b"});
  CHECK(fixture.first_violation() == "replies match the log");
}

TEST_CASE("an acknowledged write missing from the log is a violation") {
  replay_fixture fixture;
  fixture.observe("1", {"SET", "k", "a"}, 1, 2, ok);
  CHECK(fixture.first_violation() == "acknowledged writes are committed");
  fixture.observations.front().return_time = observation::never_returned;
  CHECK(fixture.first_violation().empty());
}

TEST_CASE("a stale read is a violation") {
  replay_fixture fixture;
  fixture.observe("1", {"SET", "k", "a"}, 1, 2, ok);
  fixture.observe("2", {"SET", "k", "b"}, 3, 4, ok);
  fixture.observe("3", {"GET", "k"}, 5, 6, "a");
  fixture.commit("1", {"SET", "k", "a"});
  fixture.commit("2", {"SET", "k", "b"});
  CHECK(fixture.first_violation() == "linearizable reads");
  fixture.observations.back().call_time = 3; // now concurrent with the second SET
  CHECK(fixture.first_violation().empty());
}

TEST_CASE("non-monotonic reads are a violation") {
  replay_fixture fixture;
  fixture.observe("1", {"SET", "k", "a"}, 1, 9, ok);
  fixture.observe("2", {"GET", "k"}, 2, 3, "a");
  fixture.observe("3", {"GET", "k"}, 4, 5, "");
  fixture.commit("1", {"SET", "k", "a"});
  CHECK(fixture.first_violation() == "linearizable reads");
}

TEST_CASE("a log order that contradicts real time is a violation") {
  replay_fixture fixture;
  fixture.observe("1", {"SET", "k", "a"}, 1, 2, ok);
  fixture.observe("2", {"SET", "k", "b"}, 3, 4, ok);
  fixture.commit("2", {"SET", "k", "b"});
  fixture.commit("1", {"SET", "k", "a"});
  CHECK(fixture.first_violation() == "log order respects real time");
}

TEST_CASE("a request that is logged twice is applied once") {
  replay_fixture fixture;
  fixture.observe("1", {"APPEND", "k", "a"}, 1, 2, "");
  fixture.observe("2", {"GET", "k"}, 3, 4, "a");
  fixture.commit("1", {"APPEND", "k", "a"});
  fixture.commit("1", {"APPEND", "k", "a"});
  CHECK(fixture.first_violation().empty());
}

TEST_SUITE_END();

} // namespace troupe::test::replay_test
