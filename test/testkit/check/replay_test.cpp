// Tests the checker that compares client replies with a replay of the log.

#include "testkit/check/replay/replay.hpp"

#include "actors/replica.hpp"

#include <doctest/doctest.h>

using namespace troupe;
using replay::observation;

namespace {

struct run {
  std::vector<observation> seen;
  std::vector<raft::entry_ptr> log;

  void told(const std::string& mid, command c, std::int64_t called, std::int64_t answered,
            const std::string& answer) {
    seen.push_back({{"C000", mid}, std::move(c), called, answered, answer});
  }
  void commits(const std::string& mid, command c) {
    log.push_back(std::make_shared<raft::entry>(
        raft::entry{{1}, {log.size() + 1}, client_request{{"C000", mid}, std::move(c)}}));
  }
  std::string problem() const {
    const auto found = replay::judge(seen, log, *actors::make_keyspace());
    return found.empty() ? "" : found.front().substr(0, found.front().find(':'));
  }
};

constexpr auto ok = "+OK\r\n";

} // namespace

TEST_SUITE_BEGIN("replay");

TEST_CASE("replies that match the log are accepted") {
  run r;
  r.told("1", {"SET", "k", "a"}, 1, 4, ok);
  r.told("2", {"GET", "k"}, 2, 3, "_\r\n"); // concurrent with the SET
  r.told("3", {"GET", "k"}, 5, 6, "$1\r\na\r\n");
  r.told("4", {"GETSET", "k", "b"}, 7, 9, "$1\r\na\r\n");
  r.told("5", {"GET", "k"}, 7, 8, "$1\r\nb\r\n");
  r.commits("1", {"SET", "k", "a"});
  r.commits("4", {"GETSET", "k", "b"});
  CHECK(r.problem().empty());
}

TEST_CASE("a write reply that differs from the replay is a violation") {
  run r;
  r.told("1", {"GETSET", "k", "b"}, 1, 2, "$1\r\nx\r\n");
  r.commits("1", {"GETSET", "k", "b"});
  CHECK(r.problem() == "replies match the log");
}

TEST_CASE("an acknowledged write missing from the log is a violation") {
  run r;
  r.told("1", {"SET", "k", "a"}, 1, 2, ok);
  CHECK(r.problem() == "acknowledged writes are committed");
  r.seen.front().answered = observation::never_answered;
  CHECK(r.problem().empty());
}

TEST_CASE("a stale read is a violation") {
  run r;
  r.told("1", {"SET", "k", "a"}, 1, 2, ok);
  r.told("2", {"SET", "k", "b"}, 3, 4, ok);
  r.told("3", {"GET", "k"}, 5, 6, "$1\r\na\r\n");
  r.commits("1", {"SET", "k", "a"});
  r.commits("2", {"SET", "k", "b"});
  CHECK(r.problem() == "linearizable reads");
  r.seen.back().called = 3; // now concurrent with the second SET
  CHECK(r.problem().empty());
}

TEST_CASE("non-monotonic reads are a violation") {
  run r;
  r.told("1", {"SET", "k", "a"}, 1, 9, ok);
  r.told("2", {"GET", "k"}, 2, 3, "$1\r\na\r\n");
  r.told("3", {"GET", "k"}, 4, 5, "_\r\n");
  r.commits("1", {"SET", "k", "a"});
  CHECK(r.problem() == "linearizable reads");
}

TEST_CASE("a log order that contradicts real time is a violation") {
  run r;
  r.told("1", {"SET", "k", "a"}, 1, 2, ok);
  r.told("2", {"SET", "k", "b"}, 3, 4, ok);
  r.commits("2", {"SET", "k", "b"});
  r.commits("1", {"SET", "k", "a"});
  CHECK(r.problem() == "log order respects real time");
}

TEST_CASE("a request that is logged twice is applied once") {
  run r;
  r.told("1", {"APPEND", "k", "a"}, 1, 2, ":1\r\n");
  r.told("2", {"GET", "k"}, 3, 4, "$1\r\na\r\n");
  r.commits("1", {"APPEND", "k", "a"});
  r.commits("1", {"APPEND", "k", "a"});
  CHECK(r.problem().empty());
}

TEST_SUITE_END();
