#include "server/test/resp/node_fixture.hpp"
#include "server/test/resp/redis_fixture.hpp"

namespace troupe::test::config_commands {

TEST_SUITE_BEGIN("redis: settings");

TEST_CASE_FIXTURE(node_fixture, "CONFIG SET replicates all parameters except those of the machine") {
  CHECK(send(first, "CONFIG SET MAXMEMORY 1gb maxclients 50 lua-time-limit 7 hash-max-ziplist-value 1kb") ==
        "OK");
  CHECK(run_remote(cluster::by_node(cluster::get_settings{})) ==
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
  CHECK(run_remote(cluster::by_node(cluster::get_settings{})) == "{}");
  CHECK(
      send(first, "MULTI;CONFIG SET timeout 6;CONFIG GET timeout;EXEC").ends_with(R"([OK ["timeout" "6"]])"));
  CHECK(send(first, "MULTI;EVAL return(1) 0;CONFIG SET timeout 7;EXEC").ends_with("[1 OK]"));
  CHECK(run_remote(cluster::by_node(cluster::get_settings{})) == R"({"timeout" "7"})");
}

TEST_CASE_FIXTURE(node_fixture, "a node does not promise dumps, log lines or samples that never come") {
  for (const std::string command : {"SAVE", "BGSAVE", "BGREWRITEAOF", "CONFIG SET save '60 1'"})
    CHECK_MESSAGE(send(first, command).find("with --in-memory") != std::string::npos, command);
  CHECK(send(first, "CONFIG SET loglevel debug").ends_with("--log-level"));
  CHECK(send(first, "CONFIG SET latency-monitor-threshold 100").starts_with("ERR"));
  CHECK(send(first, "CONFIG SET save '' loglevel notice latency-monitor-threshold 0") == "OK");
}

TEST_CASE_FIXTURE(redis_fixture, "a node that is loading reports no cluster-wide setting") {
  loading.emplace();
  status.condition = cluster::member_condition::loading;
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

TEST_CASE_FIXTURE(node_fixture, "each class of client-output-buffer-limit is set and replicated by itself") {
  CHECK(send(second, "CONFIG GET client-output-buffer-limit")
            .ends_with(R"("normal 268435456 0 0 slave 268435456 67108864 60 pubsub 33554432 8388608 60"])"));
  hold();
  send(first, "CONFIG SET client-output-buffer-limit 'PubSub 256mb 0 0'");
  send(third, "CONFIG SET client-output-buffer-limit 'replica 1 2 3 normal 0 1k 5'");
  step();
  step();
  CHECK(run_remote(cluster::by_node(cluster::get_settings{})).find(R"(pubsub" "268435456 0 0")") !=
        std::string::npos);
  CHECK(resp::find_parameter("client-output-buffer-limit")->value(server().settings()) ==
        "normal 0 1000 5 slave 1 2 3 pubsub 268435456 0 0");
}

TEST_CASE_FIXTURE(node_fixture, "a limit of clients that cannot be set is refused with the reason") {
  const std::pair<std::string, std::string> refusals[] = {
      {"client-output-buffer-limit 'pubsub 1'", "Wrong number of arguments"},
      {"client-output-buffer-limit 'pubsub 1 1 1 master 1 1 1'", "Invalid client class"},
      {"client-output-buffer-limit 'pubsub 1 1 -1'", "Error in hard, soft or soft_seconds"},
      {"client-query-buffer-limit 1kb", "at least 1048576"},
      {"proto-max-bulk-len 512mb", "must fit into one log entry"},
      {"maxmemory-clients 101%", "less or equal to 100"},
      {"tcp-keepalive 60", "only '300' is supported"}};
  for (const auto& [change, reason] : refusals) {
    const auto reply = send(first, "CONFIG SET " + change);
    CHECK_MESSAGE(reply.find(reason) != std::string::npos, reply);
  }
  CHECK(run_remote(cluster::by_node(cluster::get_settings{})) == "{}");
}

TEST_CASE_FIXTURE(node_fixture, "maxmemory-clients can be a share of maxmemory") {
  CHECK(send(first, "CONFIG SET maxmemory-clients 5%;CONFIG GET maxmemory-clients") ==
        R"(OK; ["maxmemory-clients" "5%"])");
  CHECK(server().settings().client_memory_limit() == 0);
  send(first, "CONFIG SET maxmemory 100m");
  CHECK(server().settings().client_memory_limit() == 5'000'000);
}

TEST_SUITE_END();

} // namespace troupe::test::config_commands
