// The typed outcomes of replies, as the statistics show them.

#include "server/test/resp/node_fixture.hpp"

#include <doctest/doctest.h>

namespace outcomes_tests {

using namespace troupe;

struct counting_node : test::node_fixture {
  /// Such as `ERR=1 WRONGTYPE=2`.
  std::string errors() {
    std::string text;
    for (const auto& [code, count] : server().statistics().errors_by_code)
      text += (text.empty() ? "" : " ") + code + "=" + std::to_string(count);
    return text;
  }
  const resp::command_statistics& counters(std::string_view name) {
    return server().commands().find(name)->statistics;
  }
};

TEST_SUITE_BEGIN("redis: outcomes");

TEST_CASE_FIXTURE(counting_node, "a script fails only if its whole reply is an error") {
  send(first, R"(EVAL "return {err='MINE no'}" 0;EVAL_RO "return {err='READ no'}" 0)");
  send(first, R"(EVAL "return {{err='NESTED no'}}" 0;EVAL "return '-TEXT'" 0)");
  send(first, R"(EVAL "redis.pcall('INCR') return 1" 0)");
  CHECK(errors() == "MINE=1 READ=1");
  CHECK(counters("EVAL").calls == 4);
  CHECK(counters("EVAL").failed == 1);
}

TEST_CASE_FIXTURE(counting_node, "each failure in a mixed transaction counts for its own command") {
  send(first, R"(MULTI;PING;SET k v;SELECT 99;LPUSH k x;EVAL "return {err='MINE no'}" 0;GET k;EXEC)");
  CHECK(errors() == "ERR=1 MINE=1 WRONGTYPE=1");
  for (const auto* const name : {"SELECT", "LPUSH", "EVAL"})
    CHECK_MESSAGE(counters(name).failed == 1, name);
  for (const auto* const name : {"PING", "SET", "GET", "EXEC"})
    CHECK_MESSAGE((counters(name).calls == 1 && counters(name).failed == 0), name);
}

TEST_CASE_FIXTURE(counting_node, "a transaction of local commands counts their failures") {
  send(first, "MULTI;SELECT 99;PING;EXEC");
  CHECK(errors() == "ERR=1");
  CHECK(counters("SELECT").failed == 1);
  CHECK(counters("PING").calls == 1);
}

TEST_CASE_FIXTURE(counting_node, "an aborted transaction runs no local command, with or without a script") {
  for (const std::string command : {"GET k", R"(EVAL "return 1" 0)"}) {
    send(first, "WATCH k");
    send(second, "SET k v");
    send(first, "MULTI;CLIENT SETNAME changed;" + command);
    receive(first, "EXEC\n");
    CHECK(read_bytes(first) == "*-1\r\n");
    CHECK(connection(first).session.name.empty());
  }
  CHECK(errors().empty());
}

TEST_CASE_FIXTURE(counting_node, "commands that have no reply of their own are counted") {
  const std::string names[] = {"SUBSCRIBE",   "PSUBSCRIBE",   "SSUBSCRIBE",
                               "UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE"};
  for (const auto& name : names) {
    send(first, name + " a b");
    CHECK_MESSAGE(counters(name).calls == 1, name);
  }
  CHECK(send(first, "CLIENT REPLY OFF") == "");
  CHECK(send(second, "CLIENT LIST").find("tot-cmds=7") != std::string::npos);
}

TEST_SUITE_END();

} // namespace outcomes_tests
