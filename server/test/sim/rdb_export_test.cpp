// SYNC, as `redis-cli --rdb` sends it, and TROUPE BACKUP.

#include "server/store/rdb/file_reader.hpp"
#include "server/test/sim/server_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::exports {

using namespace std::chrono_literals;

namespace {

class export_fixture : public server_fixture {
 public:
  export_fixture() : server_fixture({.replicas = 3}) { elect(); }

  client_id begin_export(replica_id node) {
    const auto client = submit(node, "REPLCONF capa eof rdb-only 1");
    CHECK(await_reply(client) == "+OK\r\n");
    send(client, "SYNC\r\n");
    return client;
  }
  std::string read_to_end(client_id client) {
    std::string bytes;
    run_until([&] { return (bytes += read(client), !sockets().is_connected(client)); }, now() + 30s);
    return bytes + read(client);
  }
};

/// Lists the strings in a reply to SYNC, as `key=size`, in alphabetical order.
std::set<std::string> string_sizes(std::string_view reply) {
  REQUIRE(reply.starts_with("$EOF:"));
  const auto mark = reply.substr(5, 40);
  reply.remove_prefix(47);
  store::rdb::file_reader reader([&] { return std::exchange(reply, {}); });
  std::set<std::string> sizes;
  while (const auto record = reader.next()) {
    const auto& found = std::get<store::rdb::key_record>(*record);
    sizes.insert(found.key + "=" + std::to_string(found.value.as<store::byte_string>()->size()));
  }
  CHECK(reader.unread() == mark);
  return sizes;
}

} // namespace

TEST_CASE("SYNC: a follower exports every earlier write, and no later one") {
  export_fixture cluster;
  cluster.call(cluster.elect(), "SETRANGE large 2999999 x");
  cluster.call(cluster.elect(), "SET small abc");
  const auto client = cluster.begin_export(cluster.follower());
  cluster.run_for(1s);
  cluster.call(cluster.elect(), "APPEND large x");
  cluster.call(cluster.elect(), "DEL small");
  CHECK(cluster.sockets().is_connected(client)); // it waits for the client to read
  CHECK(string_sizes(cluster.read_to_end(client)) == std::set<std::string>{"large=3000000", "small=3"});
}

TEST_CASE("TROUPE BACKUP: a node that missed a write includes it, and no later one") {
  export_fixture cluster;
  const auto lagging = cluster.follower();
  cluster.call(cluster.elect(), "SETRANGE large 2999999 x");
  cluster.crash(lagging);
  cluster.call(cluster.elect(), "SET k earlier-value");
  cluster.start(lagging);
  const auto client = cluster.submit(lagging, "TROUPE BACKUP");
  cluster.run_for(3s);
  cluster.call(cluster.elect(), "SET k later-value");
  CHECK(cluster.sockets().is_connected(client)); // it waits for the client to read
  const auto stream = cluster.read_to_end(client);
  CHECK(stream.find("earlier-value") != stream.npos);
  CHECK(stream.find("later-value") == stream.npos);
}

TEST_CASE("SYNC: a node without a quorum exports nothing") {
  export_fixture cluster;
  const auto survivor = cluster.follower();
  for (const auto node : cluster.running_nodes())
    if (node != survivor)
      cluster.crash(node);
  CHECK(cluster.await_reply(cluster.begin_export(survivor)).starts_with("-CLUSTERDOWN"));
  CHECK(cluster.call(survivor, "TROUPE BACKUP").starts_with("-CLUSTERDOWN"));
}

TEST_CASE("SYNC: exports are limited in number, and end with a client that is gone or stalls") {
  export_fixture cluster;
  cluster.call(node_a, "SETRANGE large 2999999 x");
  const auto stalled = cluster.begin_export(node_a);
  const auto gone = cluster.begin_export(node_a);
  cluster.run_for(1s);
  CHECK(cluster.await_reply(cluster.begin_export(node_a)).starts_with("-ERR This node is already sending"));
  cluster.sockets().disconnect(gone);
  cluster.run_for(1s);
  CHECK(string_sizes(cluster.read_to_end(cluster.begin_export(node_a))).size() == 1);
  cluster.run_for(62s);
  CHECK(cluster.warnings.find("the client has stopped reading") != std::string::npos);
  CHECK(cluster.read_to_end(stalled).size() < 3'000'000);
}

TEST_CASE("SYNC: redis-cli --cluster backup gets a file, although it sends no REPLCONF") {
  export_fixture cluster;
  cluster.call(node_a, "SET small abc");
  const auto client = cluster.submit(node_b, "SYNC");
  CHECK(string_sizes(cluster.read_to_end(client)) == std::set<std::string>{"small=3"});
}

TEST_CASE("SYNC: a Redis replica is refused") {
  export_fixture cluster;
  CHECK(cluster.call(node_a, "PSYNC ? -1").starts_with("-ERR Redis replication is not supported"));
  const auto replica = cluster.submit(node_a, "REPLCONF capa eof capa psync2");
  REQUIRE(cluster.await_reply(replica) == "+OK\r\n");
  cluster.send(replica, "SYNC\r\n");
  CHECK(cluster.await_reply(replica).starts_with("-ERR Redis replication is not supported"));
}

} // namespace troupe::test::exports
