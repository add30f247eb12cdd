// Tests `troupe-server import` against a real redis-server.

#include "store/reply.hpp"
#include "test/app/server_support.hpp"
#include "test/store/real_redis.hpp"

#include <fmt/format.h>

#include <future>
#include <map>

using namespace troupe::test;

namespace {

command_result run_import(const std::string& arguments) { return run_server_command("import " + arguments); }

/// The arguments of a RESP request, each followed by a space.
std::string request_text(std::string_view request) {
  std::string text;
  for (auto left = troupe::store::next_token(request)->elements(); left > 0; --left)
    text += fmt::format("{} ", troupe::store::next_token(request)->text);
  return text;
}

/// Fakes a newer Redis than the installed one, for one connection.
/// @param replies  by command prefix; other commands get +OK
void serve_canned_replies(const tcp_listener& listener, const std::map<std::string, std::string>& replies) {
  const int connection = listener.accept();
  std::string input;
  for (char byte = 0; ::read(connection, &byte, 1) == 1;) {
    std::string_view unparsed = input += byte;
    if (troupe::store::next_reply(unparsed).empty())
      continue;
    const auto command = request_text(std::exchange(input, {}));
    std::string_view reply = "+OK\r\n";
    for (const auto& [prefix, canned] : replies)
      if (command.starts_with(prefix))
        reply = canned;
    ::send(connection, reply.data(), reply.size(), MSG_NOSIGNAL);
  }
  ::close(connection);
}

/// The source, the target, and the import arguments for them.
struct import_fixture {
  std::uint16_t port = tcp_listener().port();
  real_redis source{port};
  real_redis::client redis{source};
  server_process server;
  std::string arguments;

  import_fixture() {
    server.start();
    arguments = fmt::format("127.0.0.1:{} --to 127.0.0.1:{}", port, server.port());
  }
  std::string call(const std::string& command) const { return redis_client(server.port()).call(command); }
};

/// Appends enough members to span several chunks.
std::vector<std::string> with_members(std::vector<std::string> command, bool has_scores) {
  for (int n = 0; n < 5'000; ++n) {
    if (has_scores)
      command.push_back(fmt::format("{}", n * 0.1));
    command.push_back(fmt::format("member {}", n));
  }
  return command;
}

bool is_installed() {
  if (real_redis::is_installed())
    return true;
  MESSAGE("skipped: there is no Redis to import from. apt-get install redis-tools");
  return false;
}

} // namespace

TEST_CASE("import: copies all types, TTLs and databases") {
  if (!is_installed())
    return;
  import_fixture fixture;
  fixture.redis.execute({"SET", std::string("\0\r\n", 3), std::string(700'000, 'x')});
  fixture.redis.execute({"SET", "empty", ""});
  fixture.redis.execute({"SET", "expiring", "v", "EX", "1000"});
  fixture.redis.execute(with_members({"RPUSH", "list"}, false));
  fixture.redis.execute(with_members({"SADD", "set"}, false));
  fixture.redis.execute(with_members({"HSET", "hash"}, false));
  fixture.redis.execute(with_members({"ZADD", "zset"}, true));
  fixture.redis.execute({"XADD", "gone", "MAXLEN", "0", "7-1", "f", "v"});
  for (int n = 1; n <= 100; ++n)
    fixture.redis.execute({"XADD", "stream", std::to_string(n), "field", "value", "other", ""});
  fixture.redis.execute({"XGROUP", "CREATE", "stream", "group", "10"});
  fixture.redis.execute(
      {"XREADGROUP", "GROUP", "group", "consumer", "COUNT", "50", "STREAMS", "stream", ">"});
  fixture.redis.execute({"XACK", "stream", "group", "20"});
  fixture.redis.execute({"XDEL", "stream", "20", "100"});
  fixture.redis.execute({"SELECT", "7"});
  fixture.redis.execute({"SET", "k", "seven"});

  const auto first = run_import(fixture.arguments);
  INFO(first.output);
  CHECK(first.status == 0);
  CHECK(first.output.starts_with("Copied 10 keys"));
  CHECK(fixture.call("STRLEN empty") == ":0");
  CHECK(fixture.call("LLEN list") == ":5000");
  CHECK(fixture.call("HLEN hash") == ":2500");
  CHECK(fixture.call("ZRANK zset \"member 4999\"") == ":4999");
  CHECK(fixture.call("XLEN stream") == ":98");
  CHECK(fixture.call("XLEN gone") == ":0");
  CHECK(fixture.call("XACK stream group 10 11 20 60 61") == ":2"); // 20 was deleted
  CHECK(fixture.call("XADD stream 100 f v").starts_with("-ERR The ID specified"));
  CHECK(fixture.call("PERSIST expiring") == ":1");

  const auto again = run_import(fixture.arguments);
  CHECK(again.status == 2);
  CHECK(again.output.find("is not empty") != std::string::npos);
  fixture.redis.execute({"DEL", "k"});
  CHECK(run_import(fixture.arguments + " --replace").status == 0);
  CHECK(fixture.call("PERSIST expiring") == ":1");
}

TEST_CASE("import: large elements are compared within the reply limit") {
  if (!is_installed())
    return;
  import_fixture fixture;
  REQUIRE(fixture.call("CONFIG SET max-reply-size 2mb") == "+OK");
  for (char letter = 'a'; letter < 'h'; ++letter) {
    const std::string value(400'000, letter);
    fixture.redis.execute({"RPUSH", "list", value});
    fixture.redis.execute({"HSET", "hash", std::string(1, letter), value});
    fixture.redis.execute({"XADD", "stream", "*", "field", value});
  }
  const auto result = run_import(fixture.arguments);
  INFO(result.output);
  CHECK(result.status == 0);
}

TEST_CASE("import: reports keys that cannot be copied, and copies the rest") {
  if (!is_installed())
    return;
  import_fixture fixture;
  fixture.redis.execute({"SET", "k", "v"});
  fixture.redis.execute(
      {"EVAL", "redis.call('RPUSH', 'long', 'short', string.rep('x', 17 * 1024 * 1024))", "0"});
  const auto result = run_import(fixture.arguments);
  INFO(result.output);
  CHECK(result.status == 1);
  CHECK(result.output.find("database 0, \"long\": has an element that exceeds") != std::string::npos);
  CHECK(fixture.call("EXISTS k") == ":1");
  CHECK(fixture.call("EXISTS long") == ":0");

  fixture.redis.execute({"CONFIG", "SET", "requirepass", "secret"});
  const auto unauthenticated = run_import(fixture.arguments + " --replace");
  CHECK(unauthenticated.status == 2);
  CHECK(unauthenticated.output.find("NOAUTH") != std::string::npos);
}

TEST_CASE("import: a hash with a field TTL is reported and not copied") {
  server_process target;
  target.start();
  const tcp_listener source;
  auto running = std::async(std::launch::async, run_import,
                            fmt::format("127.0.0.1:{} --to 127.0.0.1:{}", source.port(), target.port()));
  serve_canned_replies(source,
                       {{"INFO keyspace", "$11\r\n\ndb0:keys=2\r\n"},
                        {"SCAN", "*2\r\n$1\r\n0\r\n*2\r\n$5\r\nplain\r\n$8\r\nexpiring\r\n"},
                        {"TYPE", "+hash\r\n"},
                        {"PTTL", ":-1\r\n"},
                        {"HSCAN", "*2\r\n$1\r\n0\r\n*4\r\n$1\r\na\r\n$1\r\n1\r\n$1\r\nb\r\n$1\r\n2\r\n"},
                        {"HLEN", ":2\r\n"},
                        {"HPTTL plain FIELDS 2 a b", "*2\r\n:-1\r\n:-1\r\n"},
                        {"HPTTL expiring FIELDS 2 a b", "*2\r\n:-1\r\n:60000\r\n"}});
  const auto result = running.get();
  INFO(result.output);
  CHECK(result.status == 1);
  CHECK(result.contains("\"expiring\": has fields with a TTL"));
  CHECK(redis_client(target.port()).call("HLEN plain") == ":2");
  CHECK(redis_client(target.port()).call("HLEN expiring") == ":0");
}

TEST_CASE("import: function libraries and TTLs of centuries are copied") {
  if (!is_installed())
    return;
  import_fixture fixture;
  fixture.redis.execute(
      {"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)"});
  fixture.redis.execute({"SET", "k", "v", "EX", "20000005000"});
  CHECK(run_import(fixture.arguments).status == 0);
  CHECK(fixture.call("FCALL f 0") == ":7");
  CHECK(fixture.call("TTL k").starts_with(":2000000"));
}

TEST_CASE("import: metadata that is lost or unreadable is reported") {
  if (!is_installed())
    return;
  import_fixture fixture;
  fixture.redis.execute({"XADD", "k", "1", "f", "v"});
  std::string expected;
  SUBCASE("a pending entry of a deleted message") {
    fixture.redis.execute({"XGROUP", "CREATE", "k", "g", "0"});
    fixture.redis.execute({"XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">"});
    fixture.redis.execute({"XDEL", "k", "1"});
    expected = "\"k\": was copied without the pending entries";
  }
  SUBCASE("no permission for PTTL") {
    fixture.redis.execute({"ACL", "SETUSER", "default", "-pttl"});
    expected = "\"k\": NOPERM";
  }
  SUBCASE("no permission for FUNCTION") {
    fixture.redis.execute({"ACL", "SETUSER", "default", "-function"});
    expected = "function libraries cannot be listed";
  }
  const auto result = run_import(fixture.arguments);
  INFO(result.output);
  CHECK(result.status == 1);
  CHECK(result.contains(expected));
}
