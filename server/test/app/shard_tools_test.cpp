// Tests the options of a shard, and `status`, `backup`, `restore` and `recover` with shards.

#include "server/test/app/process_shards.hpp"
#include "server/test/app/server_support.hpp"

namespace troupe::test::shard_tools_test {

namespace {

command_result expect_exit(int status, const std::string& arguments, std::string_view text = "") {
  auto result = run_admin_command(arguments);
  INFO(arguments, ": ", result.output);
  CHECK(result.status == status);
  CHECK(result.contains(text));
  return result;
}

std::string ask_shard(const server_process& node, const std::string& command) {
  return redis_client(node.port()).call(command);
}

void await_value(const server_process& node, const std::string& key, const std::string& value) {
  await([&] { return ask_shard(node, "GET " + key).starts_with('$'); });
  CHECK(redis_client(node.port()).get(key) == value);
}

} // namespace

TEST_CASE("sharded tools: a shard needs a data directory, and has no Sentinel port") {
  const temp_directory directory;
  const auto check_rejected = [](const std::string& arguments, std::string_view text) {
    const auto result = run_server_command(arguments);
    CHECK(result.status == 2);
    CHECK_MESSAGE(result.contains(text), result.output);
  };
  check_rejected("--topology sharded --in-memory", "a shard needs --data");
  check_rejected("--topology sharded --sentinel-port 0 --data " + directory.path(),
                 "excludes --sentinel-port");
}

TEST_CASE("sharded tools: a shard of one node admits no member through its peer port") {
  server_process alone, joiner;
  start_shard(alone, "alone");
  joiner.initial_cluster =
      fmt::format("alone=127.0.0.1:{},{}", alone.peer_port(), joiner.list_entry("joiner"));
  joiner.start({"--topology", "sharded", "--name", "joiner"});
  joiner.await_log("that node is alone");
  CHECK(members(alone).size() == 1);
  expect_exit(2, "status " + join_address(alone), "no shard has slots 0-16383");
}

TEST_CASE("sharded tools: status covers all shards from any node") {
  two_shards shards;
  const auto status = "status " + join_address(shards.high);
  const auto text = expect_exit(0, status, "healthy (2 shards");
  CHECK(text.output.find("slots 0-8191") < text.output.find("slots 8192-16383"));
  CHECK(text.contains("\nlow "));
  expect_exit(0, status + " --json", R"("slots":[{"first":0,"last":8191}])");
  CHECK_FALSE(expect_exit(0, status + " --one-shard").contains("\nlow "));
  const auto name = info_value(shards.low.port(), "shard_name");
  shards.low.kill();
  expect_exit(2, status, fmt::format("shard {}: unavailable, slots 0-8191", name));
}

TEST_CASE("sharded tools: a set of backups has every slot once, and restores as new shards") {
  two_shards shards;
  const temp_directory directory;
  REQUIRE(ask_shard(shards.low, "SET b low") == "+OK");
  REQUIRE(ask_shard(shards.high, "SET a high") == "+OK");
  const auto backup = fmt::format("backup {} ", join_address(shards.high));
  expect_exit(0, backup + directory / "old", "slots 8192-16383");
  two_shards::move_slot(two_shards::low_slot, shards.low, shards.high);
  std::filesystem::create_directory(directory / "new");
  expect_exit(0, backup + directory / "new");
  expect_exit(0, "verify " + directory / "new", "intact set");

  const auto mix = [&](const std::string& name, const std::string& first, const std::string& second) {
    std::filesystem::create_directory(directory / name);
    std::filesystem::copy(directory / first + "/shard-0", directory / name + "/shard-0");
    std::filesystem::copy(directory / second + "/shard-1", directory / name + "/shard-1");
    return directory / name;
  };
  expect_exit(1, "verify " + mix("twice", "old", "new"), "several backups have slot 3300");
  expect_exit(2, fmt::format("restore {} {}", mix("gap", "new", "old"), directory / "data"),
              "no backup has slot 3300");
  CHECK_FALSE(std::filesystem::exists(directory / "data"));

  expect_exit(2, fmt::format("restore {0} {0}/data", directory / "new"), "is inside");
  for (const auto* const name : {"new", "new/shard-0"})
    CHECK(run_server_command("--port 0 --topology sharded --data " + directory / name, "timeout 10")
              .contains("troupe-admin restore"));
  expect_exit(0, fmt::format("restore {} {}", directory / "new", directory / "data"), "CLUSTER MEET");
  server_process first, second;
  std::filesystem::copy(directory / "data/shard-0", first.data_dir());
  std::filesystem::copy(directory / "data/shard-1", second.data_dir());
  start_shard(first, "first");
  start_shard(second, "second");
  CHECK(ask_shard(second, "SET a lost").starts_with("-CLUSTERDOWN"));
  CHECK(meet(second, shards.low).starts_with("-ERR"));
  REQUIRE(meet(second, first) == "+OK");
  await_value(second, "a", "high");
  await_value(second, "b", "low");

  shards.low.kill();
  expect_exit(2, backup + directory / "failed", "unreachable");
  CHECK_FALSE(std::filesystem::exists(directory / "failed"));
  expect_exit(0, backup + directory / "one --one-shard", "slots 3300 8192-16383");
}

TEST_CASE("sharded tools: a recovered shard serves nothing until it replaces the old one") {
  two_shards shards;
  server_process recovered;
  REQUIRE(ask_shard(shards.low, "SET b kept") == "+OK");
  two_shards::move_slot(0, shards.low, shards.high);
  await([&] { return info_value(shards.low.port(), "shard_move_out") == "none"; });
  REQUIRE(ask_shard(shards.low, "FLUSHALL") == "+OK");
  const auto history =
      expect_exit(0, "recover --list " + shards.low.data_dir(), "start_move of slot 0 to ").output;
  const auto flush = std::stoul(history.substr(history.rfind('\n', history.find("FLUSHALL"))));

  SUBCASE("from the log") {
    auto help = expect_exit(0, "recover --help", "");
    std::ranges::replace(help.output, '\n', ' '); // newer versions of CLI11 wrap the lines
    CHECK(help.contains("use it with troupe-admin restore"));
    expect_exit(0,
                fmt::format("recover {} {} --before {}", shards.low.data_dir(), recovered.data_dir(), flush),
                "To use it: troupe-admin restore ");
  }
  SUBCASE("from the directory") {
    REQUIRE(ask_shard(shards.low, "SET b kept") == "+OK");
    expect_exit(0, fmt::format("backup --force {} {}", shards.low.data_dir(), recovered.data_dir()),
                "slots 1-8191");
  }
  restore_in_place(recovered);
  start_shard(recovered, "recovered");
  const auto old_name = info_value(shards.low.port(), "shard_name");
  CHECK(info_value(recovered.port(), "shard_name") != old_name);
  CHECK(ask_shard(recovered, "GET b").starts_with("-CLUSTERDOWN"));
  CHECK(meet(recovered, shards.high).starts_with("-ERR"));
  CHECK(ask_shard(recovered, "GET b").starts_with("-CLUSTERDOWN"));

  const auto copy_back = fmt::format("import {} --to {} --one-shard --add --slots ", join_address(recovered),
                                     join_address(shards.high));
  expect_exit(2, copy_back + "16384", "expected slots");
  expect_exit(0, copy_back + "1-3299,3301", "Copied 0 keys");
  expect_exit(0, copy_back + "1,3300", "Copied 1 key");

  shards.low.kill();
  await([&] { return ask_shard(shards.high, fmt::format("CLUSTER FORGET {} FORCE", old_name)) == "+OK"; });
  REQUIRE(meet(recovered, shards.high) == "+OK");
  await_value(recovered, "b", "kept");
}

TEST_CASE("sharded tools: a trace names its shard, and has the messages of the others") {
  const two_shards shards;
  redis_client tracer(shards.high.port());
  tracer.send("TROUPE TRACE 2\r\n");
  REQUIRE(tracer.read_line() == "*1");
  const auto path = fmt::format("{}/trace-{}-0001.jsonl", shards.high.data_dir(),
                                info_value(shards.high.port(), "shard_name"));
  CHECK(run_shell_command("grep -q shard_status " + path).status == 0);
}

TEST_CASE("sharded tools: a node whose topology contradicts its data stops, and changes nothing") {
  server_process node;
  const auto check_refused = [&](const std::string& topology, std::string_view error) {
    node.kill();
    node.start({"--topology", topology, "--name", "alone"});
    node.await_log(error);
    node.wait();
  };
  SUBCASE("a cluster with keys") {
    node.start({"--name", "alone"});
    REQUIRE(ask_shard(node, "SET k v") == "+OK");
    check_refused("sharded", "needs an empty cluster");
    node.start({"--name", "alone"});
  }
  SUBCASE("a shard") {
    start_shard(node, "alone");
    REQUIRE(ask_shard(node, "CLUSTER ADDSLOTSRANGE 0 16383") == "+OK");
    REQUIRE(ask_shard(node, "SET k v") == "+OK");
    check_refused("cluster", "start it with --topology sharded");
    start_shard(node, "alone");
  }
  await_value(node, "k", "v");
}

TEST_CASE("sharded tools: one node with --topology sharded does not make its empty cluster a shard") {
  server_process odd, second, third;
  odd.initial_cluster = second.initial_cluster = third.initial_cluster =
      fmt::format("{},{},{}", odd.list_entry("odd"), second.list_entry("second"), third.list_entry("third"));
  odd.start({"--topology", "sharded", "--name", "odd"});
  second.start({"--name", "second"});
  third.start({"--name", "third"});
  for (auto* const node : {&odd, &second, &third})
    node->await_serving();
  await([&] {
    ask_shard(second, "TROUPE TRANSFER-LEADER odd");
    return info_value(odd.port(), "raft_leader") == "odd";
  });
  ::usleep(500'000); // a leader that proposes `enable_slots` does so at once
  await([&] { return ask_shard(second, "SET k v") == "+OK"; });
  odd.await_log("needs an empty cluster");
}

} // namespace troupe::test::shard_tools_test
