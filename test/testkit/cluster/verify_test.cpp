// `verify` and `run_chaos` need evidence for a pass, and report text as text.

#include "protocol/small_state_machine.hpp"
#include "testkit/cluster/machine_chaos.hpp"
#include "testkit/cluster/test_cluster.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <stdexcept>

namespace troupe::test::verify_test {

using namespace std::chrono_literals;

namespace {

constexpr std::array both_wires{testkit::wire_format::node, testkit::wire_format::course_json};
constexpr const char* hostile_text = "red\x1b[31m\nall is well";

/// Throws at the read READ and at the write THROW.
struct thrower : small_state_machine<thrower> {
  bool is_read(const command& cmd) const override { return cmd[0] == "READ"; }
  std::string read(const command&, wall_time) override { throw std::runtime_error(hostile_text); }
  std::string apply(const command& cmd, const apply_context&) override {
    return cmd[0] == "THROW" ? throw std::runtime_error(hostile_text) : "";
  }
  void save(std::string&) const {}
  void load(snapshot_parser&) {}
};

std::unique_ptr<state_machine> make_thrower() { return std::make_unique<thrower>(); }
std::optional<std::string> hostile_invariant(state_machine&) { return hostile_text; }

bool is_escaped(const std::string& text) {
  return text.contains(R"(red\x1b[31m\nall is well)") && !text.contains('\x1b') && !text.contains("\nall is");
}

bool lacks_evidence(testkit::test_cluster& cluster) {
  const auto found = cluster.verify();
  return found.size() == 1 && found.front().starts_with("there is something to verify");
}

} // namespace

TEST_CASE("verify does not pass a cluster that has had no time to answer") {
  for (const auto wire : both_wires)
    for (const bool has_leader : {false, true}) {
      CAPTURE(has_leader);
      testkit::test_cluster cluster({.wire = wire});
      if (has_leader)
        cluster.elect();
      CHECK(cluster.verify().empty());
      const auto request = cluster.submit({"SET", "k", "v"});
      CHECK(lacks_evidence(cluster));
      cluster.run_for(1us);
      CHECK((has_leader || lacks_evidence(cluster)));
      cluster.run_for(5s);
      CHECK(cluster.request(request).replied_at.has_value());
      cluster.submit({"SET", "k", "later"});
      CHECK(cluster.verify().empty());
    }
}

TEST_CASE("verify passes a minority that answers nothing") {
  for (const auto wire : both_wires)
    for (const bool has_leader : {false, true}) {
      CAPTURE(has_leader);
      testkit::test_cluster cluster({.wire = wire});
      const auto lone = has_leader ? cluster.elect() : replica_id{0};
      cluster.isolate({lone});
      const auto request = cluster.submit({"SET", "k", "v"}, testkit::first_client, lone);
      cluster.run_for(10ms);
      CHECK_FALSE(cluster.request(request).replied_at.has_value());
      CHECK(cluster.verify().empty());
    }
}

TEST_CASE("verify shows the control characters of an exception or an invariant as text") {
  for (const auto wire : both_wires)
    for (const std::string_view name : {"THROW", "READ", "WRITE"}) {
      CAPTURE(name);
      testkit::test_cluster cluster({.make_state = make_thrower,
                                     .wire = wire,
                                     .invariant = name == "WRITE" ? hostile_invariant : nullptr});
      cluster.execute({name}, 3s);
      const auto found = cluster.verify();
      CHECK(std::ranges::any_of(found, is_escaped));
      for (const auto& violation : found)
        CHECK(violation.find_first_of("\x1b\n") == violation.npos);
    }
}

TEST_CASE("the report of run_chaos shows the control characters of an exception as text") {
  const auto failure = testkit::run_chaos({.make_state = make_thrower,
                                           .make_command = [](random_source&) { return command{"THROW"}; },
                                           .keep = "r0"});
  REQUIRE(failure.has_value());
  CHECK(is_escaped(failure->violation));
  CHECK(is_escaped(failure->report));
}

} // namespace troupe::test::verify_test
