// Differential tests: run random commands against the keyspace and a real redis-server. TROUPE_SEEDS sets the
// number of sequences, and TROUPE_SEED the first seed.

#include "server/sim/command_generator.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/test/store/keyspace_fixture.hpp"
#include "server/test/store/real_redis.hpp"
#include "server/test/store/redis_dialect.hpp"
#include "test/support/seeds.hpp"

#include <doctest/doctest.h>

#include <chrono>
#include <regex>
#include <set>

namespace troupe::test::redis_comparison_test {

using store::command_info;

namespace {

using arg_list = std::vector<std::string>;
using name_set = std::set<std::string_view>;

/// Commands with implementation-specific replies, including HELP texts, and those whose effects would outlast
/// the FLUSHALL between two sequences.
const name_set not_compared{"ACL",          "ACL DELUSER",     "ACL SETUSER",     "MEMORY",
                            "MEMORY USAGE", "OBJECT",          "OBJECT ENCODING", "OBJECT REFCOUNT",
                            "OBJECT FREQ",  "OBJECT IDLETIME", "XGROUP",          "XINFO"};
/// Run rarely, because they leave little data to compare.
const name_set destructive_commands{"FLUSHALL", "FLUSHDB", "SWAPDB"};
const name_set unordered_commands{"KEYS", "HKEYS", "HVALS"};
const name_set random_reads{"RANDOMKEY", "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER"};
const name_set ttl_commands{"TTL",  "PTTL",  "EXPIRETIME",  "PEXPIRETIME",
                            "HTTL", "HPTTL", "HEXPIRETIME", "HPEXPIRETIME"};
const name_set scan_commands{"SCAN", "HSCAN", "SSCAN", "ZSCAN"};
/// In Redis, changes to consumer groups and stream metadata do not invalidate WATCH.
const name_set ignored_by_watch{"XACK",
                                "XAUTOCLAIM",
                                "XCLAIM",
                                "XGROUP CREATE",
                                "XGROUP SETID",
                                "XGROUP DESTROY",
                                "XGROUP DELCONSUMER",
                                "XGROUP CREATECONSUMER",
                                "XREADGROUP",
                                "XSETID"};

std::uint64_t env_or(const char* name, std::uint64_t fallback) {
  const char* const value = std::getenv(name);
  return value ? std::stoull(value) : fallback;
}

store::reply_token first_token(std::string_view reply) { return store::next_token(reply).value(); }

/// Describes a reply without its contents: null, a string, or an element count.
std::string shape(std::string_view reply) {
  const auto token = first_token(reply);
  return token.is_null() ? "nil" : token.kind == '$' ? "a string" : std::to_string(token.count) + " elements";
}

/// Compares replies that are a time or an array of times. Negative codes must be equal.
bool are_times_close(std::string_view actual, std::string_view expected, std::int64_t tolerance) {
  while (const auto ours = store::next_token(actual)) {
    const auto theirs = store::next_token(expected);
    const bool is_time = theirs && ours->kind == ':' && ours->count > 0 && theirs->count > 0;
    if (!theirs ||
        (is_time ? std::abs(ours->count - theirs->count) >= tolerance : ours->text != theirs->text))
      return false;
  }
  return true;
}

/// Masks timing-dependent fields and the radix tree statistics, which Troupe only approximates.
std::string mask_unstable_fields(const std::string& formatted) {
  static const std::regex delivery(R"re(("\d+-\d+" (?:"[^"]*" )?)\d+( \d+\]))re");
  static const std::regex field(
      R"re(("(?:idle|inactive|seen-time|active-time|radix-tree-keys|radix-tree-nodes)") -?\d+)re");
  return std::regex_replace(std::regex_replace(formatted, delivery, "$1~$2"), field, "$1 ~");
}

/// All bulk strings in a reply.
std::set<std::string> bulk_strings(std::string_view reply) {
  std::set<std::string> result;
  while (const auto token = store::next_token(reply))
    if (token->kind == '$')
      result.emplace(token->text);
  return result;
}

/// Keyspace notifications, such as `lpush l0`, in their order.
using event_list = std::vector<std::string>;

/// Sends each command to both Troupe and Redis, and records the history.
class differential_fixture {
 public:
  explicit differential_fixture(const test::real_redis& redis)
      : dialect_(redis), redis_(redis), watcher_(redis), subscriber_(redis) {
    redis_.execute({"FLUSHALL"});
    if (!redis.is_valkey() && redis.version() >= test::redis_version{7, 4}) // for DUMP with field TTLs
      ours_.run(cluster::by_node(cluster::change_settings{{{"rdb-dialect", "redis"}}}));
    redis_.execute({"CONFIG", "SET", "notify-keyspace-events", "EA"});
    subscriber_.execute({"HELLO", "2"});
    subscriber_.execute({"PSUBSCRIBE", "__keyevent@*"});
    ours_.options.notifications = store::all_event_classes;
  }

  /// Runs a command on both. Returns a description of any mismatch, or an empty string.
  std::string run(const command_info& info, const arg_list& command) {
    if (dialect_.parses_differently(info, command))
      return {};
    const bool has_created_consumer = !dialect_.creates_idle_consumers() && create_consumer(info, command);
    auto mismatch = compare_replies(info, command);
    const auto actual = std::exchange(events_, {});
    const auto expected = changes_state(info) ? redis_events() : event_list();
    if (has_created_consumer)
      return mismatch;
    // For SPOP see mirror_spop.
    const bool is_same = actual == expected || info.name == "SPOP";
    return !mismatch.empty() || is_same ? mismatch
                                        : difference(format_events(actual), format_events(expected));
  }

  std::string execute_and_record(const arg_list& command) {
    const auto outcome = ours_.submit(cluster::run_command{test::to_command(command)});
    for (const auto& event : outcome.events)
      if (const auto* const change = std::get_if<store::notification>(&event);
          change && change->name != "new")
        events_.push_back(change->name + " " + change->key); // the `A` event class excludes `new`
    return outcome.reply;
  }

  std::string compare_replies(const command_info& info, const arg_list& command) {
    history_.push_back(command);
    ours_.now.ms = std::chrono::duration_cast<std::chrono::milliseconds>(
                       std::chrono::system_clock::now().time_since_epoch())
                       .count();
    const auto actual = execute_and_record(command);
    if (actual.starts_with('-')) {
      if (dialect_.lacks_error(info, actual))
        return {};
      const auto expected = run_non_blocking(command);
      return dialect_.is_foreign_error(info.name, expected)
                 ? ""
                 : difference(format_reply(actual), format_reply(expected));
    }
    if (info.name == "DUMP" && !first_token(actual).is_null())
      return exchange_dumps(command[1], actual);
    if (info.name == "SPOP")
      return mirror_spop(command, actual);
    if (scan_commands.contains(info.name))
      return compare_scans(info, command);
    if (info.name == "XADD")
      return mirror_xadd(command, actual);
    const auto expected = info.blocks_on.empty() ? redis_.execute(command) : run_non_blocking(command);
    if (dialect_.is_foreign_error(info.name, expected))
      return {};
    if (random_reads.contains(info.name))
      return difference(shape(actual), shape(expected));
    if (ttl_commands.contains(info.name) &&
        are_times_close(actual, expected,
                        info.name.starts_with('P') || info.name.starts_with("HP") ? 1'000'000 : 1'000))
      return {};
    if (info.name == "XPENDING" || info.name.starts_with("XINFO"))
      return difference(mask_unstable_fields(format_reply(actual)),
                        mask_unstable_fields(format_reply(expected)));
    const bool is_unordered = unordered_commands.contains(info.name);
    return difference(format_reply(actual, is_unordered), format_reply(expected, is_unordered));
  }

  /// Also checks that both agree on whether the command invalidates a WATCH on `key`.
  std::string run_with_watch(const command_info& info, const arg_list& command, const std::string& key) {
    const auto before = ours_.submit(cluster::by_node(cluster::watch_keys{{key}})).reply;
    watcher_.execute({"WATCH", key});
    if (auto mismatch = run(info, command); !mismatch.empty())
      return mismatch;
    watcher_.execute({"MULTI"});
    const bool is_changed = first_token(watcher_.execute({"EXEC"})).is_null();
    const auto after = ours_.submit(cluster::by_node(cluster::watch_keys{{key}})).reply;
    // A read of the version cannot detect a key that was created and deleted in between.
    const bool stayed_absent = format_reply(before) == "[0]" && format_reply(after) == "[0]";
    return stayed_absent || is_changed == (before != after)
               ? ""
               : key + (is_changed ? " has changed" : " hasn't changed");
  }

  std::string compare_state() {
    for (const char type : std::string("slhtzxg")) {
      for (int n = 0; n < 3; ++n) {
        const auto key = type + std::to_string(n);
        const auto type_name = format_reply(ours_.execute({"TYPE", key}));
        const arg_list read_command = type_name == "string" ? arg_list{"GET", key}
                                      : type_name == "list" ? arg_list{"LRANGE", key, "0", "-1"}
                                      : type_name == "hash" ? arg_list{"HGETALL", key}
                                      : type_name == "set"  ? arg_list{"SMEMBERS", key}
                                      : type_name == "zset" ? arg_list{"ZRANGE", key, "0", "-1", "WITHSCORES"}
                                      : type_name == "stream"
                                          ? arg_list{"XINFO", "STREAM", key, "FULL", "COUNT", "0"}
                                          : arg_list{"EXISTS", key};
        for (const auto& command : {read_command, arg_list{"PEXPIRETIME", key}}) {
          const std::vector<std::string_view> views(command.begin(), command.end());
          if (auto mismatch = run(*store::find_command(views), command); !mismatch.empty())
            return mismatch;
        }
      }
    }
    return {};
  }

  /// The most recent commands, for failure messages.
  std::string recent_history() const {
    std::string result;
    for (std::size_t n = history_.size() > 30 ? history_.size() - 30 : 0; n < history_.size(); ++n) {
      const std::vector<std::string_view> views(history_[n].begin(), history_[n].end());
      result += "\n  " + to_string(troupe::command(std::span<const std::string_view>(views)));
    }
    return result;
  }

  keyspace_fixture& ours() { return ours_; }

 private:
  event_list redis_events() {
    event_list result;
    subscriber_.send_command({"PING"});
    while (true) {
      const auto reply = subscriber_.read_reply();
      std::vector<std::string_view> strings;
      for (std::string_view rest = reply; const auto token = store::next_token(rest);)
        if (token->kind == '$')
          strings.push_back(token->text);
      if (strings[0] == "pong")
        return result;
      result.push_back(dialect_.event_name(strings[2].substr(strings[2].find(':') + 1)) + " " +
                       std::string(strings[3]));
    }
  }
  static std::string format_events(const event_list& events) {
    std::string text = "events:";
    for (const auto& event : events)
      text += " " + event + ",";
    return text;
  }

  /// Creates the consumer that a stream command names on both servers, in every stream that it may read.
  /// Returns false for other commands.
  bool create_consumer(const command_info& info, const arg_list& command) {
    const name_set uses_consumer{"XREADGROUP", "XCLAIM", "XAUTOCLAIM"};
    if (!uses_consumer.contains(info.name) || command.size() < 4)
      return false;
    for (const auto& key : command) {
      const arg_list create{"XGROUP", "CREATECONSUMER", key, command[2], command[3]};
      ours_.execute(create);
      redis_.execute(create);
    }
    return true;
  }

  std::string difference(const std::string& actual, const std::string& expected) const {
    const bool is_equal = actual == expected || dialect_.normalize(actual) == dialect_.normalize(expected);
    return is_equal ? "" : "ours:  " + actual + "\nredis: " + expected;
  }

  /// Wraps the command in MULTI, where Redis does not block.
  std::string run_non_blocking(const arg_list& command) {
    redis_.execute({"MULTI"});
    const auto queued = redis_.execute(command);
    const auto result = redis_.execute({"EXEC"});
    return queued.starts_with('-') ? queued : result.substr(result.find('\n') + 1);
  }

  /// Payloads differ, so each server restores that of the other. Later commands compare the results.
  std::string exchange_dumps(const std::string& key, const std::string& ours) {
    const auto restore = [&](const std::string& dump, const std::string& expiry) {
      const auto unix_ms = std::max<std::int64_t>(first_token(expiry).count, 0);
      return arg_list{"RESTORE", key,     std::to_string(unix_ms), std::string(first_token(dump).text),
                      "REPLACE", "ABSTTL"};
    };
    const auto theirs = redis_.execute({"DUMP", key});
    const auto replies = ours_.execute(restore(theirs, ours_.execute({"PEXPIRETIME", key}))) +
                         redis_.execute(restore(ours, redis_.execute({"PEXPIRETIME", key})));
    redis_events();
    return replies == "+OK\r\n+OK\r\n" ? "" : "RESTORE replied " + replies;
  }

  /// SPOP is random, so remove from Redis the members that Troupe popped.
  std::string mirror_spop(const arg_list& command, const std::string& actual) {
    arg_list removal{"SREM", command[1]};
    for (const auto& member : bulk_strings(actual))
      removal.push_back(member);
    if (removal.size() == 2)
      return difference(format_reply(actual), format_reply(redis_.execute(command)));
    return difference(std::to_string(removal.size() - 2), format_reply(redis_.execute(removal)));
  }

  /// Generated IDs depend on the clock, so give Redis the ID that Troupe generated.
  std::string mirror_xadd(arg_list command, const std::string& actual) {
    if (const auto id = std::find(command.begin() + 2, command.end(), "*");
        id != command.end() && first_token(actual).kind == '$')
      *id = first_token(actual).text;
    return difference(format_reply(actual), format_reply(redis_.execute(command)));
  }

  std::string compare_scans(const command_info& info, arg_list command) {
    auto& cursor = command[info.name == "SCAN" ? 1 : 2];
    std::set<std::string> actual;
    std::set<std::string> expected;
    const auto collect = [&](std::set<std::string>& result, auto send) {
      cursor = "0";
      do {
        std::string_view rest = send();
        store::next_token(rest);
        cursor = store::next_token(rest)->text;
        for (const auto& text : bulk_strings(rest))
          result.insert(dialect_.normalize(text));
      } while (cursor != "0");
    };
    std::string reply;
    collect(actual, [&] { return std::string_view(reply = ours_.execute(command)); });
    collect(expected, [&] { return std::string_view(reply = redis_.execute(command)); });
    return actual == expected ? "" : "the scans differ";
  }

  test::redis_dialect dialect_;
  test::real_redis::client redis_;
  test::real_redis::client watcher_;
  test::real_redis::client subscriber_;
  event_list events_;
  keyspace_fixture ours_;
  std::vector<arg_list> history_;
};

/// The commands that both servers implement.
std::vector<const command_info*> compared_commands(const test::real_redis& redis) {
  test::real_redis::client client(redis);
  std::vector<const command_info*> commands;
  for (const auto* const info : store::all_commands())
    if (info->group != "scripting" && !not_compared.contains(info->name) &&
        client.execute({"COMMAND", "INFO", store::display_name(*info)}) != "*1\r\n_\r\n")
      commands.push_back(info);
  return commands;
}

std::string run_seed(const test::real_redis& redis, std::uint64_t seed,
                     const std::vector<const command_info*>& commands) {
  differential_fixture servers(redis);
  testkit::command_generator generator(seed);
  for (int n = 0; n < 1000; ++n) {
    const auto& info = *generator.rng().pick(commands);
    if (destructive_commands.contains(info.name) && generator.rng().below(10) > 0)
      continue;
    const auto command = generator.generate(info);
    if (info.group == "stream" && (std::find(command.begin(), command.end(), "BLOCK") != command.end() ||
                                   std::find(command.begin(), command.end(), "~") != command.end()))
      continue; // BLOCK would hang, and `~` depends on the block layout of Redis
    if (std::find(command.begin(), command.end(), "STOREDIST") != command.end())
      continue; // in Redis, the last bit of a distance depends on the platform
    // SORT BY leaves the order of ties and of unsorted sets unspecified.
    if (info.name.starts_with("SORT") && std::find(command.begin(), command.end(), "BY") != command.end() &&
        (servers.ours().run("TYPE " + command[1]) == "set" ||
         std::find(command.begin(), command.end(), "ALPHA") != command.end()))
      continue;
    // Lexicographic ranges are only defined if all scores are equal.
    if (info.name.find("LEX") != std::string_view::npos ||
        std::find(command.begin(), command.end(), "BYLEX") != command.end())
      for (const std::string key : {"z0", "z1", "z2"})
        servers.run(*store::find_command("ZINTERSTORE"), {"ZINTERSTORE", key, "1", key, "WEIGHTS", "0"});
    const bool is_watched = info.name != "BITFIELD" && !info.keys.empty() && changes_state(info) &&
                            command.size() > 2 && !ignored_by_watch.contains(info.name);
    const auto mismatch = is_watched && generator.rng().below(4) == 0
                              ? servers.run_with_watch(info, command, command[generator.rng().below(2) + 1])
                              : servers.run(info, command);
    if (!mismatch.empty())
      return mismatch + "\nafter" + servers.recent_history();
  }
  auto mismatch = servers.compare_state();
  return mismatch.empty() ? mismatch : mismatch + "\nafter" + servers.recent_history();
}

/// @param choose  selects the commands to run from all comparable ones
template <class F>
void run_seeds(F choose) {
  if (!test::has_redis())
    return;
  const test::real_redis redis;
  const auto commands = choose(compared_commands(redis));
  const auto first = env_or("TROUPE_SEED", 1);
  const auto seeds = test::seed_count(first == 1 ? 40 : 1);
  for (auto seed = first; seed < first + seeds; ++seed) {
    const auto mismatch = run_seed(redis, seed, commands);
    CHECK_MESSAGE(mismatch.empty(), "TROUPE_SEED=" << seed << "\n" << mismatch);
  }
}

} // namespace

TEST_SUITE_BEGIN("keyspace");

TEST_CASE("random commands have the same replies and effects as in Redis") {
  run_seeds([](auto commands) { return commands; });
}

TEST_CASE("HyperLogLog values are interchangeable with Redis") {
  if (!test::has_redis())
    return;
  const test::real_redis redis;
  test::real_redis::client redis_client(redis);
  keyspace_fixture fixture;
  fixture.execute({"PFADD", "ours"});
  redis_client.execute({"PFADD", "theirs"});
  for (const int elements : {0, 100, 1'000, 5'000, 100'000}) { // the last two are dense
    CAPTURE(elements);
    for (int n = 0; n < elements; ++n)
      fixture.execute({"PFADD", "ours", std::to_string(n)});
    for (int n = 0; n < elements; n += 100) {
      arg_list command{"PFADD", "theirs"};
      for (int i = n; i < n + 100; ++i)
        command.push_back(std::to_string(i));
      redis_client.execute(command);
    }
    redis_client.execute({"SET", "ours", std::string(first_token(fixture.execute({"GET", "ours"})).text)});
    fixture.execute(
        {"SET", "theirs", std::string(first_token(redis_client.execute({"GET", "theirs"})).text)});
    const auto count = format_reply(redis_client.execute({"PFCOUNT", "theirs"}));
    for (const auto* const key : {"ours", "theirs"}) {
      CHECK(format_reply(fixture.execute({"PFCOUNT", key})) == count);
      CHECK(format_reply(redis_client.execute({"PFCOUNT", key})) == count);
    }
  }
}

TEST_CASE("GEO and hash workloads have the same replies and effects as in Redis") {
  run_seeds([](const auto& commands) {
    std::vector<const command_info*> chosen;
    for (const auto* const info : commands)
      if (info->group == "geo" || info->group == "hash" || info->name == "COPY" || info->name == "RENAME")
        chosen.insert(chosen.end(), info->name == "GEOADD" || info->name == "HSET" ? 5 : 1, info);
    return chosen;
  });
}

TEST_CASE("stream-heavy workloads have the same replies and effects as in Redis") {
  run_seeds([](const auto& commands) {
    std::vector<const command_info*> chosen;
    for (const auto* const info : commands) {
      const bool is_frequent =
          info->name == "XADD" || info->name == "XREADGROUP" || info->name == "XGROUP CREATE";
      if (info->group == "stream" || info->name == "COPY" || info->name == "DUMP" || info->name == "DEL")
        chosen.insert(chosen.end(), is_frequent ? 5 : 1, info);
    }
    return chosen;
  });
}

} // namespace troupe::test::redis_comparison_test
