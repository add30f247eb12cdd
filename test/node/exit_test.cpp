// However its program ends, a node leaves a directory that has every acknowledged write.

#include "test/node/node_fixture.hpp"
#include "test/node/tally.hpp"

#include <sstream>

namespace troupe::test::node_exit_test {

namespace {

struct exit_fixture : tls_fixture {
  /// untidy_node.cpp explains the arguments.
  void check_exit(const std::string& who, const std::string& role, const std::string& owner) {
    process program({UNTIDY_NODE, who, role, owner, host()}, directory.path());
    REQUIRE_MESSAGE(eventually([&] { return program.has_exited(); }), program.err());
    const auto [status, out, err] = program.finish();
    CHECK(status == 0);
    CHECK(err == "");
    std::uint64_t acknowledged = 0;
    for (std::istringstream lines(out); lines >> acknowledged;) {
    }
    REQUIRE(acknowledged > 200);
    make_state = [] { return std::make_unique<tally>(); };
    start_all();
    CHECK(std::stoull(execute(0, {"TOTAL"})) >= acknowledged);
    CHECK(nodes[0]->compare_states().get().all_agree());
    if (owner == "global" && who != "apply") // otherwise the process can end in the middle of a write
      CHECK_MESSAGE(log().find("torn") == std::string::npos, log());
  }
};

} // namespace

TEST_CASE_FIXTURE(exit_fixture, "node exit: main returns, and destroys global nodes") {
  check_exit("main", "leader", "global");
}
TEST_CASE_FIXTURE(exit_fixture, "node exit: main returns, and nothing destroys the nodes") {
  check_exit("main", "leader", "none");
}
TEST_CASE_FIXTURE(exit_fixture, "node exit: from another thread") {
  check_exit("thread", "leader", "global");
}
TEST_CASE_FIXTURE(exit_fixture, "node exit: from a callback") { check_exit("callback", "leader", "global"); }
TEST_CASE_FIXTURE(exit_fixture, "node exit: from on_log") { check_exit("on_log", "leader", "global"); }
TEST_CASE_FIXTURE(exit_fixture, "node exit: from is_read") { check_exit("is_read", "follower", "global"); }
TEST_CASE_FIXTURE(exit_fixture, "node exit: from a follower's apply") {
  check_exit("apply", "follower", "global");
}
TEST_CASE_FIXTURE(exit_fixture, "node exit: from the leader's apply") {
  check_exit("apply", "leader", "global");
}

} // namespace troupe::test::node_exit_test
