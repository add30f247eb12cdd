// Clients that wait for events, on a cluster: blocked clients, subscribers and MONITOR.

#include "server/test/sim/server_fixture.hpp"

#include <fmt/format.h>

using namespace troupe;
using namespace std::chrono_literals;

TEST_CASE("blocking: one XADD costs one retry per node, however many consumers wait") {
  test::server_fixture cluster({.server = {.snapshot_after_bytes = 0}});
  const auto leader = cluster.elect();
  const auto nodes = cluster.ids();
  REQUIRE(cluster.call(leader, "XGROUP CREATE x g $ MKSTREAM") == "+OK\r\n");
  std::vector<test::client_id> consumers;
  for (std::size_t n = 0; n < 500; ++n)
    consumers.push_back(cluster.submit(nodes[n % nodes.size()],
                                       fmt::format("XREADGROUP GROUP g c{} COUNT 1 BLOCK 0 STREAMS x >", n)));
  cluster.run_for(11s); // a consumer's seen time is outdated after 10 s
  const auto before = cluster.internals().committed().size();
  cluster.call(leader, "XADD x * f v");
  cluster.run_for(500ms);
  std::size_t bytes = 0;
  for (const auto& entry : std::span(cluster.internals().committed()).subspan(before))
    bytes += raft::encoded_bytes(entry->payload);
  CHECK(cluster.internals().committed().size() - before <= 1 + nodes.size());
  CHECK(bytes < 10'000);
  CHECK(std::ranges::count_if(consumers, [&](auto client) { return !cluster.read(client).empty(); }) == 1);
}

TEST_CASE("installing a snapshot disconnects the clients that would miss its events, and no others") {
  test::server_fixture cluster({.server = {.snapshot_after_bytes = 2'000}});
  const auto node = cluster.follower();
  const auto leader = cluster.elect();
  cluster.call(leader, "CONFIG SET notify-keyspace-events KEA");
  std::map<std::string, test::client_id> listeners;
  for (const auto* const request : {"SUBSCRIBE news", "PSUBSCRIBE n*", "SSUBSCRIBE news", "MONITOR",
                                    "SUBSCRIBE __keyspace@0__:q", "HELLO 3\r\nSUBSCRIBE news"})
    listeners[request] = cluster.submit(node, request);
  const auto blocked = cluster.submit(node, "BLPOP q 0");
  const auto watching = cluster.submit(node, "WATCH k");
  const auto elsewhere = cluster.submit(leader, "SUBSCRIBE news");
  cluster.run_for(500ms);
  cluster.read(watching);
  cluster.isolate({node});
  const auto missed = cluster.state(leader).applied() + 1;
  cluster.call(leader, "PUBLISH news 1");
  cluster.call(leader, "RPUSH q a");
  cluster.call(leader, "CONFIG SET maxmemory 123456789");
  for (int n = 0; n < 100; ++n)
    cluster.call(leader, "SET k " + std::string(1'000, 'x'));
  cluster.heal();
  CHECK(cluster.await_reply(blocked).ends_with("\r\na\r\n"));
  REQUIRE(cluster.may_have_skipped(node, missed));
  for (const auto& listener : listeners) {
    CAPTURE(listener.first);
    cluster.read(listener.second);
    CHECK_FALSE(cluster.sockets().is_connected(listener.second));
  }
  cluster.send(watching, "MULTI\r\nEXEC\r\n");
  const auto again = cluster.submit(node, "SUBSCRIBE news");
  cluster.run_for(500ms);
  CHECK(cluster.read(watching) == "+OK\r\n*-1\r\n");
  CHECK(cluster.call(node, "CONFIG GET maxmemory").ends_with("123456789\r\n"));
  cluster.call(leader, "PUBLISH news 2");
  cluster.run_for(500ms);
  CHECK(cluster.read(again).ends_with("news\r\n$1\r\n2\r\n"));
  CHECK(cluster.read(elsewhere).ends_with("$1\r\n1\r\n*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$1\r\n2\r\n"));
}
