// Tests `troupe-server import` against a real redis-server.

#include "store/reply.hpp"
#include "test/app/server_support.hpp"
#include "test/store/real_redis.hpp"

#include <fmt/format.h>

#include <future>
#include <map>

using namespace troupe::test;

namespace {

command_result import_store(const std::string& arguments) {
  return run_server_command("import " + arguments);
}

/// The arguments of a RESP request, each followed by a space.
std::string request_text(std::string_view request) {
  std::string text;
  for (auto left = troupe::kv::next_piece(request)->elements(); left > 0; --left)
    text += fmt::format("{} ", troupe::kv::next_piece(request)->text);
  return text;
}

/// Fakes a newer Redis than the installed one, for one connection.
/// @param replies  by command prefix; other commands get +OK
void serve_canned_replies(const tcp_listener& listener, const std::map<std::string, std::string>& replies) {
  const int connection = listener.accept();
  std::string input;
  for (char byte = 0; ::read(connection, &byte, 1) == 1;) {
    std::string_view unparsed = input += byte;
    if (troupe::kv::next_answer(unparsed).empty())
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
struct migration {
  std::uint16_t port = tcp_listener().port();
  real_redis old{port};
  real_redis::client redis{old};
  server_process server;
  std::string arguments;

  migration() {
    server.start();
    arguments = fmt::format("127.0.0.1:{} --to 127.0.0.1:{}", port, server.port());
  }
  std::string ask(const std::string& command) const { return redis_client(server.port()).ask(command); }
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
  migration m;
  m.redis.say({"SET", std::string("\0\r\n", 3), std::string(700'000, 'x')});
  m.redis.say({"SET", "empty", ""});
  m.redis.say({"SET", "expiring", "v", "EX", "1000"});
  m.redis.say(with_members({"RPUSH", "list"}, false));
  m.redis.say(with_members({"SADD", "set"}, false));
  m.redis.say(with_members({"HSET", "hash"}, false));
  m.redis.say(with_members({"ZADD", "zset"}, true));
  m.redis.say({"XADD", "gone", "MAXLEN", "0", "7-1", "f", "v"});
  for (int n = 1; n <= 100; ++n)
    m.redis.say({"XADD", "stream", std::to_string(n), "field", "value", "other", ""});
  m.redis.say({"XGROUP", "CREATE", "stream", "group", "10"});
  m.redis.say({"XREADGROUP", "GROUP", "group", "consumer", "COUNT", "50", "STREAMS", "stream", ">"});
  m.redis.say({"XACK", "stream", "group", "20"});
  m.redis.say({"XDEL", "stream", "20", "100"});
  m.redis.say({"SELECT", "7"});
  m.redis.say({"SET", "k", "seven"});

  const auto first = import_store(m.arguments);
  INFO(first.said);
  CHECK(first.status == 0);
  CHECK(first.said.starts_with("Copied 10 keys"));
  CHECK(m.ask("STRLEN empty") == ":0");
  CHECK(m.ask("LLEN list") == ":5000");
  CHECK(m.ask("HLEN hash") == ":2500");
  CHECK(m.ask("ZRANK zset \"member 4999\"") == ":4999");
  CHECK(m.ask("XLEN stream") == ":98");
  CHECK(m.ask("XLEN gone") == ":0");
  CHECK(m.ask("XACK stream group 10 11 20 60 61") == ":2"); // 20 was deleted
  CHECK(m.ask("XADD stream 100 f v").starts_with("-ERR The ID specified"));
  CHECK(m.ask("PERSIST expiring") == ":1");

  const auto again = import_store(m.arguments);
  CHECK(again.status == 2);
  CHECK(again.said.find("is not empty") != std::string::npos);
  m.redis.say({"DEL", "k"});
  CHECK(import_store(m.arguments + " --replace").status == 0);
  CHECK(m.ask("PERSIST expiring") == ":1");
}

TEST_CASE("import: large elements are compared within the reply limit") {
  if (!is_installed())
    return;
  migration servers;
  REQUIRE(servers.ask("CONFIG SET max-reply-size 2mb") == "+OK");
  for (char letter = 'a'; letter < 'h'; ++letter) {
    const std::string value(400'000, letter);
    servers.redis.say({"RPUSH", "list", value});
    servers.redis.say({"HSET", "hash", std::string(1, letter), value});
    servers.redis.say({"XADD", "stream", "*", "field", value});
  }
  const auto result = import_store(servers.arguments);
  INFO(result.said);
  CHECK(result.status == 0);
}

TEST_CASE("import: reports keys that cannot be copied, and copies the rest") {
  if (!is_installed())
    return;
  migration m;
  m.redis.say({"SET", "k", "v"});
  m.redis.say({"EVAL", "redis.call('RPUSH', 'long', 'short', string.rep('x', 17 * 1024 * 1024))", "0"});
  const auto o = import_store(m.arguments);
  INFO(o.said);
  CHECK(o.status == 1);
  CHECK(o.said.find("database 0, \"long\": has an element that exceeds") != std::string::npos);
  CHECK(m.ask("EXISTS k") == ":1");
  CHECK(m.ask("EXISTS long") == ":0");

  m.redis.say({"CONFIG", "SET", "requirepass", "secret"});
  const auto stranger = import_store(m.arguments + " --replace");
  CHECK(stranger.status == 2);
  CHECK(stranger.said.find("NOAUTH") != std::string::npos);
}

TEST_CASE("import: a hash with a field TTL is reported and not copied") {
  server_process target;
  target.start();
  const tcp_listener source;
  auto running = std::async(std::launch::async, import_store,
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
  INFO(result.said);
  CHECK(result.status == 1);
  CHECK(result.says("\"expiring\": has fields with a TTL"));
  CHECK(redis_client(target.port()).ask("HLEN plain") == ":2");
  CHECK(redis_client(target.port()).ask("HLEN expiring") == ":0");
}

TEST_CASE("import: function libraries and TTLs of centuries are copied") {
  if (!is_installed())
    return;
  migration stores;
  stores.redis.say(
      {"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 7 end)"});
  stores.redis.say({"SET", "k", "v", "EX", "20000005000"});
  CHECK(import_store(stores.arguments).status == 0);
  CHECK(stores.ask("FCALL f 0") == ":7");
  CHECK(stores.ask("TTL k").starts_with(":2000000"));
}

TEST_CASE("import: metadata that is lost or unreadable is reported") {
  if (!is_installed())
    return;
  migration stores;
  stores.redis.say({"XADD", "k", "1", "f", "v"});
  std::string expected;
  SUBCASE("a pending entry of a deleted message") {
    stores.redis.say({"XGROUP", "CREATE", "k", "g", "0"});
    stores.redis.say({"XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">"});
    stores.redis.say({"XDEL", "k", "1"});
    expected = "\"k\": was copied without the pending entries";
  }
  SUBCASE("no permission for PTTL") {
    stores.redis.say({"ACL", "SETUSER", "default", "-pttl"});
    expected = "\"k\": NOPERM";
  }
  SUBCASE("no permission for FUNCTION") {
    stores.redis.say({"ACL", "SETUSER", "default", "-function"});
    expected = "function libraries cannot be listed";
  }
  const auto result = import_store(stores.arguments);
  INFO(result.said);
  CHECK(result.status == 1);
  CHECK(result.says(expected));
}
