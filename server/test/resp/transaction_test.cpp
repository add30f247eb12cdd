#include "server/resp/limits.hpp"
#include "server/test/resp/redis_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::transaction_test {

TEST_SUITE_BEGIN("redis: transactions");

TEST_CASE_FIXTURE(redis_fixture, "a transaction is submitted as one command") {
  CHECK(send("MULTI\r\nSET a 1\r\nGET a\r\nEXEC\r\nGET b\r\n") == "+OK\r\n+QUEUED\r\n+QUEUED\r\n");
  CHECK(submitted() == "exec; SET a 1; GET a\nGET b\n");
  CHECK(reply("*2\r\n+OK\r\n$1\r\n1\r\n") == "*2\r\n+OK\r\n$1\r\n1\r\n");
}

TEST_CASE_FIXTURE(redis_fixture, "a transaction without store commands submits no request") {
  CHECK(send("MULTI\r\nEXEC\r\n") == "+OK\r\n*0\r\n");
  CHECK(send("MULTI\r\nPING\r\nECHO a\r\nEXEC\r\n") ==
        "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+PONG\r\n$1\r\na\r\n");
  CHECK(submitted() == "");
}

TEST_CASE_FIXTURE(redis_fixture, "the replies of local commands are merged in order") {
  send("MULTI\r\nPING\r\nSET a 1\r\nSELECT 5\r\nMSET b 2 c 3\r\nSELECT 99\r\nGET b\r\nEXEC\r\nGET d\r\n");
  CHECK(submitted() == "exec; SET a 1; db5 MSET b 2 c 3; db5 GET b\n");
  CHECK(reply("*3\r\n+OK\r\n+OK\r\n$1\r\n2\r\n") ==
        "*6\r\n+PONG\r\n+OK\r\n+OK\r\n+OK\r\n-ERR DB index is out of range\r\n$1\r\n2\r\n");
  CHECK(submitted() == "db5 GET d\n"); // delayed until the selected database was known
}

TEST_CASE_FIXTURE(redis_fixture, "an aborted transaction does not run its local commands") {
  send("WATCH a\r\n");
  reply("*1\r\n:7\r\n");
  send("MULTI\r\nSELECT 5\r\nSET a 1\r\nEXEC\r\nGET d\r\n");
  submitted();
  CHECK(reply("*-1\r\n") == "*-1\r\n");
  CHECK(submitted() == "GET d\n");
}

TEST_CASE_FIXTURE(redis_fixture, "a command that cannot be queued aborts the transaction") {
  CHECK(send("MULTI\r\nSET a 1\r\nFOO\r\nEXEC\r\nEXEC\r\n") ==
        "+OK\r\n+QUEUED\r\n-ERR unknown command 'FOO', with args beginning with: \r\n"
        "-EXECABORT Transaction discarded because of previous errors.\r\n-ERR EXEC without MULTI\r\n");
  CHECK(send("MULTI\r\nGET\r\nDISCARD\r\nMULTI\r\nSAVE\r\nEXEC\r\n") ==
        "+OK\r\n-ERR wrong number of arguments for 'get' command\r\n+OK\r\n"
        "+OK\r\n-ERR Command not allowed inside a transaction\r\n"
        "-EXECABORT Transaction discarded because of previous errors.\r\n");
  CHECK(submitted() == "");
}

TEST_CASE_FIXTURE(redis_fixture, "MULTI and WATCH inside MULTI abort the transaction, as in Valkey") {
  CHECK(send("MULTI\r\nMULTI\r\nWATCH a\r\nEXEC\r\nDISCARD\r\n") ==
        "+OK\r\n-ERR Command not allowed inside a transaction\r\n-ERR Command not allowed inside a "
        "transaction\r\n"
        "-EXECABORT Transaction discarded because of previous errors.\r\n-ERR DISCARD without MULTI\r\n");
}

TEST_CASE_FIXTURE(redis_fixture, "EXEC submits the versions of the watched keys") {
  CHECK(send("WATCH a b\r\nGET a\r\n") == "");
  CHECK(submitted() == "read versions a b\n"); // GET is delayed until WATCH has its versions
  CHECK(reply("*2\r\n:7\r\n:0\r\n") == "");
  CHECK(submitted() == "assign versions a b\n"); // b does not exist
  CHECK(reply("*2\r\n:7\r\n:9\r\n") == "+OK\r\n");
  CHECK(submitted() == "GET a\n");
  reply(":1\r\n");
  send("SELECT 2\r\nWATCH a\r\n");
  CHECK(submitted() == "db2 read versions a\n");
  reply("*1\r\n:8\r\n");
  send("MULTI\r\nSET a 1\r\nEXEC\r\n");
  CHECK(submitted() == "exec watching 0:a=7 0:b=9 2:a=8; db2 SET a 1\n");
  CHECK(reply("*-1\r\n") == "*-1\r\n");
  send("MULTI\r\nSET a 1\r\nEXEC\r\n");
  CHECK(submitted() == "exec; db2 SET a 1\n");
}

TEST_CASE_FIXTURE(redis_fixture, "a key that is watched twice keeps its first version") {
  send("WATCH a\r\n");
  reply("*1\r\n:7\r\n");
  send("WATCH a\r\n");
  reply("*1\r\n:8\r\n");
  submitted();
  send("MULTI\r\nEXEC\r\n");
  CHECK(submitted() == "exec watching 0:a=7\n");
}

TEST_CASE_FIXTURE(redis_fixture, "watched keys are limited by their total size") {
  constexpr std::size_t count = 200'000;
  std::string watch = "*" + std::to_string(count + 1) + "\r\n$5\r\nWATCH\r\n";
  std::string versions = "*" + std::to_string(count) + "\r\n";
  for (std::size_t n = 0; n < count; ++n) {
    watch += "$6\r\n" + std::to_string(100'000 + n) + "\r\n";
    versions += ":1\r\n";
  }
  send(watch);
  CHECK(reply(versions) == "+OK\r\n");
  const std::string key(resp::max_command_bytes - count * 30, 'x');
  CHECK(send("*2\r\n$5\r\nWATCH\r\n$" + std::to_string(key.size()) + "\r\n" + key + "\r\n")
            .starts_with("-ERR Too many keys are watched"));
}

TEST_CASE_FIXTURE(redis_fixture, "DISCARD and UNWATCH forget the watched keys") {
  for (const auto* forget : {"UNWATCH\r\n", "MULTI\r\nDISCARD\r\n"}) {
    send("WATCH a\r\n");
    reply("*1\r\n:7\r\n");
    send(forget);
    submitted();
    send("MULTI\r\nGET a\r\nEXEC\r\n");
    CHECK(submitted() == "exec; GET a\n");
    reply("*1\r\n_\r\n");
  }
}

TEST_CASE_FIXTURE(redis_fixture, "a WATCH that failed fails the next transaction, and only that") {
  send("WATCH a\r\n");
  CHECK(reply("-CLUSTERDOWN no leader\r\n") == "-CLUSTERDOWN no leader\r\n");
  CHECK(send("MULTI\r\nEXEC\r\n") == "+OK\r\n*-1\r\n");
  CHECK(send("MULTI\r\nEXEC\r\n") == "+OK\r\n*0\r\n");
}

TEST_CASE_FIXTURE(redis_fixture, "a transaction has the same size limit as a command") {
  const std::string value(resp::max_command_bytes / 2, 'x');
  const auto set = "*3\r\n$3\r\nSET\r\n$1\r\na\r\n$" + std::to_string(value.size()) + "\r\n" + value + "\r\n";
  CHECK(send("MULTI\r\n" + set) == "+OK\r\n+QUEUED\r\n");
  CHECK(send(set).starts_with("-ERR The transaction is too long"));
  CHECK(send("EXEC\r\n").starts_with("-EXECABORT"));
}

} // namespace troupe::test::transaction_test
