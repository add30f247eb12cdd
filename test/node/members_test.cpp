// Real nodes join, leave and compare their states. test/testkit/cluster/node_members_test.cpp has the rarer
// cases.

#include "actors/node/problems.hpp"
#include "test/node/node_fixture.hpp"

namespace troupe::test::node_members_test {

using namespace std::chrono_literals;
using doctest::Contains;

namespace {

struct members_fixture : node_fixture {
  /// Waits until the node is ready, and lists these names, all as voters.
  void await_voters(node& asked, const std::string& names) {
    const bool has_voters = eventually([&] {
      const auto status = asked.status();
      std::string voters;
      for (const auto& [name, member] : status.members)
        voters += member.role == node_role::voter ? name : "?";
      return status.phase == node_phase::ready && voters == names;
    });
    REQUIRE_MESSAGE(has_voters, log());
  }
};

} // namespace

TEST_CASE_FIXTURE(members_fixture, "node: one grows to three, and then shrinks to another one") {
  nodes[0].emplace(options_of(0, 1));
  execute(0, {"SET", "k", "v"});
  auto early = start(1).submit({"GET", "k"});
  await_problem(1, "Restart a with a list that has b too");
  nodes[0].reset();
  start_all();
  await_voters(*nodes[2], "abc");
  CHECK(early.get().value == "v");
  CHECK(nodes[1]->compare_states().get().all_agree());
  CHECK(text_of(nodes[2]->remove_member("nobody").get()) == R"(no_effect: no member is named "nobody")");
  await_voters(*nodes[0], "abc");
  CHECK(nodes[0]->remove_member("a").get().outcome == outcome::ok);
  await_log("a: error: the node has stopped: this node has been removed");
  CHECK(nodes[0]->compare_states().get().problem.starts_with("the node has stopped"));
  CHECK(nodes[2]->remove_member("b").get().outcome == outcome::ok);
  CHECK(actors::without_indexes(nodes[2]->status()).members ==
        std::map<std::string, member_status>{{"c", {address_of(2), node_role::voter, true, 0, 1}}});
  CHECK(execute(2, {"GET", "k"}) == "v");
}

TEST_CASE_FIXTURE(members_fixture, "node: a member moves with an empty directory, and its original stops") {
  start_all();
  execute(0, {"SET", "k", "v"});
  auto options = options_of(2);
  options.initial_cluster["c"] = address_of(5);
  options.data = directory / "moved";
  nodes[2].reset();
  std::optional<node> moved(options);
  await_voters(*moved, "abc");
  CHECK(moved->submit({"GET", "k"}).get().value == "v");
  start(2);
  await_problem(2, "or replaced");
  moved.reset();
  options.initial_cluster["c"] = address_of(6);
  CHECK_THROWS_WITH(node{options}, Contains(("belongs to c at " + address_of(5)).c_str()));
}

TEST_CASE_FIXTURE(members_fixture, "node: a node that claims an address at which it is not replaces nobody") {
  start_all();
  nodes[2].reset();
  auto options = options_of(2);
  options.listen = address_of(5);
  options.data = directory / "elsewhere";
  nodes[2].emplace(options);
  await_problem(2, "its leader cannot reach this node");
  nodes[2].reset();
  start_all();
}

TEST_CASE_FIXTURE(members_fixture, "node: a start without the volume replaces nobody whom the quorum needs") {
  const auto first = start_all(), mistaken = (first + 1) % size;
  nodes.at((first + 2) % size).reset();
  nodes.at(mistaken).reset();
  auto options = options_of(mistaken);
  options.data = directory / "not-mounted";
  nodes.at(mistaken).emplace(options);
  await_problem(mistaken, "A majority of its voters must run");
  nodes.at(mistaken).reset();
  start(mistaken);
  CHECK(nodes.at(mistaken)->submit({"SET", "k", "v"}).get().outcome == outcome::ok);
  start_all();
  await_voters(*nodes.at(mistaken), "abc");
}

TEST_CASE_FIXTURE(members_fixture, "node: lone nodes that get one list serve nothing, until one is left") {
  for (std::size_t n = 0; n < 2; ++n) {
    auto options = options_of(n);
    options.initial_cluster = {{name_of(n), address_of(n)}};
    node(options).submit({"SET", "k", name_of(n)}).get();
  }
  start(0);
  start(1);
  for (std::size_t n = 0; n < 2; ++n)
    await_problem(n, "belongs to another cluster");
  auto held = nodes[0]->submit({"GET", "k"});
  CHECK(held.wait_for(300ms) == std::future_status::timeout);
  nodes[1].reset();
  std::filesystem::remove_all(directory / "b");
  start_all();
  CHECK(held.get().value == "a");
  CHECK(execute(1, {"GET", "k"}) == "a");
}

TEST_CASE_FIXTURE(members_fixture, "node: the directory of a stopped node can be loaded") {
  adjust = [](node_options& options) { options.snapshot_after_bytes = 1'000; };
  const auto first = start_all();
  for (int i = 0; i < 100; ++i)
    execute(first, {"APPEND", "k", "x"});
  const std::string data = directory / name_of(first);
  CHECK_THROWS_WITH(load_directory(data, "test", make_state), Contains("is in use"));
  nodes.at(first).reset();
  CHECK(load_directory(data, "test", make_state).state->read({"GET", "k"}, {}) == std::string(100, 'x'));
  CHECK_THROWS_WITH(load_directory(data, "other", make_state), Contains("belongs to the application test"));
  CHECK_THROWS_WITH(load_directory(directory.path(), "test", make_state),
                    Contains("not the directory of a node"));
  CHECK_THROWS_WITH(load_directory(directory / "none", "test", make_state), Contains("No such file"));
}

} // namespace troupe::test::node_members_test
