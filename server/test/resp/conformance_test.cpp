// Compares command metadata and connection-level rules with a real Redis, 7.0 or later.

#include "server/sim/command_generator.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/store/text/digest.hpp"
#include "server/test/resp/node_fixture.hpp"
#include "server/test/store/real_redis.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <set>

namespace troupe::test::conformance_test {

namespace {

using arguments = std::vector<std::string>;

/// A RESP3 connection to each server.
struct server_pair {
  server_pair() { ours({"HELLO", "3"}); }

  std::string ours(const arguments& args) {
    node.receive(node.first, resp::encode_command(args));
    return node.read_bytes(node.first);
  }
  void check_same_reply(const arguments& args) {
    const auto command = fmt::format("{}", fmt::join(args, " "));
    CAPTURE(command);
    CHECK(format_reply(ours(args)) == format_reply(theirs.execute(args)));
  }

  test::node_fixture node;
  test::real_redis process;
  test::real_redis::client theirs{process};
};

std::vector<std::string> elements(std::string_view aggregate) {
  std::vector<std::string> all;
  for (aggregate.remove_prefix(aggregate.find('\n') + 1); !aggregate.empty();)
    all.emplace_back(store::next_reply(aggregate));
  return all;
}

std::string format_flags(std::string_view flags, const std::set<std::string>& ignored) {
  std::string text;
  for (const auto& flag : elements(flags))
    if (!ignored.contains(format_reply(flag)))
      text += " " + format_reply(flag);
  return text;
}

/// The key specifications in a reply to COMMAND INFO, without Redis's explanatory notes.
std::string format_key_specs(std::string_view specs, const std::set<std::string>& ignored) {
  std::string text;
  for (const auto& spec : elements(specs)) {
    const auto fields = elements(spec);
    for (std::size_t n = 0; n < fields.size(); n += 2)
      if (fields[n].ends_with("\nflags\r\n"))
        text += format_flags(fields.at(n + 1), ignored);
      else if (!fields[n].ends_with("notes\r\n"))
        text += fields[n] + fields.at(n + 1);
  }
  return text;
}

/// The arity, flags, ACL categories and keys in a reply to COMMAND INFO, except for the `ignored` properties.
std::string metadata(std::string_view reply, const std::set<std::string>& ignored) {
  const auto fields = elements(elements(reply).at(0));
  auto text = fmt::format("keys {} {} {}", format_reply(fields.at(3)), format_reply(fields.at(4)),
                          format_reply(fields.at(5)));
  if (!ignored.contains("arity"))
    text += " arity " + format_reply(fields.at(1));
  text += format_flags(fields.at(2), ignored) + format_flags(fields.at(6), ignored);
  if (!ignored.contains("key specs"))
    text += format_key_specs(fields.at(8), ignored);
  return text;
}

/// The documented differences, and what Redis has changed since 7.0.
std::set<std::string> ignored_properties(const store::command_info& command, bool is_redis_7_0) {
  std::set<std::string> ignored;
  if (command.name.ends_with("SUBSCRIBE") || command.name == "MONITOR" || command.name == "MULTI" ||
      command.name == "WATCH")
    ignored.insert("no_multi");
  if (command.name.starts_with("CLUSTER ") && command.has(store::command_flag::beyond_node))
    ignored.insert({"no_multi", "noscript"});
  if (command.name == "CLUSTER FORGET" || command.name == "ZRANK" || command.name == "ZREVRANK")
    ignored.insert("arity");
  if (!command.blocks_on.empty())
    ignored.insert("noscript");
  if (command.name == "RESTORE-ASKING") // no node replies ASK
    ignored.insert("asking");
  if (command.name == "WAIT")
    ignored.insert({"noscript", "blocking", "@blocking"});
  if (command.name.starts_with("GEORADIUS") || command.name.starts_with("XREAD"))
    ignored.insert("incomplete"); // Debian 13's Redis 8.0 adds it to their key specifications
  if (is_redis_7_0)
    return ignored;
  ignored.insert("loading");
  if (command.name.starts_with("COMMAND GETKEYS"))
    ignored.insert("arity");
  if (command.name.ends_with("SUBSCRIBE"))
    ignored.insert("denyoom");
  if (command.name == "SINTERSTORE") // the destination is now OW
    ignored.insert("key specs");
  return ignored;
}

/// HEXPIRE and its family, which Redis 7.0 does not have.
bool is_field_ttl_command(const store::command_info& command) {
  return command.arguments.find("FIELDS") != std::string_view::npos;
}

/// False for generated commands whose GETKEYS reply depends on the Redis version, or is wrong in Redis.
bool has_comparable_keys(const store::command_info& command, const arguments& args) {
  const std::vector<std::string_view> views(args.begin(), args.end());
  if (args.size() < 2 || store::find_command(views) != &command ||
      !store::validate_command(&command, views).empty())
    return false;
  if (command.name == "ZRANK" || command.name == "ZREVRANK") // WITHSCORE
    return args.size() == 3;
  if (command.has(store::command_flag::block_option)) // one id for each key
    return (args.end() - std::find(args.begin(), args.end(), "STREAMS")) % 2 == 1;
  return command.name != "PFMERGE" || args.size() > 2;
}

} // namespace

TEST_SUITE_BEGIN("redis: conformance");

TEST_CASE("every command has the arity, flags, ACL categories and key specifications of Redis") {
  if (!test::has_redis())
    return;
  server_pair servers;
  const bool is_redis_7_0 =
      servers.theirs.execute({"INFO", "server"}).find("redis_version:7.0.") != std::string::npos;
  for (const auto* const command : servers.node.server().commands().all()) {
    const auto name = store::display_name(command->info());
    if (name.starts_with("troupe") || name == "delifeq" || name == "msetex" || name == "client|setinfo" ||
        name == "client|capa" || name == "client|no-touch" || name == "waitaof" || name == "script|show" ||
        name == "cluster|myshardid" || is_field_ttl_command(command->info()))
      continue; // not in Redis 7.0
    CAPTURE(name);
    const arguments query{"COMMAND", "INFO", name};
    const auto ignored = ignored_properties(command->info(), is_redis_7_0);
    CHECK(metadata(servers.ours(query), ignored) == metadata(servers.theirs.execute(query), ignored));
  }
}

TEST_CASE("COMMAND GETKEYS and GETKEYSANDFLAGS find the keys that Redis finds") {
  if (!test::has_redis())
    return;
  server_pair servers;
  for (const std::string command : {"ZUNIONSTORE d 2 x y", "ZINTERSTORE d 3 x y", "ZDIFFSTORE d 0 x",
                                    "SORT a GET store ALPHA", "SORT a STORE b BY store DESC",
                                    "SORT a STORE b STORE c", "XREADGROUP GROUP streams streams STREAMS a >",
                                    "XREAD COUNT 1 x", "EVAL x 2 a b c", "WATCH a b", "SSUBSCRIBE a b"})
    servers.check_same_reply(split_args("COMMAND GETKEYS " + command));
  testkit::command_generator generator(1);
  for (const auto* const command : store::all_commands()) {
    if (command->group == "internal" || command->name == "DELIFEQ" || command->name == "MSETEX" ||
        command->name == "SCRIPT SHOW" || command->has(store::command_flag::container) ||
        is_field_ttl_command(*command))
      continue;
    for (int round = 0; round < 20; ++round) {
      auto args = generator.generate(*command);
      if (!has_comparable_keys(*command, args))
        continue;
      args.insert(args.begin(), {"COMMAND", "GETKEYS"});
      servers.check_same_reply(args);
      args[1] = "GETKEYSANDFLAGS";
      if (std::ranges::count(args, "IFEQ") == 0 && command->name != "SINTERSTORE") // depends on the version
        servers.check_same_reply(args);
    }
  }
}

TEST_CASE("COMMAND LIST filters by ACL category as Redis does") {
  if (!test::has_redis())
    return;
  server_pair servers;
  for (const std::string category : {"list", "geo", "BITMAP", "transaction", "unknown"}) {
    const arguments query{"COMMAND", "LIST", "FILTERBY", "ACLCAT", category};
    const auto ours = elements(servers.ours(query));
    auto theirs = elements(servers.theirs.execute(query));
    std::erase_if(theirs, [&](std::string_view name) { // added after Redis 7.0
      return !servers.node.server().commands().find(store::next_token(name).value().text);
    });
    CHECK(std::set(ours.begin(), ours.end()) == std::set(theirs.begin(), theirs.end()));
  }
}

// These two use EVAL_RO, which runs on the only node of the fixture that has a front end.
TEST_CASE("scripts cannot call a command with the flag noscript") {
  test::node_fixture node;
  for (const auto* const command : node.server().commands().all()) {
    if (!command->info().has(store::command_flag::noscript))
      continue;
    const auto name = command->info().name;
    CAPTURE(name);
    node.receive(node.first, fmt::format("EVAL_RO 'return redis.pcall(unpack(ARGV))' 0 {}\r\n", name));
    CHECK(node.read_bytes(node.first) == "-ERR This Redis command is not allowed from script\r\n");
  }
}

TEST_CASE("scripts can call every local command without the flag noscript") {
  for (const auto shape : {resp::topology::standalone, resp::topology::cluster, resp::topology::sharded}) {
    test::node_fixture node({.topology = shape});
    if (shape == resp::topology::sharded)
      node.send(node.second, "CLUSTER ADDSLOTSRANGE 0 16383");
    for (const auto* const command : node.server().commands().all()) {
      const auto& row = command->info();
      if (!is_local(row) || row.has(store::command_flag::noscript) || !command->subcommands.empty())
        continue;
      std::string line(row.name);
      while (std::ssize(split_args(line)) < std::abs(row.arity))
        line += " 0";
      const auto reply = node.send(node.first, "EVAL_RO 'return {7, redis.pcall(unpack(ARGV))}' 0 " + line);
      CAPTURE(line);
      CAPTURE(reply);
      CHECK(reply.starts_with("[7 "));
      const bool needs_store = shape == resp::topology::sharded && row.name.ends_with("KEYSINSLOT");
      CHECK((reply.find("from script") != std::string::npos) == needs_store);
    }
  }
}

TEST_CASE("scripts and functions follow Redis's rules above maxmemory") {
  if (!test::has_redis())
    return;
  server_pair servers;
  for (const std::string flag : {"no shebang", "allow-stale", "allow-oom", "no-writes"})
    for (const std::string body :
         {"return 1", "return redis.pcall('del','k')", "return redis.pcall('incr','k')",
          "redis.pcall('del','none') return redis.pcall('incr','k')",
          "redis.pcall('get','k') redis.pcall('publish','c','m') return redis.pcall('incr','k')"}) {
      const bool has_flag = flag != "no shebang";
      const auto script = has_flag ? fmt::format("#!lua flags={}\n{}", flag, body) : body;
      const auto library = fmt::format("#!lua name=l\nredis.register_function{{function_name='f', "
                                       "callback=function() {} end, flags={{{}}}}}",
                                       body, has_flag ? "'" + flag + "'" : "");
      CAPTURE(script);
      for (const auto& args : std::vector<arguments>{split_args("CONFIG SET maxmemory 0"),
                                                     split_args("SET k 1"),
                                                     {"FUNCTION", "LOAD", "REPLACE", library},
                                                     split_args("CONFIG SET maxmemory 1"),
                                                     {"FUNCTION", "LOAD", "REPLACE", library},
                                                     {"SCRIPT", "LOAD", script},
                                                     {"EVAL", script, "0"},
                                                     {"EVALSHA", store::sha1_hex(script), "0"},
                                                     split_args("FCALL f 0"),
                                                     split_args("GET k")})
        servers.check_same_reply(args);
    }
}

TEST_CASE("every sequence of CLIENT REPLY modes suppresses the same replies as Redis") {
  if (!test::has_redis())
    return;
  server_pair servers;
  const arguments steps{
      "CLIENT REPLY ON", "CLIENT REPLY OFF", "CLIENT REPLY SKIP", "CLIENT REPLY other", "INCR n", "GET",
      "RESET",           "WATCH absent"};
  for (const auto& first : steps)
    for (const auto& second : steps)
      for (const auto& third : steps) {
        INFO(first, "; ", second, "; ", third);
        std::string ours;
        for (const auto& command : arguments{first, second, third, "PING", "CLIENT REPLY ON", "ECHO end"}) {
          ours += servers.ours(split_args(command));
          servers.theirs.send_command(split_args(command));
        }
        std::string theirs;
        while (!theirs.ends_with("end\r\n"))
          theirs += servers.theirs.read_reply();
        CHECK(ours == theirs);
      }
}

} // namespace troupe::test::conformance_test
