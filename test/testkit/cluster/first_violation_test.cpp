// A bug often violates several invariants. The report begins with the one that broke first.

#include "protocol/small_state_machine.hpp"
#include "testkit/cluster/machine_chaos.hpp"
#include "testkit/cluster/test_cluster.hpp"

#include <doctest/doctest.h>

#include <stdexcept>

namespace troupe::test::first_violation_test {

using namespace std::chrono_literals;

namespace {

/// Keeps the length of its text as an index, which `load` rebuilds. ADD is correct, and SPOIL and the read
/// PEEK corrupt the index. LOCK sets a flag that snapshots lack, and CHECK throws if the index is wrong.
struct indexed_text : small_state_machine<indexed_text> {
  bool is_read(const command& cmd) const override { return cmd[0] == "PEEK"; }
  std::string read(const command&, wall_time) override {
    ++length;
    return "";
  }
  std::string apply(const command& cmd, const apply_context&) override {
    if (cmd[0] == "CHECK" && length != text.size())
      throw std::logic_error("out of range");
    if (cmd[0] == "SPOIL") {
      ++length;
      return "";
    }
    text += 'x';
    return std::to_string(++length) + (std::exchange(is_locked, cmd[0] == "LOCK") ? " was locked" : "");
  }
  void save(std::string& out) const { write_text(out, text); }
  void load(snapshot_parser& in) {
    text = in.text();
    length = text.size();
  }

  std::string text;
  std::size_t length = 0;
  bool is_locked = false;
};

std::unique_ptr<state_machine> make_text() { return std::make_unique<indexed_text>(); }

std::optional<std::string> audit(state_machine& state) {
  const auto& machine = static_cast<indexed_text&>(state);
  return machine.length == machine.text.size() ? std::nullopt : std::optional<std::string>("wrong index");
}

std::string first_violation_after(const std::vector<std::string_view>& commands) {
  testkit::test_cluster cluster({.make_state = make_text, .invariant = audit});
  for (const auto name : commands)
    cluster.execute(command{name});
  const auto violations = cluster.verify();
  return violations.empty() ? "" : violations.front();
}

} // namespace

TEST_CASE("first violation: the invariant is reported before the later effects of the same bug") {
  CHECK(first_violation_after({"ADD", "ADD", "CHECK"}) == "");
  for (const std::string_view later : {"ADD", "CHECK"}) {
    const auto of_write = first_violation_after({"ADD", "SPOIL", later});
    CHECK_MESSAGE(of_write.starts_with("custom invariant: after SPOIL ("), of_write);
    CHECK(first_violation_after({"ADD", "PEEK", "ADD", later}) ==
          "custom invariant: after the read PEEK: wrong index");
  }
}

TEST_CASE("first violation: an incomplete snapshot is reported if it comes before the invariant breaks") {
  const auto violation = first_violation_after({"LOCK", "ADD", "SPOIL"});
  CHECK_MESSAGE(violation.starts_with("complete snapshots: ADD returns"), violation);
}

TEST_CASE("first violation: course replicas also name the first command that breaks the invariant") {
  testkit::test_cluster cluster(
      {.make_state = make_text, .wire = testkit::wire_format::course_json, .invariant = audit});
  for (const auto* const name : {"ADD", "PEEK", "ADD", "SPOIL"})
    cluster.execute(command{name});
  const auto violations = cluster.verify();
  REQUIRE(!violations.empty());
  CHECK(violations.front() == "custom invariant: after the read PEEK: wrong index");
}

TEST_CASE("first violation: a chaos run shrinks to the command that breaks the invariant") {
  const auto failure = testkit::run_chaos(
      {.make_state = make_text,
       .make_command = [](random_source& rng) { return command{rng.bernoulli(0.1) ? "SPOIL" : "ADD"}; },
       .invariant = audit});
  REQUIRE(failure.has_value());
  CHECK_MESSAGE(failure->violation.starts_with("custom invariant: after SPOIL ("), failure->violation);
  CHECK_MESSAGE(!failure->report.contains("ADD"), failure->report);
}

} // namespace troupe::test::first_violation_test
