// The test kit restarts nodes with other programs, and finds the changes that no version guards.

#include "testkit/cluster/doctest_fixture.hpp"
#include "testkit/cluster/machine_chaos.hpp"

#include <set>

namespace troupe::test::programs_test {

using namespace std::chrono_literals;

namespace {

/// From which `context.version` a program has each change. 0: always, which is the mistake.
struct release {
  std::uint32_t rejects_empty_jobs = UINT32_MAX;
  std::uint32_t saves_rejections = UINT32_MAX;
  std::uint32_t oldest_version = 1;   ///< the code for earlier entries has been deleted
  bool has_count = false;             ///< the read COUNT
  bool loads_only_new_format = false; ///< another mistake
};

/// ADD appends a job, and returns how many there are. LAST reads the latest.
struct job_list : small_state_machine<job_list> {
  explicit job_list(release chosen) : code(chosen) {}
  bool is_read(const command& cmd) const override {
    return cmd[0] == "LAST" || (code.has_count && cmd[0] == "COUNT");
  }
  std::string read(const command& cmd, wall_time) override {
    return cmd[0] == "LAST" ? last : std::to_string(count);
  }
  std::string apply(const command& cmd, const apply_context& ctx) override {
    if (ctx.version < code.oldest_version)
      throw std::logic_error("this entry is too old");
    if (ctx.version >= code.saves_rejections)
      rejections = rejections.value_or(0);
    if (cmd[0] != "ADD")
      return "unknown command";
    if (cmd[1].empty() && ctx.version >= code.rejects_empty_jobs) {
      rejections = rejections ? std::optional(*rejections + 1) : std::nullopt;
      return "rejected";
    }
    last = cmd[1];
    return std::to_string(++count);
  }
  void save(std::string& out) const {
    write_number(out, count);
    write_text(out, last);
    if (rejections)
      write_number(out, *rejections);
  }
  void load(snapshot_parser& in) {
    count = in.number();
    last = in.text();
    if (code.saves_rejections != UINT32_MAX && (code.loads_only_new_format || !in.is_at_end()))
      rejections = in.number();
  }

  release code;
  std::uint64_t count = 0;
  std::string last;
  std::optional<std::uint64_t> rejections;
};

state_machine_factory program(release code = {}) {
  return [code] { return std::make_unique<job_list>(code); };
}

constexpr release guarded{.rejects_empty_jobs = 2, .saves_rejections = 2, .has_count = true};

struct job_nodes : testkit::cluster_fixture<3> {
  job_nodes() : cluster_fixture({.make_state = program()}) {
    CHECK(execute({"ADD", ""}) == "1");
    CHECK(execute({"ADD", "wash"}) == "2");
  }
  void upgrade(replica_id id, release code, std::uint32_t version) {
    restart(id, program(code), version);
    run_for(3s);
  }
  void upgrade_all(release code, std::uint32_t version) {
    for (const auto id : ids())
      upgrade(id, code, version);
  }
  /// The first violation, which the test then expects along with the stops of nodes.
  std::string report() {
    const auto found = verify();
    for (const auto& violation : found)
      expect_violation(violation);
    return found.empty() ? "" : found.front();
  }
};

testkit::chaos_options upgrade_chaos(release code, std::uint32_t version) {
  return {.make_state = program(code),
          .make_command =
              [](random_source& rng) {
                if (rng.bernoulli(0.3))
                  return command{rng.bernoulli(0.5) ? "LAST" : "COUNT"};
                return command{"ADD", rng.bernoulli(0.1) ? "" : std::to_string(rng.below(100))};
              },
          .runs = 16,
          .version = version,
          .make_previous_state = program()};
}

} // namespace

TEST_CASE_FIXTURE(job_nodes,
                  "programs: nodes go back halfway, finish the upgrade, and then refuse the old one") {
  upgrade({0}, guarded, 2);
  upgrade({1}, guarded, 2);
  CHECK(execute({"ADD", ""}) == "3");
  upgrade({0}, {}, 1);
  CHECK(status({0}).phase == node_phase::ready);
  upgrade({0}, guarded, 2);
  CHECK(status({0}).version == 1);
  upgrade({2}, guarded, 2);
  CHECK(status({0}).version == 2);
  CHECK(execute({"ADD", ""}) == "rejected");
  CHECK(execute({"COUNT"}) == "3");
  const auto added = add_node();
  upgrade({1}, {}, 1);
  CHECK(status(added).phase == node_phase::ready);
  CHECK_FALSE(running({1}));
  CHECK(status({1}).problem.find("this program is older than its cluster") != std::string::npos);
}

TEST_CASE_FIXTURE(job_nodes, "programs: the code for old entries can go once snapshots have replaced them") {
  auto tidied = guarded;
  tidied.oldest_version = 2;
  upgrade_all(guarded, 2);
  CHECK(execute({"ADD", ""}) == "rejected");
  SUBCASE("after the snapshots") {
    for (const auto id : ids()) {
      CHECK(snapshot(id).outcome == outcome::ok);
      CHECK(status(id).snapshot_index > 0);
    }
    upgrade_all(tidied, 2);
    CHECK(execute({"ADD", "dry"}) == "3");
    CHECK(execute({"LAST"}) == "dry");
  }
  SUBCASE("not before") {
    upgrade({0}, tidied, 2);
    CHECK(report() ==
          R"-(state machine does not throw: ADD "": this entry is too old (in a program of version 2))-");
  }
}

TEST_CASE_FIXTURE(job_nodes,
                  "programs: a change that no version guards is reported with its command or bytes") {
  std::string expected;
  SUBCASE("a reply, with the same version") {
    upgrade({0}, {.rejects_empty_jobs = 0}, 1);
    expected = R"(returns "1" in the earlier program, but "rejected" in the later one. Both have version 1)";
  }
  SUBCASE("a reply, with a higher version") {
    upgrade({0}, {.rejects_empty_jobs = 0}, 2);
    expected = "change nothing until context.version is 2";
  }
  SUBCASE("a field of the snapshot, which no node has written") {
    upgrade({0}, {.saves_rejections = 0}, 2);
    expected =
        R"(at byte 2, after "\x01\x00", the earlier program saves nothing more, but the later one "\x00")";
  }
  SUBCASE("a program that cannot load the old format") {
    upgrade({0}, {.saves_rejections = 2, .loads_only_new_format = true}, 2);
    expected = "the snapshot cannot be loaded: byte 2 of the snapshot";
  }
  const auto found = report();
  CHECK_MESSAGE(found.find(expected) != found.npos, found);
}

TEST_CASE_FIXTURE(job_nodes, "programs: a restart that is refused has no effect") {
  CHECK_THROWS_WITH(restart({0}, program(), 0), "restart: versions begin at 1");
  CHECK_THROWS_WITH(restart({0}, nullptr, 2), "restart: the function is empty");
  CHECK_THROWS_WITH(restart(
                        {0}, [] { return nullptr; }, 2),
                    "restart: the function returned null");
  CHECK_THROWS_AS(restart({7}, program(), 2), testkit::usage_error);
  CHECK(status({0}).phase == node_phase::ready);
  testkit::test_cluster course({.wire = testkit::wire_format::course_json});
  CHECK_THROWS_WITH(course.restart({0}, program(), 2),
                    doctest::Contains("restart: only nodes have versions"));
}

TEST_CASE("programs: a cluster can begin at a later version") {
  testkit::cluster_fixture<3> cluster({.make_state = program(guarded), .version = 3});
  CHECK(cluster.execute({"ADD", ""}) == "rejected");
}

TEST_CASE("programs: chaos accepts a guarded change, and its runs reach the new version") {
  auto options = upgrade_chaos(guarded, 2);
  std::set<bool> formats; // that the checked states have had
  options.invariant = [&](state_machine& state) {
    formats.insert(static_cast<job_list&>(state).rejections.has_value());
    return std::optional<std::string>();
  };
  options.runs = 7; // each begins with the previous program
  const auto failure = testkit::run_chaos(options);
  CHECK_MESSAGE(!failure, failure.value_or(testkit::chaos_failure{}).report);
  CHECK(formats.size() == 2);
}

TEST_CASE("programs: chaos shrinks an unguarded change to its command, with any number of jobs") {
  for (const auto code : {release{.rejects_empty_jobs = 0}, release{.saves_rejections = 0}}) {
    auto options = upgrade_chaos(code, 2);
    const auto failure = testkit::run_chaos(options).value();
    CHECK_MESSAGE(failure.violation.starts_with("a version guards each change: "), failure.report);
    CHECK_MESSAGE(failure.keep.find_first_of("f,-") == std::string::npos, failure.report);
    options.jobs = 3;
    CHECK(testkit::run_chaos(options).value().report == failure.report);
  }
}

TEST_CASE("programs: chaos refuses invalid versions, also on several threads") {
  auto options = upgrade_chaos(guarded, 1);
  options.jobs = 2;
  for (const auto previous : {0U, 2U}) {
    options.previous_version = previous;
    CHECK_THROWS_AS(testkit::run_chaos(options), testkit::usage_error);
  }
}

} // namespace troupe::test::programs_test
