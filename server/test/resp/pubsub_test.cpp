#include "server/resp/limits.hpp"
#include "server/test/resp/redis_fixture.hpp"

#include <doctest/doctest.h>

namespace troupe::test::pubsub_test {

namespace {

/// Encodes a RESP2 array. Write integers as `:1`.
std::string array(std::initializer_list<std::string> parts) {
  auto text = "*" + std::to_string(parts.size()) + "\r\n";
  for (const auto& part : parts)
    text +=
        part.starts_with(':') ? part + "\r\n" : "$" + std::to_string(part.size()) + "\r\n" + part + "\r\n";
  return text;
}

/// A subscriber and a second client.
class two_clients : public redis_fixture {
 public:
  resp::connection& other = connect();
};

} // namespace

TEST_SUITE_BEGIN("redis: pubsub");

TEST_CASE_FIXTURE(two_clients, "subscribers receive published messages") {
  CHECK(send("SUBSCRIBE a b a\r\n") ==
        array({"subscribe", "a", ":1"}) + array({"subscribe", "b", ":2"}) + array({"subscribe", "a", ":2"}));
  CHECK(send(other, "PSUBSCRIBE ? x*\r\n") ==
        array({"psubscribe", "?", ":1"}) + array({"psubscribe", "x*", ":2"}));
  was_woken(other);
  CHECK(publish("a", "hello") == 2);
  CHECK(read(client) == array({"message", "a", "hello"}));
  CHECK(read(other) == array({"pmessage", "?", "a", "hello"}));
  CHECK(was_woken(other));
  CHECK(send("UNSUBSCRIBE a c\r\n") == array({"unsubscribe", "a", ":1"}) + array({"unsubscribe", "c", ":1"}));
  CHECK(publish("a", "hello") == 1);
  CHECK(publish("abc", "hello") == 0);
}

TEST_CASE_FIXTURE(two_clients, "shard channels have their own namespace") {
  CHECK(send("SSUBSCRIBE a\r\n") == array({"ssubscribe", "a", ":1"}));
  send(other, "PSUBSCRIBE *\r\n");
  CHECK(publish("a", "x", true) == 1);
  CHECK(publish("a", "y") == 1);
  CHECK(read(client) == array({"smessage", "a", "x"}));
  CHECK(send("SUNSUBSCRIBE\r\n") == array({"sunsubscribe", "a", ":0"}));
  CHECK(publish("a", "x", true) == 0);
}

TEST_CASE_FIXTURE(redis_fixture, "RESP2 subscriber mode restricts commands and formats PING as a message") {
  send("SUBSCRIBE a\r\n");
  CHECK(send("GET a\r\n") == "-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT "
                             "/ RESET are allowed in this context\r\n");
  CHECK(send("PING\r\nPING x\r\n") == array({"pong", ""}) + array({"pong", "x"}));
  CHECK(send("UNSUBSCRIBE\r\nPING\r\nUNSUBSCRIBE\r\n") ==
        array({"unsubscribe", "a", ":0"}) + "+PONG\r\n*3\r\n$11\r\nunsubscribe\r\n$-1\r\n:0\r\n");
  send("SUBSCRIBE a\r\n");
  CHECK(send("RESET\r\nPING\r\n") == "+RESET\r\n+PONG\r\n");
  CHECK(publish("a", "x") == 0);
}

TEST_CASE_FIXTURE(redis_fixture, "RESP3 delivers messages as pushes, independently of replies") {
  send("HELLO 3\r\n");
  CHECK(send("SUBSCRIBE a\r\nPING\r\n") == ">3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n+PONG\r\n");
  send("GET k\r\n");
  publish("a", "x");
  CHECK(read(client) == ">3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nx\r\n");
  CHECK(reply("_\r\n") == "_\r\n");
}

TEST_CASE_FIXTURE(redis_fixture, "no message precedes the subscription's confirmation") {
  CHECK(send("GET k\r\nSUBSCRIBE a\r\n") == "");
  CHECK(publish("a", "x") == 0);
  CHECK(reply(":1\r\n") == ":1\r\n" + array({"subscribe", "a", ":1"}));
}

TEST_CASE_FIXTURE(two_clients, "CLIENT REPLY OFF suppresses replies but not messages") {
  CHECK(send("CLIENT REPLY OFF\r\nPING\r\nSUBSCRIBE a\r\n") == array({"subscribe", "a", ":1"}));
  publish("a", "x");
  CHECK(read(client) == array({"message", "a", "x"}));
}

TEST_CASE_FIXTURE(two_clients, "PUBSUB reports the subscriptions on this node") {
  send("SUBSCRIBE ab b\r\nPSUBSCRIBE x* y*\r\nSSUBSCRIBE s\r\n");
  auto& short_lived = connect("127.0.0.1:50003");
  send(short_lived, "SUBSCRIBE b c\r\nPSUBSCRIBE x*\r\n");
  CHECK(send(other, "PUBSUB NUMSUB b\r\n") == array({"b", ":2"}));
  server.remove(short_lived);
  CHECK(send(other, "PUBSUB CHANNELS\r\nPUBSUB CHANNELS a*\r\nPUBSUB NUMSUB b c\r\nPUBSUB NUMPAT\r\n") ==
        array({"ab", "b"}) + array({"ab"}) + array({"b", ":1", "c", ":0"}) + ":2\r\n");
  CHECK(send(other, "PUBSUB SHARDCHANNELS\r\nPUBSUB SHARDNUMSUB s b\r\n") ==
        array({"s"}) + array({"s", ":1", "b", ":0"}));
  CHECK(send(other, "CLIENT LIST TYPE pubsub\r\n").find(" flags=P db=0 sub=2 psub=2 ssub=1 ") !=
        std::string::npos);
}

TEST_CASE_FIXTURE(two_clients, "keyspace notifications follow notify-keyspace-events") {
  send("PSUBSCRIBE *\r\n");
  server.channels().notify({2, "l", 'l', "lpush"}, server.settings().keyspace_events);
  CHECK(read(client) == "");
  CHECK(send(other, "CONFIG SET notify-keyspace-events lKE\r\n") == "+OK\r\n");
  server.channels().notify({2, "l", 'l', "lpush"}, server.settings().keyspace_events);
  CHECK(read(client) == array({"pmessage", "*", "__keyspace@2__:l", "lpush"}) +
                            array({"pmessage", "*", "__keyevent@2__:lpush", "l"}));
  server.channels().notify({2, "l", 'g', "del"}, server.settings().keyspace_events);
  CHECK(read(client) == "");
  for (const auto& [set, shown] : {std::pair("KA", "AK"), std::pair("$lshzxeKE", "$lshzxeKE"),
                                   std::pair("gKE", "gKE"), std::pair("KEAn", "AKE"), std::pair("''", "")}) {
    send(other, std::string("CONFIG SET notify-keyspace-events ") + set + "\r\n");
    CHECK(send(other, "CONFIG GET notify-keyspace-events\r\n") == array({"notify-keyspace-events", shown}));
  }
  CHECK(send(other, "CONFIG SET notify-keyspace-events Q\r\n").starts_with("-ERR CONFIG SET failed"));
}

TEST_CASE_FIXTURE(two_clients, "a subscriber that does not read is disconnected") {
  send("SUBSCRIBE a\r\n");
  const std::string message(resp::mebibyte, 'x');
  for (std::size_t n = 0; n < resp::pubsub_output_limit / resp::mebibyte; ++n)
    publish("a", message);
  CHECK(client.is_finished());
  CHECK_FALSE(other.is_finished());
}

TEST_CASE_FIXTURE(redis_fixture, "a subscription with an oversized name is rejected whole") {
  const std::string longest(resp::max_subscription_name_bytes, 'c');
  for (const std::string command : {"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"})
    CHECK(send(array({command, "a", longest + 'c'})).starts_with("-ERR The channel or pattern is too long"));
  CHECK(server.channels().is_empty());
  CHECK(send(array({"SUBSCRIBE", longest})).ends_with(":1\r\n"));
}

TEST_CASE_FIXTURE(two_clients, "a pattern that takes too long to match disconnects only its subscribers") {
  const std::string channel(30'000, 'a');
  send(array({"PSUBSCRIBE", '*' + std::string(15'000, 'a') + 'b'}));
  send(other, "PSUBSCRIBE a*\r\n");
  CHECK(publish(channel, "hello") == 1);
  CHECK(client.is_closed());
  CHECK(read(other) == array({"pmessage", "a*", channel, "hello"}));
}

TEST_CASE_FIXTURE(two_clients, "the channels of PUBSUB CHANNELS share one limit for matching") {
  for (const char suffix : {'1', '2', '3'})
    send(array({"SUBSCRIBE", std::string(5'000, 'a') + suffix}));
  CHECK(send(other, array({"PUBSUB", "CHANNELS", '*' + std::string(2'500, 'a') + 'b'})) ==
        "-ERR this pattern takes too long to match\r\n");
}

} // namespace troupe::test::pubsub_test
