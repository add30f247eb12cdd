#include "server/test/resp/node_fixture.hpp"
#include "server/test/resp/redis_fixture.hpp"

namespace troupe::test::config_commands {

TEST_SUITE_BEGIN("redis: settings");

TEST_CASE_FIXTURE(node_fixture, "CONFIG SET replicates all parameters except those of the machine") {
  CHECK(send(first, "CONFIG SET MAXMEMORY 1gb maxclients 50 lua-time-limit 7 hash-max-ziplist-value 1kb") ==
        "OK");
  CHECK(replica.run(cluster::by_node(cluster::get_settings{})) ==
        R"({"busy-reply-threshold" "7" "hash-max-listpack-value" "1kb" "maxmemory" "1073741824"})");
  CHECK(server().settings().busy_threshold_ms == 7);
  CHECK(send(second, "CONFIG GET maxclients hash-max-*-value") ==
        R"(["maxclients" "50" "hash-max-listpack-value" "1024" "hash-max-ziplist-value" "1024"])");
}

TEST_CASE_FIXTURE(node_fixture, "one invalid parameter cancels the whole CONFIG SET") {
  for (const std::string invalid : {"timeout -1", "hz x", "maxmemory 2", "maxmemory-policy allkeys-lru",
                                    "max-request-memory 1", "latency-tracking-info-percentiles 101"}) {
    CAPTURE(invalid);
    CHECK(
        send(first, "CONFIG SET maxmemory 1 maxclients 50 " + invalid).starts_with("ERR CONFIG SET failed"));
  }
  CHECK(send(first, "CONFIG GET maxmemory maxclients") == R"(["maxclients" "10000" "maxmemory" "0"])");
  CHECK(send(first, "CONFIG SET maxmemory-policy noeviction") == "OK");
}

TEST_CASE_FIXTURE(redis_fixture, "CONFIG SET changes no local parameter if the replicated ones fail") {
  answers_settings = false;
  CHECK(send("CONFIG SET maxclients 50 maxmemory 1\r\nCONFIG GET maxclients\r\n") == "");
  CHECK(reply("-CLUSTERDOWN\r\n") == "-CLUSTERDOWN\r\n*2\r\n$10\r\nmaxclients\r\n$5\r\n10000\r\n");
}

TEST_CASE_FIXTURE(node_fixture,
                  "CONFIG SET in a transaction takes effect if, and only if, the transaction does") {
  CHECK(send(first, "WATCH k;SET k 1;MULTI;CONFIG SET timeout 5;EXEC").ends_with("nil"));
  CHECK(replica.run(cluster::by_node(cluster::get_settings{})) == "{}");
  CHECK(
      send(first, "MULTI;CONFIG SET timeout 6;CONFIG GET timeout;EXEC").ends_with(R"([OK ["timeout" "6"]])"));
  CHECK(send(first, "MULTI;EVAL return(1) 0;CONFIG SET timeout 7;EXEC").ends_with("[1 OK]"));
  CHECK(replica.run(cluster::by_node(cluster::get_settings{})) == R"({"timeout" "7"})");
}

TEST_CASE_FIXTURE(redis_fixture, "a node that is loading reports no cluster-wide setting") {
  loading.emplace();
  report_status();
  CHECK(send("CONFIG GET maxmemory\r\n").starts_with("-LOADING"));
  CHECK(send("CONFIG SET timeout 1\r\n").starts_with("-LOADING"));
  CHECK(send("INFO memory\r\n").find("maxmemory:") == std::string::npos);
  CHECK(send("CONFIG GET databases\r\n").ends_with("16\r\n"));
}

TEST_CASE_FIXTURE(node_fixture, "the statistics count each command of a transaction") {
  send(first, "MULTI;SET k v;LPUSH k x;EXEC;CONFIG SET maxmemory 1;SET k w");
  const auto info = send(first, "INFO commandstats errorstats latencystats");
  for (const auto* text :
       {"cmdstat_set:calls=1,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=0",
        "cmdstat_lpush:calls=1,usec=0,usec_per_call=0.00,rejected_calls=0,failed_calls=1",
        "errorstat_WRONGTYPE:count=1", "latency_percentiles_usec_lpush:p50=1.000,p99=1.000,p99.9=1.000"})
    CHECK_MESSAGE(info.find(text) != std::string::npos, info);
}

TEST_SUITE_END();

} // namespace troupe::test::config_commands
