// Tests imports into shards, and from a Redis Cluster.

#include "server/test/app/import_fixture.hpp"
#include "server/test/app/process_shards.hpp"

namespace troupe::test::importing {

namespace {

constexpr const char* import_library =
    "#!lua name=lib\nredis.register_function('one', function() return 1 end)";

/// Has the same slots as `two_shards`, except for 4000 to 8191.
struct redis_cluster {
  import_source low{true}, high{true};

  redis_cluster() {
    low.run({"CLUSTER ADDSLOTSRANGE 0 3999", "CLUSTER SET-CONFIG-EPOCH 1"});
    high.run({"CLUSTER ADDSLOTSRANGE 4000 16383", "CLUSTER SET-CONFIG-EPOCH 2"});
    low.run({fmt::format("CLUSTER MEET 127.0.0.1 {} {}", high.port, high.bus_port)});
    for (auto* const node : {&low, &high})
      await([&] {
        return node->client.execute({"CLUSTER", "INFO"}).find("cluster_state:ok") != std::string::npos;
      });
  }
};

} // namespace

TEST_CASE("import: shards get their own keys and all functions, and only database 0") {
  if (!has_redis())
    return;
  import_source source;
  const two_shards target;
  const temp_directory directory;
  const auto to = " --to " + join_address(target.high);
  const auto compare = fmt::format("compare {} {}", source.address, join_address(target.high));
  source.script("for n = 1, 5000 do redis.call('SET', n, n) redis.call('SET', '{b}' .. n % 1500, n) end");
  source.execute({"FUNCTION", "LOAD", import_library});
  check_import(run_admin_command("import " + source.save(directory) + to), 0, "Verified: 6500 keys");
  CHECK(redis_client(target.low.port()).get("{b}1") == "4501");

  REQUIRE(redis_client(target.low.port()).call("FUNCTION FLUSH") == "+OK");
  check_import(run_admin_command(compare), 1, "is missing in " + join_address(target.low));
  REQUIRE(redis_client(target.low.port()).call("SET b extra") == "+OK");
  check_import(run_admin_command("import " + source.address + to), 2, "is not empty");
  check_import(run_admin_command("import --replace " + join_address(target.low) + to), 2, "the same store");
  source.run({"SELECT 3", "SET other 1"});
  check_import(run_admin_command("import --replace " + source.address + to), 2, "has keys in database 3");
  CHECK(redis_client(target.low.port()).get("b") == "extra");
  source.run({"FLUSHDB"});
  check_import(run_admin_command("import --replace " + source.address + to), 0, "Verified: 6500 keys");
}

TEST_CASE("import: the keys of all shards leave for a Redis Cluster with other slots") {
  if (!has_redis())
    return;
  const two_shards source;
  const redis_cluster target;
  for (const auto* const node : {&source.low, &source.high})
    REQUIRE(redis_client(node->port()).execute({"FUNCTION", "LOAD", import_library}) == "$3\r\nlib\r\n");
  REQUIRE(redis_client(source.low.port()).call("SET b low") == "+OK");
  REQUIRE(redis_client(source.low.port()).call("SET c between") == "+OK"); // slot 7365
  REQUIRE(redis_client(source.high.port()).call("SET a high") == "+OK");
  check_import(
      run_admin_command(fmt::format("import {} --to {}", join_address(source.high), target.low.address)), 0,
      "Verified: 3 keys");
  CHECK(redis_client(target.low.port).get("b") == "low");
  CHECK(redis_client(target.high.port).get("c") == "between");
  CHECK(redis_client(target.high.port).get("a") == "high");
  for (const auto* const node : {&target.low, &target.high})
    CHECK(node->call("FCALL one 0") == ":1");
}

TEST_CASE("import: --follow keeps the order of writes while the target moves slots") {
  if (!has_redis())
    return;
  import_source source;
  const two_shards target;
  const auto arguments =
      fmt::format("{} --to {} --follow --replace", source.address, join_address(target.low));
  background_import import(arguments, "Following.");
  source.run({"SET gone 1", "SET b gone", "FLUSHALL"});
  source.execute({"FUNCTION", "LOAD", import_library});
  // These commands span slots.
  source.run({"MSET a 1 c 2 d 3 e 4", "DEL c d", "SADD s x y", "SADD t z", "SUNIONSTORE u s t", "RENAME e f",
              "MULTI", "INCR a", "INCR f", "EXEC", "PUBLISH channel message"});
  for (int round = 0; round < 4; ++round) {
    source.script("for n = 1, 3000 do redis.call('RPUSH', 'b', n) end");
    two_shards::move_slot(two_shards::low_slot, round % 2 == 0 ? target.low : target.high,
                          round % 2 == 0 ? target.high : target.low);
    source.run({"RPUSH b moved"});
    source.await_import();
  }
  check_import(import.cut_over(), 0, "Caught up");
  check_import(run_admin_command(fmt::format("compare {} {}", source.address, join_address(target.high))), 0,
               "Verified: 6 keys");

  background_import second(arguments, "Following.");
  source.run({"MOVE a 1"});
  check_import(second.finish(), 2, "shards have only database 0");
}

TEST_CASE("import: --follow copies all masters of a Redis Cluster, and notices a resharding") {
  if (!has_redis())
    return;
  redis_cluster source;
  const two_shards target;
  source.low.run({"SET b 1"});
  source.high.run({"SET a 1", "SET c 1"});
  const auto arguments =
      fmt::format("{} --to {} --follow --replace", source.low.address, join_address(target.low));
  background_import import(arguments, "Following.");
  for (auto* const master : {&source.low, &source.high})
    master->execute({"FUNCTION", "LOAD", import_library});
  source.low.run({"INCR b"});
  source.high.run({"INCR a", "DEL c"});
  check_import(import.cut_over(), 0, "from the 2 shards");
  const auto compare = fmt::format("compare {} {}", source.high.address, join_address(target.high));
  check_import(run_admin_command(compare), 0, "Verified: 2 keys");
  check_import(run_admin_command(compare + " --one-shard"), 1, "\"b\": is only in");

  background_import second(arguments, "Following.");
  const auto id = source.high.client.execute({"CLUSTER", "MYID"}).substr(5, 40);
  for (auto* const master : {&source.high, &source.low})
    master->execute({"CLUSTER", "SETSLOT", "0", "NODE", id});
  check_import(second.cut_over(), 2, "the source has moved a slot");
}

} // namespace troupe::test::importing
