// Differential tests: run random commands against the keyspace and a real redis-server. TROUPE_SEEDS sets the
// number of sequences, and TROUPE_SEED the first seed.

#include "store/commands.hpp"
#include "store/events.hpp"
#include "test/store/conversation.hpp"
#include "test/store/real_redis.hpp"
#include "test/store/redis_dialect.hpp"
#include "testkit/cluster/command_maker.hpp"

#include <doctest/doctest.h>

#include <chrono>
#include <regex>
#include <set>

using namespace troupe;
using kv::command_info;
using test::conversation;
using test::show;

namespace {

using words = std::vector<std::string>;
using names = std::set<std::string_view>;

/// Commands with implementation-specific replies, including HELP texts.
const names not_compared{"MEMORY",          "MEMORY USAGE", "OBJECT", "OBJECT ENCODING",
                         "OBJECT REFCOUNT", "XGROUP",       "XINFO"};
/// Run rarely, because they leave little data to compare.
const names rare{"FLUSHALL", "FLUSHDB", "SWAPDB"};
const names unordered{"KEYS", "HKEYS", "HVALS"};
const names random_reads{"RANDOMKEY", "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER"};
const names times{"TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME"};
const names scans{"SCAN", "HSCAN", "SSCAN", "ZSCAN"};
/// In Redis, changes to consumer groups and stream metadata do not invalidate WATCH.
const names unnoticed{"XACK",
                      "XAUTOCLAIM",
                      "XCLAIM",
                      "XGROUP CREATE",
                      "XGROUP SETID",
                      "XGROUP DESTROY",
                      "XGROUP DELCONSUMER",
                      "XGROUP CREATECONSUMER",
                      "XREADGROUP",
                      "XSETID"};

std::uint64_t from_environment(const char* name, std::uint64_t otherwise) {
  const char* const value = std::getenv(name);
  return value ? std::stoull(value) : otherwise;
}

kv::reply_piece head(std::string_view answer) { return kv::next_piece(answer).value(); }

/// Describes a reply without its contents: null, a string, or an element count.
std::string shape(std::string_view answer) {
  const auto piece = head(answer);
  return piece.is_null() ? "nil" : piece.kind == '$' ? "a string" : std::to_string(piece.count) + " elements";
}

/// Masks timing-dependent fields and the radix tree statistics, which Troupe only approximates.
std::string without_details(const std::string& shown) {
  static const std::regex delivery(R"re(("\d+-\d+" (?:"[^"]*" )?)\d+( \d+\]))re");
  static const std::regex field(R"re(("(?:idle|seen-time|radix-tree-keys|radix-tree-nodes)") \d+)re");
  return std::regex_replace(std::regex_replace(shown, delivery, "$1~$2"), field, "$1 ~");
}

/// All bulk strings in a reply.
std::set<std::string> texts_of(std::string_view answer) {
  std::set<std::string> all;
  while (const auto piece = kv::next_piece(answer))
    if (piece->kind == '$')
      all.emplace(piece->text);
  return all;
}

/// Keyspace notifications, such as `lpush l0`.
using events = std::multiset<std::string>;

class our_events : public kv::listener {
 public:
  void key_changed(std::size_t, std::string_view key, kv::change what,
                   std::span<const std::string_view> by) override {
    if (what != kv::change::made) // the `A` event class excludes `new`
      for (const auto& event : kv::events_of(what, key, by))
        all.insert(std::string(event.name) + " " + std::string(key));
  }
  void all_changed() override {}
  std::size_t published(std::string_view, std::string_view, bool) override { return 0; }

  events all;
};

/// Sends each command to both Troupe and Redis, and records the history.
class two_servers {
 public:
  explicit two_servers(const test::real_redis& redis)
      : dialect_(redis), redis_(redis), watcher_(redis), listener_(redis) {
    redis_.say({"FLUSHALL"});
    redis_.say({"CONFIG", "SET", "notify-keyspace-events", "EA"});
    listener_.say({"HELLO", "2"});
    listener_.say({"PSUBSCRIBE", "__keyevent@*"});
    ours_.state.tell(events_);
  }

  /// Runs a command on both. Returns a description of any mismatch, or an empty string.
  std::string say(const command_info& row, const words& command) {
    if (dialect_.parses_differently(row, command))
      return {};
    if (dialect_.creates_idle_consumers())
      create_consumer(row, command);
    auto problem = compare_answers(row, command);
    const auto our = std::exchange(events_.all, {});
    const auto their = changes_state(row.access) ? their_events() : events();
    if (row.group == "stream") // Redis also emits events for trimming and consumer creation
      return problem;
    // For SPOP see mirror_spop. Redis emits no event when BITFIELD only extends a string.
    const bool is_same = our == their || row.name == "SPOP" || row.name == "BITFIELD";
    return !problem.empty() || is_same ? problem : difference(show_events(our), show_events(their));
  }

  std::string compare_answers(const command_info& row, const words& command) {
    said_.push_back(command);
    ours_.now.ms = std::chrono::duration_cast<std::chrono::milliseconds>(
                       std::chrono::system_clock::now().time_since_epoch())
                       .count();
    const auto our = ours_.answer(command);
    if (our.starts_with('-')) {
      const auto their = say_without_waiting(command);
      return dialect_.excuses(row, our, their) ? "" : difference(show(our), show(their));
    }
    if (row.name == "SPOP")
      return pop_same(command, our);
    if (scans.contains(row.name))
      return difference_of_scans(row, command);
    if (row.name == "XADD")
      return add_same(command, our);
    const auto their = row.waits_for.empty() ? redis_.say(command) : say_without_waiting(command);
    if (dialect_.excuses(row, our, their))
      return {};
    if (random_reads.contains(row.name))
      return difference(shape(our), shape(their));
    if (times.contains(row.name) && head(our).count > 0) {
      const auto tolerated = row.name.starts_with('P') ? 1'000'000 : 1'000;
      return std::abs(head(our).count - head(their).count) < tolerated ? ""
                                                                       : difference(show(our), show(their));
    }
    if (row.name == "XPENDING" || row.name.starts_with("XINFO"))
      return difference(without_details(show(our)), without_details(show(their)));
    const bool is_sorted = unordered.contains(row.name);
    return difference(show(our, is_sorted), show(their, is_sorted));
  }

  /// Also checks that both agree on whether the command invalidates a WATCH on `key`.
  std::string say_and_watch(const command_info& row, const words& command, const std::string& key) {
    const auto before = ours_.answer({".versions", key});
    watcher_.say({"WATCH", key});
    if (auto problem = say(row, command); !problem.empty())
      return problem;
    watcher_.say({"MULTI"});
    const bool is_changed = head(watcher_.say({"EXEC"})).is_null();
    const auto after = ours_.answer({".versions", key});
    // `.versions` cannot detect a key that was created and deleted in between.
    const bool never_was = show(before) == "[0]" && show(after) == "[0]";
    return never_was || is_changed == (before != after)
               ? ""
               : key + (is_changed ? " has changed" : " hasn't changed");
  }

  std::string compare_state() {
    for (const char type : std::string("slhtzx")) {
      for (int n = 0; n < 3; ++n) {
        const auto key = type + std::to_string(n);
        const auto held = show(ours_.answer({"TYPE", key}));
        const words reader = held == "string"   ? words{"GET", key}
                             : held == "list"   ? words{"LRANGE", key, "0", "-1"}
                             : held == "hash"   ? words{"HGETALL", key}
                             : held == "set"    ? words{"SMEMBERS", key}
                             : held == "zset"   ? words{"ZRANGE", key, "0", "-1", "WITHSCORES"}
                             : held == "stream" ? words{"XINFO", "STREAM", key, "FULL", "COUNT", "0"}
                                                : words{"EXISTS", key};
        for (const auto& command : {reader, words{"PEXPIRETIME", key}}) {
          const std::vector<std::string_view> called(command.begin(), command.end());
          if (auto problem = say(*kv::find_command(called), command); !problem.empty())
            return problem;
        }
      }
    }
    return {};
  }

  /// The most recent commands, for failure messages.
  std::string story() const {
    std::string all;
    for (std::size_t n = said_.size() > 30 ? said_.size() - 30 : 0; n < said_.size(); ++n) {
      const std::vector<std::string_view> views(said_[n].begin(), said_[n].end());
      all += "\n  " + to_string(troupe::command(std::span<const std::string_view>(views)));
    }
    return all;
  }

  conversation& ours() { return ours_; }

 private:
  events their_events() {
    events all;
    listener_.send({"PING"});
    while (true) {
      const auto answer = listener_.next_answer();
      std::vector<std::string_view> texts;
      for (std::string_view rest = answer; const auto piece = kv::next_piece(rest);)
        if (piece->kind == '$')
          texts.push_back(piece->text);
      if (texts[0] == "pong")
        return all;
      all.insert(std::string(texts[2].substr(texts[2].find(':') + 1)) + " " + std::string(texts[3]));
    }
  }
  static std::string show_events(const events& all) {
    std::string text = "events:";
    for (const auto& event : all)
      text += " " + event + ",";
    return text;
  }

  /// Creates the consumer that a stream command names on both servers, in every stream that it may read.
  void create_consumer(const command_info& row, const words& command) {
    const names uses_consumer{"XREADGROUP", "XCLAIM", "XAUTOCLAIM"};
    if (!uses_consumer.contains(row.name) || command.size() < 4)
      return;
    for (const auto& key : command) {
      const words create{"XGROUP", "CREATECONSUMER", key, command[2], command[3]};
      ours_.answer(create);
      redis_.say(create);
    }
  }

  std::string difference(const std::string& our, const std::string& their) const {
    const bool is_equal = our == their || dialect_.normalize(our) == dialect_.normalize(their);
    return is_equal ? "" : "ours:  " + our + "\nredis: " + their;
  }

  /// Wraps the command in MULTI, where Redis does not block.
  std::string say_without_waiting(const words& command) {
    redis_.say({"MULTI"});
    const auto queued = redis_.say(command);
    const auto all = redis_.say({"EXEC"});
    return queued.starts_with('-') ? queued : all.substr(all.find('\n') + 1);
  }

  /// SPOP is random, so remove from Redis the members that Troupe popped.
  std::string pop_same(const words& command, const std::string& our) {
    words removal{"SREM", command[1]};
    for (const auto& member : texts_of(our))
      removal.push_back(member);
    if (removal.size() == 2)
      return difference(show(our), show(redis_.say(command)));
    return difference(std::to_string(removal.size() - 2), show(redis_.say(removal)));
  }

  /// Generated IDs depend on the clock, so give Redis the ID that Troupe generated.
  std::string add_same(words command, const std::string& our) {
    if (const auto id = std::find(command.begin() + 2, command.end(), "*");
        id != command.end() && head(our).kind == '$')
      *id = head(our).text;
    return difference(show(our), show(redis_.say(command)));
  }

  std::string difference_of_scans(const command_info& row, words command) {
    auto& cursor = command[row.name == "SCAN" ? 1 : 2];
    std::set<std::string> our;
    std::set<std::string> their;
    const auto collect = [&](std::set<std::string>& all, auto say) {
      cursor = "0";
      do {
        std::string_view rest = say();
        kv::next_piece(rest);
        cursor = kv::next_piece(rest)->text;
        for (const auto& text : texts_of(rest))
          all.insert(dialect_.normalize(text));
      } while (cursor != "0");
    };
    std::string answer;
    collect(our, [&] { return std::string_view(answer = ours_.answer(command)); });
    collect(their, [&] { return std::string_view(answer = redis_.say(command)); });
    return our == their ? "" : "the scans differ";
  }

  test::redis_dialect dialect_;
  test::real_redis::client redis_;
  test::real_redis::client watcher_;
  test::real_redis::client listener_;
  our_events events_;
  conversation ours_;
  std::vector<words> said_;
};

/// The commands that both servers implement.
std::vector<const command_info*> compared_commands(const test::real_redis& redis) {
  test::real_redis::client client(redis);
  std::vector<const command_info*> rows;
  for (const auto* const row : kv::all_commands())
    if (row->group != "internal" && row->group != "scripting" && !not_compared.contains(row->name) &&
        client.say({"COMMAND", "INFO", kv::shown_name(*row)}) != "*1\r\n_\r\n")
      rows.push_back(row);
  return rows;
}

std::string play(const test::real_redis& redis, std::uint64_t seed,
                 const std::vector<const command_info*>& rows) {
  two_servers servers(redis);
  kv::command_maker maker(seed);
  for (int n = 0; n < 1000; ++n) {
    const auto& row = *maker.chance().pick(rows);
    if (rare.contains(row.name) && maker.chance().below(10) > 0)
      continue;
    const auto command = maker.make(row);
    if (std::find(command.begin(), command.end(), "IFEQ") != command.end())
      continue; // a Valkey extension
    if (row.group == "stream" && (std::find(command.begin(), command.end(), "BLOCK") != command.end() ||
                                  std::find(command.begin(), command.end(), "~") != command.end()))
      continue; // BLOCK would hang, and `~` depends on the block layout of Redis
    // SORT BY leaves the order of ties and of unsorted sets unspecified.
    if (row.name.starts_with("SORT") && std::find(command.begin(), command.end(), "BY") != command.end() &&
        (servers.ours().say("TYPE " + command[1]) == "set" ||
         std::find(command.begin(), command.end(), "ALPHA") != command.end()))
      continue;
    // Lexicographic ranges are only defined if all scores are equal.
    if (row.name.find("LEX") != std::string_view::npos ||
        std::find(command.begin(), command.end(), "BYLEX") != command.end())
      for (const std::string key : {"z0", "z1", "z2"})
        servers.say(*kv::find_command("ZINTERSTORE"), {"ZINTERSTORE", key, "1", key, "WEIGHTS", "0"});
    const bool is_watched = row.name != "BITFIELD" && row.keys.first > 0 && changes_state(row.access) &&
                            command.size() > 2 && !unnoticed.contains(row.name);
    const auto problem = is_watched && maker.chance().below(4) == 0
                             ? servers.say_and_watch(row, command, command[maker.chance().below(2) + 1])
                             : servers.say(row, command);
    if (!problem.empty())
      return problem + "\nafter" + servers.story();
  }
  auto problem = servers.compare_state();
  return problem.empty() ? problem : problem + "\nafter" + servers.story();
}

/// @param choose  selects the commands to run from all comparable ones
template <class F>
void play_all(F choose) {
  if (!test::real_redis::is_installed()) {
    MESSAGE("skipped: Redis is not installed (apt-get install redis-tools)");
    return;
  }
  const test::real_redis redis;
  const auto rows = choose(compared_commands(redis));
  const auto first = from_environment("TROUPE_SEED", 1);
  const auto seeds = from_environment("TROUPE_SEEDS", first == 1 ? 40 : 1);
  for (auto seed = first; seed < first + seeds; ++seed) {
    const auto problem = play(redis, seed, rows);
    CHECK_MESSAGE(problem.empty(), "TROUPE_SEED=" << seed << "\n" << problem);
  }
}

} // namespace

TEST_SUITE_BEGIN("keyspace");

TEST_CASE("random commands have the same replies and effects as in Redis") {
  play_all([](auto all) { return all; });
}

TEST_CASE("HyperLogLog values are interchangeable with Redis") {
  if (!test::real_redis::is_installed())
    return;
  const test::real_redis redis;
  test::real_redis::client theirs(redis);
  conversation ours;
  ours.answer({"PFADD", "ours"});
  theirs.say({"PFADD", "theirs"});
  for (const int elements : {0, 100, 1'000, 5'000, 100'000}) { // the last two are dense
    CAPTURE(elements);
    for (int n = 0; n < elements; ++n)
      ours.answer({"PFADD", "ours", std::to_string(n)});
    for (int n = 0; n < elements; n += 100) {
      words command{"PFADD", "theirs"};
      for (int i = n; i < n + 100; ++i)
        command.push_back(std::to_string(i));
      theirs.say(command);
    }
    theirs.say({"SET", "ours", std::string(head(ours.answer({"GET", "ours"})).text)});
    ours.answer({"SET", "theirs", std::string(head(theirs.say({"GET", "theirs"})).text)});
    const auto count = show(theirs.say({"PFCOUNT", "theirs"}));
    for (const auto* const key : {"ours", "theirs"}) {
      CHECK(show(ours.answer({"PFCOUNT", key})) == count);
      CHECK(show(theirs.say({"PFCOUNT", key})) == count);
    }
  }
}

TEST_CASE("stream-heavy workloads have the same replies and effects as in Redis") {
  play_all([](const auto& all) {
    std::vector<const command_info*> chosen;
    for (const auto* const row : all) {
      const bool is_usual = row->name == "XADD" || row->name == "XREADGROUP" || row->name == "XGROUP CREATE";
      if (row->group == "stream" || row->name == "COPY" || row->name == "DEL")
        chosen.insert(chosen.end(), is_usual ? 5 : 1, row);
    }
    return chosen;
  });
}
