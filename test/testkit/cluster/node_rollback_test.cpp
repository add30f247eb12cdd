// A member that comes back with an older copy of its directory is refused, and no honest one is.

#include "test/testkit/cluster/node_queues.hpp"

namespace troupe::test::node_rollback_test {

using namespace node_queues;

namespace {

constexpr std::string_view older_copy = "lacks entries that this node had acknowledged";

} // namespace

TEST_CASE_FIXTURE(queues, "rollback: a member that has seen a peer store more gives it no vote") {
  const auto leader = elect(), copied = follower(0), witness = follower(1);
  auto& nodes = testkit::nodes_of(*this);
  const auto copy = nodes.copy_disk(copied);
  execute({"PUSH", "job"});
  SUBCASE("the witness stops cleanly") {
    run_for(400ms);
    shut_down(witness);
  }
  SUBCASE("it loses power") {
    run_for(1'400ms);
    crash(witness);
  }
  REQUIRE(execute_at(leader, {"PUSH", "job"}) == "2");
  crash(leader);
  crash(copied);
  nodes.restore_disk(copied, copy);
  start(witness);
  for (int attempt = 0; attempt < 2; ++attempt) {
    start(copied);
    CHECK_FALSE(becomes_ready(witness, 10s));
    CHECK(has_stopped(copied, older_copy));
    CHECK(has_stopped(copied, "load_directory finds at " + to_string(witness)));
  }
  REQUIRE_FALSE(running(copied));
  CHECK(load_directory(copied).index > 0);
  start(leader);
  wipe(copied);
  start(copied);
  check_jobs("2");
}

TEST_CASE_FIXTURE(queues, "rollback: a majority of copies stops, and the witness has every write") {
  const auto witness = elect();
  auto& nodes = testkit::nodes_of(*this);
  std::map<replica_id, testkit::disk_copy> copies;
  for (const auto id : {follower(0), follower(1)})
    copies.emplace(id, nodes.copy_disk(id));
  execute({"PUSH", "job"});
  run_for(2s);
  for (auto& [id, copy] : copies) {
    crash(id);
    nodes.restore_disk(id, copy);
  }
  run_for(5s);
  start_all();
  run_for(5s);
  for (const auto& [id, copy] : copies)
    CHECK(has_stopped(id, older_copy));
  shut_down(witness);
  CHECK(load_directory(witness).state->read({"COUNT"}, {}) == "1");
}

TEST_CASE_FIXTURE(queues, "rollback: a member whose uncommitted entries are replaced is not refused") {
  const auto deposed = elect();
  execute({"PUSH", "job"});
  isolate({deposed});
  for (int write = 0; write < 5; ++write)
    submit({"PUSH", "job"}, first_client, deposed);
  run_for(15s);
  heal();
  for (int restart = 0; restart < 20; ++restart) {
    run_for(restart * 20ms);
    crash(deposed);
    start(deposed);
  }
  CHECK(becomes_ready(deposed));
  CHECK(verify() == std::vector<std::string>());
}

TEST_CASE_FIXTURE(queues, "status: a lone survivor does not say that it reaches the leader again") {
  const auto leader = elect(), first = follower(0), survivor = follower(1);
  std::string lines;
  testkit::nodes_of(*this).internals().on_log(
      [&](replica_id id, auto, const std::string& line) { lines += id == survivor ? line + '\n' : ""; });
  crash(first);
  run_for(1s);
  crash(leader);
  run_for(10s);
  CHECK(lines.contains("cannot reach"));
  CHECK_FALSE(lines.contains("reaches the leader again"));
}

} // namespace troupe::test::node_rollback_test
