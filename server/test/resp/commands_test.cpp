#include "server/test/resp/redis_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::resp_commands_test {

namespace {

struct golden_reply {
  const char* input;
  const char* reply;
};

/// Recorded from Redis 7.0.15, each on a new connection. The READONLY reply is Valkey's.
constexpr golden_reply golden_replies[] = {
    {"get\r\n", "-ERR wrong number of arguments for 'get' command\r\n"},
    {"GeT a b\r\n", "-ERR wrong number of arguments for 'get' command\r\n"},
    {"foo\r\n", "-ERR unknown command 'foo', with args beginning with: \r\n"},
    {"foo a b\r\n", "-ERR unknown command 'foo', with args beginning with: 'a' 'b' \r\n"},
    {"''\r\n", "-ERR unknown command '', with args beginning with: \r\n"},
    {"*1\r\n$5\r\nf\r\noo\r\n", "-ERR unknown command 'f  oo', with args beginning with: \r\n"},
    {"client\r\n", "-ERR wrong number of arguments for 'client' command\r\n"},
    {"client foO x\r\n", "-ERR unknown subcommand 'foO'. Try CLIENT HELP.\r\n"},
    {"client id 3\r\n", "-ERR wrong number of arguments for 'client|id' command\r\n"},
    {"PING a b\r\n", "-ERR wrong number of arguments for 'ping' command\r\n"},
    {"PING a\r\n", "$1\r\na\r\n"},
    {"QUIT a b\r\n", "+OK\r\n"},
    {"SELECT 16\r\n", "-ERR DB index is out of range\r\n"},
    {"SELECT -1\r\n", "-ERR DB index is out of range\r\n"},
    {"SELECT a\r\n", "-ERR value is not an integer or out of range\r\n"},
    {"SELECT 99999999999\r\n",
     "-ERR value is out of range, value must between -2147483648 and 2147483647\r\n"},
    {"AUTH x\r\n",
     "-ERR AUTH <password> called without any password configured for the default user. Are you sure "
     "your configuration is correct?\r\n"},
    {"AUTH a b\r\n", "-WRONGPASS invalid username-password pair or user is disabled.\r\n"},
    {"AUTH default b\r\n", "+OK\r\n"},
    {"AUTH default b c\r\n", "-ERR syntax error\r\n"},
    {"HELLO 1\r\n", "-NOPROTO unsupported protocol version\r\n"},
    {"HELLO x\r\n", "-ERR Protocol version is not an integer or out of range\r\n"},
    {"HELLO 3 foo\r\n", "-ERR Syntax error in HELLO option 'foo'\r\n"},
    {"HELLO 3 AUTH a\r\n", "-ERR Syntax error in HELLO option 'AUTH'\r\n"},
    {"CLIENT SETNAME \"a b\"\r\n",
     "-ERR Client names cannot contain spaces, newlines or special characters.\r\n"},
    {"CLIENT SETNAME a\r\nCLIENT GETNAME\r\n", "+OK\r\n$1\r\na\r\n"},
    {"CLIENT SETNAME ''\r\nCLIENT GETNAME\r\n", "+OK\r\n$-1\r\n"},
    {"CLIENT LIST TYPE foo\r\n", "-ERR Unknown client type 'foo'\r\n"},
    {"CLIENT LIST ID x\r\n", "-ERR Invalid client ID\r\n"},
    {"CLIENT LIST foo\r\n", "-ERR syntax error\r\n"},
    {"CLIENT KILL 1.1.1.1:1\r\n", "-ERR No such client\r\n"},
    {"CLIENT KILL ID 9999\r\n", ":0\r\n"},
    {"CLIENT KILL ID x\r\n", "-ERR client-id should be greater than 0\r\n"},
    {"CLIENT KILL FOO x\r\n", "-ERR syntax error\r\n"},
    {"CLIENT KILL USER x\r\n", "-ERR No such user 'x'\r\n"},
    {"CLIENT REPLY x\r\n", "-ERR syntax error\r\n"},
    {"CLIENT PAUSE x\r\n", "-ERR timeout is not an integer or out of range\r\n"},
    {"CLIENT PAUSE -1\r\n", "-ERR timeout is negative\r\n"},
    {"CLIENT PAUSE 10 FOO\r\n", "-ERR CLIENT PAUSE mode must be WRITE or ALL\r\n"},
    {"CONFIG SET foo bar\r\n", "-ERR Unknown option or number of arguments for CONFIG SET - 'foo'\r\n"},
    {"CONFIG SET maxclients abc\r\n",
     "-ERR CONFIG SET failed (possibly related to argument 'maxclients') - argument "
     "couldn't be parsed into an integer\r\n"},
    {"CONFIG SET maxclients 0\r\n",
     "-ERR CONFIG SET failed (possibly related to argument 'maxclients') - argument "
     "must be between 1 and 4294967295 inclusive\r\n"},
    {"CONFIG SET databases 3\r\n",
     "-ERR CONFIG SET failed (possibly related to argument 'databases') - can't set "
     "immutable config\r\n"},
    {"CONFIG SET maxclients 1 maxclients 2\r\n",
     "-ERR CONFIG SET failed (possibly related to argument 'maxclients') "
     "- duplicate parameter\r\n"},
    {"CONFIG SET maxmemory 1xb\r\n",
     "-ERR CONFIG SET failed (possibly related to argument 'maxmemory') - argument "
     "must be a memory value\r\n"},
    {"CONFIG SET maxmemory-clients 1mb\r\nCONFIG GET maxmemory-clients\r\n",
     "+OK\r\n*2\r\n$17\r\nmaxmemory-clients\r\n$7\r\n1048576\r\n"},
    {"CONFIG GET foo\r\n", "*0\r\n"},
    {"COMMAND GETKEYS foo a\r\n", "-ERR Invalid command specified\r\n"},
    {"COMMAND GETKEYS get a b\r\n", "-ERR Invalid number of arguments specified for command\r\n"},
    {"COMMAND GETKEYS ping a\r\n", "-ERR The command has no key arguments\r\n"},
    {"COMMAND GETKEYS mset a b c d\r\n", "*2\r\n$1\r\na\r\n$1\r\nc\r\n"},
    {"COMMAND GETKEYS eval x 2 a b c\r\n", "*2\r\n$1\r\na\r\n$1\r\nb\r\n"},
    {"COMMAND GETKEYS eval x 0\r\n", "*0\r\n"},
    {"COMMAND GETKEYS eval x 5 a\r\n", "*0\r\n"},
    {"COMMAND LIST a\r\n", "-ERR syntax error\r\n"},
    {"COMMAND DOCS foo\r\n", "*0\r\n"},
    {"SLOWLOG GET -2\r\n", "-ERR count should be greater than or equal to -1\r\n"},
    {"WAIT a 0\r\n", "-ERR value is not an integer or out of range\r\n"},
    {"WAIT 0 -1\r\n", "-ERR timeout is negative\r\n"},
    {"ROLE\r\n", "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n"},
    {"CLUSTER KEYSLOT a\r\n", "-ERR This instance has cluster support disabled\r\n"},
    {"READONLY\r\n", "+OK\r\n"},
    {"BGSAVE foo\r\n", "-ERR syntax error\r\n"},
    {"INFO foo\r\n", "$0\r\n\r\n"},
};

} // namespace

TEST_SUITE_BEGIN("redis: commands");

TEST_CASE("replies and errors match Redis") {
  for (const auto& golden : golden_replies) {
    redis_fixture fixture;
    CAPTURE(golden.input);
    CHECK(fixture.send(golden.input) == golden.reply);
  }
}

TEST_CASE_FIXTURE(redis_fixture, "TIME returns the server's cached time") {
  advance(std::chrono::microseconds(42));
  CHECK(send("TIME\r\n") == "*2\r\n$10\r\n1700000000\r\n$2\r\n42\r\n");
}

// ---- other clients

TEST_CASE_FIXTURE(redis_fixture, "CLIENT LIST has a line for each client") {
  connect();
  advance(std::chrono::seconds(5));
  const auto list = send("CLIENT SETNAME me\r\nSELECT 4\r\nCLIENT LIST\r\n");
  CHECK(list.find(
            "\nid=1 addr=127.0.0.1:50001 laddr=127.0.0.1:6379 fd=-1 name=me age=5 idle=0 flags=N db=4 ") !=
        std::string::npos);
  CHECK(
      list.find("\nid=2 addr=127.0.0.1:50002 laddr=127.0.0.1:6379 fd=-1 name= age=5 idle=5 flags=N db=0 ") !=
      std::string::npos);
  CHECK(send("CLIENT LIST ID 2\r\n").find("id=1") == std::string::npos);
}

TEST_CASE_FIXTURE(redis_fixture,
                  "CLIENT KILL closes other clients immediately, and the caller after the reply") {
  resp::connection& other = connect();
  CHECK(send("CLIENT KILL TYPE normal\r\n") == ":1\r\n");
  CHECK(other.is_finished());
  CHECK(was_woken(other));
  CHECK_FALSE(client.is_finished());
  CHECK(send("CLIENT KILL 127.0.0.1:50001\r\n") == "+OK\r\n");
  CHECK(client.is_finished());
}

TEST_CASE_FIXTURE(redis_fixture, "MONITOR shows the commands of other clients, but no passwords") {
  resp::connection& other = connect();
  CHECK(send("MONITOR\r\n") == "+OK\r\n");
  send(other, "SELECT 3\r\nset a \"b \\x01\\n\"\r\nAUTH x y\r\nHELLO 2 AUTH default x\r\n");
  CHECK(was_woken(client));
  reply("+OK\r\n");
  CHECK(read(client) ==
        "+1700000000.000000 [3 127.0.0.1:50002] \"SELECT\" \"3\"\r\n"
        "+1700000000.000000 [3 127.0.0.1:50002] \"set\" \"a\" \"b \\x01\\n\"\r\n"
        "+1700000000.000000 [3 127.0.0.1:50002] \"AUTH\" \"(redacted)\" \"(redacted)\"\r\n"
        "+1700000000.000000 [3 127.0.0.1:50002] \"HELLO\" \"2\" \"AUTH\" \"(redacted)\" \"(redacted)\"\r\n");
}

TEST_CASE_FIXTURE(redis_fixture, "CLIENT PAUSE delays data commands and preserves their order") {
  resp::connection& other = connect();
  send("CLIENT PAUSE 100 WRITE\r\n");
  CHECK(send(other, "GET a\r\nSET a 1\r\nPING\r\n") == "");
  CHECK(submitted() == "GET a\n");
  CHECK_FALSE(other.wants_input());
  advance(std::chrono::milliseconds(99));
  reply(":1\r\n");
  CHECK(submitted() == "");
  advance(std::chrono::milliseconds(1));
  CHECK(submitted() == "SET a 1\n");
  CHECK(other.wants_input());
  CHECK(was_woken(other));
  CHECK(reply("+OK\r\n") == "+OK\r\n+PONG\r\n");

  send("CLIENT PAUSE 100000\r\n");
  send(other, "MULTI\r\nGET a\r\nEXEC\r\n");
  CHECK(submitted() == "");
  send("CLIENT UNPAUSE\r\n");
  CHECK(submitted() == "exec; GET a\n");
}

TEST_CASE_FIXTURE(redis_fixture, "overlapping pauses keep the later deadline and the stricter mode") {
  CHECK(
      send("MULTI\r\nCLIENT PAUSE 100 ALL\r\nCLIENT PAUSE 10 WRITE\r\nEXEC\r\n").ends_with("+OK\r\n+OK\r\n"));
  advance(std::chrono::milliseconds(50));
  send("GET a\r\n");
  CHECK(submitted() == "");
  advance(std::chrono::milliseconds(50));
  CHECK(submitted() == "GET a\n");
}

TEST_CASE_FIXTURE(redis_fixture, "idle clients are closed after the configured timeout") {
  advance(std::chrono::hours(1));
  CHECK_FALSE(client.is_finished());
  send("CONFIG SET timeout 60\r\nGET a\r\n");
  advance(std::chrono::seconds(61));
  CHECK_FALSE(client.is_finished()); // a client with a pending reply is not idle
  reply(":1\r\n");
  advance(std::chrono::seconds(2));
  CHECK_FALSE(client.is_finished()); // the timeout counts from the reply
  advance(std::chrono::seconds(61));
  CHECK(client.is_finished());
}

TEST_CASE_FIXTURE(redis_fixture, "a paused client is not idle") {
  send("CONFIG SET timeout 60\r\nCLIENT PAUSE 100000\r\nGET a\r\n");
  advance(std::chrono::seconds(61));
  CHECK(client.input.is_paused());
}

// ---- statistics

TEST_CASE_FIXTURE(redis_fixture, "INFO reflects earlier commands in the pipeline") {
  CHECK(send("SET a 1\r\nINFO keyspace\r\n") == "");
  stats.keyspace[0].keys = 1;
  CHECK(reply("+OK\r\n") == "+OK\r\n$44\r\n# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0\r\n\r\n");
}

TEST_CASE_FIXTURE(redis_fixture, "INFO counts commands, errors and clients") {
  send("GET a\r\nGET\r\nFOO\r\n");
  advance(std::chrono::microseconds(50));
  reply("-WRONGTYPE no\r\n");
  const auto info = send("INFO all\r\n");
  for (const auto* line :
       {"redis_version:7.2.4", "connected_clients:1", "role:master", "total_error_replies:3",
        "cmdstat_get:calls=1,usec=50,usec_per_call=50.00,rejected_calls=1,failed_calls=1",
        "errorstat_ERR:count=2", "errorstat_WRONGTYPE:count=1"}) {
    CAPTURE(line);
    CHECK(info.find(std::string("\r\n") + line + "\r\n") != std::string::npos);
  }
  CHECK(send("CONFIG RESETSTAT\r\nINFO errorstats\r\n") == "+OK\r\n$14\r\n# Errorstats\r\n\r\n");
}

TEST_CASE_FIXTURE(redis_fixture, "SLOWLOG records the arguments, shortened as in Redis") {
  send("GET fast\r\n");
  reply(":1\r\n");
  send("MSET key value key value\r\n");
  advance(std::chrono::milliseconds(10));
  reply("+OK\r\n");
  CHECK(send("SLOWLOG LEN\r\n") == ":1\r\n");
  CHECK(send("SLOWLOG GET\r\n") ==
        "*1\r\n*6\r\n:0\r\n:1700000000\r\n:10000\r\n*5\r\n$4\r\nMSET\r\n$3\r\nkey\r\n"
        "$5\r\nvalue\r\n$3\r\nkey\r\n$5\r\nvalue\r\n$15\r\n127.0.0.1:50001\r\n$0\r\n\r\n");
  CHECK(send("SLOWLOG RESET\r\nSLOWLOG GET\r\n") == "+OK\r\n*0\r\n");
  const std::string long_argument(129, 'x');
  const auto shown = resp::abbreviate_command(std::vector<std::string_view>(33, long_argument));
  CHECK(shown.size() == 32);
  CHECK(shown.front() == std::string(128, 'x') + "... (1 more bytes)");
  CHECK(shown.back() == "... (2 more arguments)");
}

TEST_CASE_FIXTURE(redis_fixture, "SLOWLOG does not record passwords") {
  send("CONFIG SET slowlog-log-slower-than 0\r\nAUTH default hidden\r\nAUTH hidden\r\nHELLO 2 AUTH hidden "
       "hidden\r\n");
  const auto log = send("SLOWLOG GET\r\n");
  CHECK(log.find("AUTH") != std::string::npos);
  CHECK(log.find("hidden") == std::string::npos);
}

// ---- COMMAND

TEST_CASE_FIXTURE(redis_fixture, "COMMAND covers store commands and local commands") {
  const auto info = send("COMMAND INFO get foo\r\n");
  CHECK(info.starts_with("*2\r\n*10\r\n$3\r\nget\r\n:2\r\n*2\r\n+readonly\r\n+fast\r\n:1\r\n:1\r\n:1\r\n"
                         "*3\r\n+@read\r\n+@string\r\n+@fast\r\n*0\r\n"
                         "*1\r\n*6\r\n$5\r\nflags\r\n*2\r\n+RO\r\n+access\r\n"));
  CHECK(info.ends_with("*0\r\n$-1\r\n"));
  const auto list = send("COMMAND LIST FILTERBY PATTERN *m*\r\n");
  CHECK(list.find("$4\r\nmset\r\n") != std::string::npos);
  CHECK(list.find("$7\r\nmonitor\r\n") != std::string::npos);
  CHECK(list.find("$3\r\nget\r\n") == std::string::npos);
  CHECK(send("COMMAND DOCS set\r\n").find("$3\r\nGET\r\n") != std::string::npos);
}

TEST_CASE_FIXTURE(redis_fixture, "a container can have both store and local subcommands") {
  send("MEMORY USAGE a\r\n");
  CHECK(submitted() == "MEMORY USAGE a\n");
  reply(":1\r\n");
  CHECK(send("MEMORY PURGE\r\n") == "+OK\r\n");
  const auto help = send("memory help\r\n");
  CHECK(help.find("+USAGE key [SAMPLES count]\r\n") != std::string::npos);
  CHECK(help.find("+PURGE") != std::string::npos);
}

TEST_CASE("commands: TROUPE TRACE delays its reply and later ones until the trace is written") {
  redis_fixture fixture;
  CHECK(fixture.send("TROUPE TRACE 0\r\n").starts_with("-ERR duration must be between"));
  CHECK(fixture.send("TROUPE TRACE 5\r\nPING\r\n") == "");
  REQUIRE(fixture.traces.size() == 1);
  CHECK(fixture.traces[0].length == std::chrono::seconds(5));
  resp::on_reply(fixture.server, fixture.client, fixture.traces[0].key.ticket, {"*0\r\n"});
  CHECK(fixture.read(fixture.client) == "*0\r\n+PONG\r\n");
}

TEST_CASE_FIXTURE(redis_fixture, "the last voter cannot be removed") {
  auto& members = status.members;
  members.resize(2);
  members[0].name = "alpha";
  members[0].role = resp::member_role::voter;
  members[1].role = resp::member_role::learner;
  CHECK(send("TROUPE REMOVE alpha\r\n").starts_with("-ERR cannot remove the last voter"));
  members[1].role = resp::member_role::voter;
  CHECK(send("TROUPE REMOVE alpha\r\n").empty());
  CHECK(pending_count() == 1);
}

TEST_CASE_FIXTURE(redis_fixture, "long names are counted as client memory, or truncated") {
  const std::string name(5'000, 'x');
  send("CLIENT SETNAME " + name + "\r\n");
  CHECK(client.memory_usage() >= name.size());
  send("GET k\r\n");
  reply('-' + name + "\r\n");
  CHECK(send("INFO errorstats\r\n").size() < name.size());
}

TEST_CASE_FIXTURE(redis_fixture, "TROUPE JOIN names its replacement") {
  CHECK(send("TROUPE JOIN beta b:1 3\r\n").find("--initial-cluster") != std::string::npos);
}

TEST_CASE_FIXTURE(redis_fixture, "COMMAND INFO and DOCS accept at most 1000 names") {
  std::string names;
  for (int n = 0; n < 1'001; ++n)
    names += " ping";
  CHECK(send("COMMAND DOCS" + names + "\r\n").starts_with("-ERR too many command names"));
  CHECK(send("COMMAND INFO" + names + "\r\n").starts_with("-ERR too many command names"));
}

} // namespace troupe::test::resp_commands_test
