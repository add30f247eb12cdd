// Real nodes change their program. testkit/cluster/node_replies_test.cpp has the rarer cases.

#include "test/node/job_queue.hpp"
#include "test/node/node_fixture.hpp"

#include <thread>

namespace troupe::test::upgrade_test {

using enum queue_program;
using doctest::Contains;

namespace {

struct queue_nodes : node_fixture {
  node_options options_for(std::size_t n, queue_program program, std::uint32_t version) {
    auto options = options_of(n, members);
    options.make_state = job_queue::factory(program);
    options.version = version;
    return options;
  }
  node& run(std::size_t n, queue_program program, std::uint32_t version = 1) {
    nodes.at(n).reset();
    return nodes.at(n).emplace(options_for(n, program, version));
  }
  void run_all(queue_program program, std::uint32_t version = 1) {
    stop_all();
    for (std::size_t n = 0; n < members; ++n)
      run(n, program, version);
  }
  void stop_all() {
    for (auto& member : nodes)
      member.reset();
  }
  /// Returns why the node stops without having become ready, or having answered.
  static std::string refusal_of(node& member) {
    auto write = member.submit({"PUSH", "early"}), read = member.submit({"COUNT"});
    CHECK_FALSE(member.wait_until_ready());
    CHECK(write.get().outcome != outcome::ok);
    CHECK(read.get().outcome != outcome::ok);
    return member.status().problem;
  }

  std::size_t members = size;
};

const Contains mismatch("this node's replies differ from the acknowledged ones, between the indexes");
const Contains too_old("node_options.version is 1, but the cluster has version 2");

} // namespace

TEST_CASE_FIXTURE(queue_nodes, "node upgrade: a changed apply stops each node of a rolling restart") {
  run_all(original);
  REQUIRE(execute(0, {"PUSH", ""}) == "1");
  for (std::size_t n = 0; n < size; ++n) {
    CHECK(refusal_of(run(n, mistaken, 2)).c_str() == mismatch);
    REQUIRE(run(n, original).wait_until_ready());
    CHECK(execute(n, {"COUNT"}) == "1");
  }
}

TEST_CASE_FIXTURE(queue_nodes, "node upgrade: a changed apply stops a lone node, and restore is a way out") {
  members = 1;
  REQUIRE(run(0, original).submit({"PUSH", ""}).get().value == "1");
  for (int attempt = 0; attempt < 2; ++attempt)
    CHECK(refusal_of(run(0, mistaken, 2)).c_str() == mismatch);
  CHECK(run(0, original).submit({"COUNT"}).get().value == "1");
  stop_all();
  CHECK(load_directory(directory / "a", "test", job_queue::factory(original)).problem.empty());

  REQUIRE(run(0, original).submit({"SERIAL"}).get().outcome == outcome::ok);
  CHECK(refusal_of(run(0, original)).c_str() == Contains("restore the result of load_directory"));
  stop_all();
  auto loaded = load_directory(directory / "a", "test", job_queue::factory(original));
  CHECK(loaded.problem.c_str() == mismatch);
  std::filesystem::remove_all(directory / "a");
  CHECK_THROWS_WITH_AS(restore(options_for(0, original, 1),
                               {.state = job_queue::factory(original)(), .problem = loaded.problem}),
                       mismatch, std::invalid_argument);
  CHECK_FALSE(std::filesystem::exists(directory / "a"));
  loaded.problem.clear();
  restore(options_for(0, original, 1), std::move(loaded));
  CHECK(run(0, original).submit({"COUNT"}).get().value == "1");
}

TEST_CASE_FIXTURE(queue_nodes,
                  "node upgrade: a changed apply stops a lone node that was killed after an ok") {
  members = 1;
  REQUIRE(run(0, original).submit({"PUSH", ""}).get().value == "1");
  std::filesystem::copy(directory / "a", directory / "killed");
  stop_all();
  std::filesystem::remove_all(directory / "a");
  std::filesystem::rename(directory / "killed", directory / "a");
  CHECK(refusal_of(run(0, mistaken, 2)).c_str() == mismatch);
  CHECK(run(0, original).submit({"COUNT"}).get().value == "1");
}

TEST_CASE_FIXTURE(queue_nodes, "node upgrade: two voters whose programs differ give no ok for a tie") {
  members = 2;
  run_all(original);
  REQUIRE(execute(0, {"PUSH", "job"}) == "1");
  adjust = [](node_options& options) { options.program = "changed"; };
  REQUIRE(run(1, mistaken).wait_until_ready());
  auto write = nodes[0]->submit({"PUSH", ""});
  await_problem(0, "replies differ from those of b");
  CHECK(write.wait_for(std::chrono::seconds(0)) == std::future_status::timeout);
  adjust = nullptr;
  run(1, original);
  CHECK(write.get().value == "2");
}

TEST_CASE_FIXTURE(queue_nodes, "node: the control characters of an exception stay text in the status") {
  members = 1;
  const auto text = run(0, original).submit({"THROW", "one\n\x1b[31mtwo"}).get().value;
  for (const auto& shown : {text, nodes[0]->status().problem})
    CHECK(shown.c_str() == Contains(R"(one\n\x1b[31mtwo)"));
}

TEST_CASE_FIXTURE(queue_nodes, "node upgrade: under load, with a way back, and without a failed write") {
  run_all(original);
  REQUIRE(execute(0, {"PUSH", ""}) == "1");
  std::size_t jobs = 1;
  const auto restart_under_load = [&](std::size_t n, queue_program program, std::uint32_t version) {
    const std::jthread client([&](const std::stop_token& stop) {
      while (!stop.stop_requested())
        CHECK(execute((n + 1) % size, {"PUSH", "job"}) == std::to_string(++jobs));
    });
    CHECK(run(n, program, version).wait_until_ready());
  };
  restart_under_load(0, guarded, 2);
  restart_under_load(1, guarded, 2);
  CHECK(execute(0, {"VERSION"}) == "1");
  CHECK(nodes[1]->snapshot().get().outcome == outcome::ok);
  CHECK(nodes[1]->status().members.at("c").version == 1);
  restart_under_load(1, original, 1);
  restart_under_load(2, guarded, 2);
  CHECK(execute(2, {"VERSION"}) == "1");
  restart_under_load(1, guarded, 2);
  REQUIRE(eventually([&] { return nodes[0]->status().version == 2; }));
  CHECK(execute(0, {"PUSH", ""}) == "rejected");

  CHECK(refusal_of(run(0, original)).c_str() == too_old); // in the log
  REQUIRE(run(0, guarded, 2).wait_until_ready());
  const auto applied = nodes[0]->status().applied_index;
  CHECK(nodes[0]->snapshot().get().outcome == outcome::ok);
  CHECK(nodes[0]->status().snapshot_index >= applied);
  CHECK(refusal_of(run(0, original)).c_str() == too_old); // in the snapshot
  CHECK(run(0, guarded, 2).submit({"COUNT"}).get().value == std::to_string(jobs));
}

TEST_CASE_FIXTURE(queue_nodes, "node upgrade: a new cluster, its backup and its directory have the version") {
  members = 1;
  CHECK_THROWS_WITH(run(0, original, 0), "node_options.version: must be at least 1");
  CHECK(run(0, guarded, 2).submit({"PUSH", ""}).get().value == "rejected");
  const auto file = directory / "backup";
  REQUIRE(nodes[0]->backup(file).get().outcome == outcome::ok);
  stop_all();
  CHECK(load_directory(directory / "a", "test", job_queue::factory(guarded)).version == 2);
  CHECK_THROWS_WITH(load_backup(file, "test", job_queue::factory(original)),
                    Contains("It needs a program of version 2 or later"));
  std::filesystem::remove_all(directory / "a");
  CHECK_THROWS_WITH(
      restore(options_for(0, guarded, 1), load_backup(file, "test", job_queue::factory(guarded))),
      Contains("node_options.version is 1, but the state has version 2"));
  CHECK_FALSE(std::filesystem::exists(directory / "a"));
  restore(options_for(0, guarded, 2), load_backup(file, "test", job_queue::factory(guarded)));
  CHECK(run(0, guarded, 2).submit({"VERSION"}).get().value == "2");
  CHECK(run(0, guarded, 3).submit({"VERSION"}).get().value == "3");
}

} // namespace troupe::test::upgrade_test
