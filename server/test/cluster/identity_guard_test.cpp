// Which process may use a member's identity (server/docs/design/membership.md).

#include "server/cluster/identity_guard.hpp"

#include <doctest/doctest.h>

namespace troupe::test::identity_guard_test {
namespace {

using namespace std::chrono_literals;
using guard = cluster::identity_guard;
using kind = guard::verdict::kind;

constexpr cluster::incarnation_id original = 1, newcomer = 2;
constexpr instant start{1h};
const guard::findings vacant, silence{.met_silence = true}, answer{.rival = {{original, start - 5s}}};

struct connected_member {
  connected_member() {
    REQUIRE(identity.decide({original}, vacant, start).outcome == kind::admitted);
    identity.on_connected();
  }
  kind claim(const guard::findings& found, duration later) {
    return identity.decide({newcomer, true}, found, start + later).outcome;
  }

  guard identity;
};

} // namespace

TEST_CASE_FIXTURE(connected_member, "identity: a copy is refused, also after its original has ended") {
  SUBCASE("it answers a probe") { CHECK(claim(answer, 0s) == kind::refused); }
  SUBCASE("it answers a challenge") { identity.on_challenge_answered(newcomer, start - 5s, start); }
  identity.on_disconnected(true);
  const auto verdict = identity.decide({newcomer}, vacant, start + 1min);
  CHECK(verdict.outcome == kind::refused);
  CHECK(verdict.rival_uptime == 65s);
  CHECK(identity.decide({3}, vacant, start + 1min).outcome == kind::admitted);
}

TEST_CASE_FIXTURE(connected_member, "identity: a silent member keeps its identity for ten seconds") {
  const auto* found = &silence;
  SUBCASE("it has left an open connection") { found = &vacant; }
  SUBCASE("its connection has timed out") { identity.on_disconnected(false); }
  SUBCASE("a firewall refuses connections") {
    identity.on_disconnected(false);
    found = &vacant;
  }
  identity.on_heard(start + 2s);
  CHECK(claim(*found, 11s) == kind::pending);
  CHECK(identity.is_admitted(original));
  CHECK(claim(*found, 12s) == kind::admitted);
  CHECK_FALSE(identity.is_admitted(original));
}

TEST_CASE_FIXTURE(connected_member, "identity: a node does not wait for a process that is known to be gone") {
  SUBCASE("it has closed its connection") {
    identity.on_disconnected(true);
    CHECK(claim(silence, 0s) == kind::admitted);
  }
  SUBCASE("the newcomer answers at its address") {
    identity.on_disconnected(false);
    CHECK(identity.decide({newcomer, false}, vacant, start).outcome == kind::admitted);
  }
}

TEST_CASE("identity: without news of the incumbent, only a node with a new address waits out silence") {
  guard member, other_shard(guard::traffic::occasional);
  CHECK(guard().decide({newcomer, false}, silence, start).outcome == kind::admitted);
  REQUIRE(other_shard.decide({original}, vacant, start - 1min).outcome == kind::admitted);
  for (auto* const identity : {&member, &other_shard}) {
    CHECK(identity->decide({newcomer, true}, silence, start).outcome == kind::pending);
    CHECK(identity->decide({newcomer, true}, silence, start + 10s).outcome == kind::admitted);
  }
}

} // namespace troupe::test::identity_guard_test
