// When a node whose memory is exhausted applies an entry, reloads or halts.

#include "server/router/memory_decision.hpp"

#include <doctest/doctest.h>

#include <string>
#include <string_view>

namespace troupe::test::memory_decision_test {

namespace {

using router::memory_decision;
using enum memory_decision;

router::shortage_facts facts_of(std::string_view words) {
  const auto has = [words](std::string_view word) { return words.find(word) != words.npos; };
  return {.is_depleted = has("depleted"),
          .is_catching_up = has("replay"),
          .is_behind = has("behind"),
          .is_fragmented = has("fragmented"),
          .may_reload = !has("cannot-reload"),
          .adds_data = !has("deletion"),
          .is_overdrawn = has("overdrawn"),
          .exceeds_capacity = has("too-large"),
          .is_admitted_by_self = has("leader")};
}

} // namespace

TEST_CASE("memory decision: the table") {
  const std::pair<std::string_view, memory_decision> rows[] = {
      // With some reserve left, a current node relies on the leader to refuse further writes.
      {"fragmented overdrawn too-large", apply},
      {"fragmented deletion", apply},
      // Nobody can refuse the rest of a replay, or of a backlog.
      {"replay fragmented", reload},
      {"behind fragmented", reload},
      {"behind fragmented deletion", apply},
      {"behind depleted overdrawn", apply},
      {"replay fragmented deletion", apply},
      {"replay overdrawn too-large", apply},
      {"replay fragmented overdrawn cannot-reload", apply},
      // Any entry can cause a reload, on any node.
      {"depleted fragmented", reload},
      {"depleted fragmented deletion", reload},
      {"depleted fragmented deletion replay", reload},
      {"depleted fragmented deletion leader", reload},
      {"depleted fragmented overdrawn too-large", reload},
      {"depleted deletion", apply},
      // A halt needs an entry that adds too much, and data that is to blame.
      {"depleted overdrawn too-large", halt},
      {"depleted overdrawn replay", halt},
      {"depleted overdrawn fragmented cannot-reload", halt},
      {"depleted overdrawn", apply},
      {"depleted too-large replay", apply},
      {"depleted overdrawn too-large replay fragmented cannot-reload deletion", apply},
      {"depleted overdrawn too-large fragmented cannot-reload leader", apply},
  };
  for (const auto& row : rows)
    CHECK_MESSAGE(decide(facts_of(row.first)) == row.second, std::string(row.first));
}

} // namespace troupe::test::memory_decision_test
