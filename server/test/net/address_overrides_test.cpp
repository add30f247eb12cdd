#include "server/peer/address_overrides.hpp"

#include <doctest/doctest.h>

namespace troupe::test::address_overrides_test {
namespace {

using peer::address_overrides;

/// Alpha, which has applied the move of beta from `b:1` to `b:2`, and has restarted since.
struct after_move {
  after_move() {
    CHECK_FALSE(alpha.update({{beta, "b:1"}, gamma}, in_place)); // nothing is stored until a node moves
    CHECK(alpha.update({{beta, "b:2"}, gamma}, in_place));
    alpha = address_overrides(alpha.decisions());
  }

  const cluster::listed_member beta{"beta", "b:1"};
  const address_overrides::listed_peer gamma{{"gamma", "c:1"}, "c:1", "c:1"};
  const address_overrides::own_state in_place{.has_met_majority = true};
  const address_overrides::own_state moved{.has_met_majority = true, .has_new_address = true};
  address_overrides alpha;
};

} // namespace

TEST_CASE_FIXTURE(after_move, "overrides: an outdated entry overrides nothing, also after further moves") {
  alpha.set_list({beta, gamma.entry});
  for (const auto self : {in_place, moved})
    for (const auto* const address : {"b:2", "b:3"}) {
      alpha.update({{beta, address}, gamma}, self);
      CHECK_FALSE(alpha.is_abandoned(address));
      CHECK(alpha.is_outdated(beta));
    }
}

TEST_CASE_FIXTURE(after_move, "overrides: an entry that the operator changes overrides the log again") {
  const cluster::listed_member changed{"beta", "staging:1"};
  alpha.set_list({changed, gamma.entry});
  alpha.update({{changed, "b:2"}, gamma}, in_place);
  CHECK(alpha.is_abandoned("b:2"));
  CHECK_FALSE(alpha.is_outdated(beta));
}

TEST_CASE_FIXTURE(after_move,
                  "overrides: copies abandon their originals, even with an entry that was outdated") {
  alpha.update({{beta, "b:2"}, {gamma.entry, "c:2", "c:1"}}, moved);
  CHECK(alpha.is_abandoned("b:2"));
  CHECK(alpha.is_abandoned("c:2"));
}

TEST_CASE_FIXTURE(after_move,
                  "overrides: a member that connects from an abandoned address outdates its entry") {
  alpha = address_overrides({.abandoned = {"b:2"}});
  alpha.update({{beta, "b:2", "b:2"}, gamma}, in_place);
  alpha = address_overrides(alpha.decisions());
  alpha.update({{beta, "b:2"}, gamma}, in_place);
  CHECK_FALSE(alpha.is_abandoned("b:2"));
}

} // namespace troupe::test::address_overrides_test
