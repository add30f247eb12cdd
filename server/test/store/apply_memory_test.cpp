// Applying an entry needs no more memory than its trial did. The peaks come from the allocator's hooks.

#include "protocol/random_source.hpp"
#include "server/test/store/keyspace_fixture.hpp"
#include "test/support/seeds.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstdlib>

namespace troupe::test::apply_memory {

namespace {

using lines = std::vector<std::string>;

/// The deleted data that an entry may leave unfreed, and a little for its events.
constexpr std::int64_t tolerance = (256 + 16) << 10;

template <class Action>
std::int64_t peak_of(const Action& action) {
  store::counted_heap::take_peak();
  const auto before = store::counted_heap::bytes();
  action();
  return store::counted_heap::take_peak() - before;
}

std::string as_script(const lines& commands) {
  std::string source;
  for (const auto& line : commands)
    source += fmt::format("redis.pcall('{}') ", fmt::join(split_args(line), "','"));
  return fmt::format("EVAL \"{}\" 0", source);
}

/// Has a value of each type that is too large to be freed at once.
struct node_with_large_values : keyspace_fixture {
  node_with_large_values() {
    run("SETBIT a 8000000 1");
    run("SETBIT b 8000000 1");
    for (int n = 0; n < 100; ++n) {
      const auto element = std::to_string(n) + std::string(4'000, 'e');
      execute({"SADD", "set", element});
      execute({"RPUSH", "list", element});
      execute({"HSET", "hash", element, "v"});
      execute({"XADD", "stream", "*", "field", element});
    }
  }

  void free_deleted_data() {
    while (state.free_step()) {
    }
  }

  /// Tries the transaction, applies it, and compares the peaks. Returns that of applying.
  std::int64_t check_peaks(const lines& commands, bool has_snapshot = false) {
    const store::entry_stamp entry{++last_index, {1}, now};
    const cluster::operation request = multi(commands);
    const auto snapshot = has_snapshot ? state.take_snapshot() : nullptr;
    free_deleted_data();
    const auto tried = peak_of([&] {
      const auto trial = state.make_savepoint();
      last_logged = state.evaluate(entry, 0, request);
    });
    free_deleted_data();
    std::string reply;
    const auto applied = peak_of([&] { reply = state.apply(entry, 0, last_logged, options).reply; });
    REQUIRE_MESSAGE(reply.starts_with('*'), reply);
    REQUIRE(applied <= tried + tolerance);
    return applied;
  }
};

/// Commands that build a large value in `t`, and perhaps discard it.
lines random_round(random_source& random) {
  static const std::vector<lines> builders{
      {"BITOP AND t a b"},
      {"BITOP NOT t a", "GETRANGE t 0 99999"},
      {"DEL t", "SETRANGE t 1000000 x"},
      {"COPY a t REPLACE", "SETBIT t 16000000 1"},
      {"SUNIONSTORE t set set"},
      {"ZUNIONSTORE t 1 set"},
      {"ZUNIONSTORE t 1 set", "ZREMRANGEBYRANK t 1 -1"},
      {"SORT list BY nosort STORE t"},
      {"SORT set BY nosort STORE t", "LTRIM t 0 0"},
      {"COPY hash t REPLACE", "HSET t f v"},
      {"COPY stream t REPLACE", "XTRIM t MAXLEN 1"},
  };
  static const lines endings{"EXISTS t",           "DEL t",
                             "UNLINK t",           "SET t v",
                             "PEXPIRE t 0",        "RENAME t u",
                             "MSET t v",           "COPY b t REPLACE",
                             "SINTERSTORE t none", "COPY t u DB 1 REPLACE"};
  auto commands = builders[random.below(builders.size())];
  commands.push_back(endings[random.below(endings.size())]);
  return commands;
}

/// Each round is plain commands, one script, or a script for each command.
lines random_transaction(random_source& random) {
  lines commands;
  const bool has_only_scripts = random.below(2) == 0;
  for (auto rounds = 2 + random.below(10); rounds > 0; --rounds) {
    const auto round = random_round(random);
    if (random.below(3) == 0)
      commands.push_back(as_script(round));
    else
      for (const auto& line : round)
        commands.push_back(has_only_scripts || random.below(2) == 0 ? as_script({line}) : line);
  }
  return commands;
}

} // namespace

TEST_CASE("apply memory: a random transaction needs no more than its trial") {
  for (std::uint64_t seed = 1; seed <= test::seed_count(12); ++seed) {
    random_source random(seed, 0);
    node_with_large_values node;
    for (int n = 0; n < 4; ++n) {
      const auto commands = random_transaction(random);
      INFO(fmt::format("with TROUPE_SEEDS={}: {}", seed, fmt::join(commands, "; ")));
      node.check_peaks(commands, seed % 2 == 0);
    }
  }
}

TEST_CASE_FIXTURE(node_with_large_values, "apply memory: replaced values do not add up within a request") {
  run(set_limit("max-request-memory", 4'000'000));
  const lines plain(12, "BITOP AND tmp a b");
  for (const auto& commands : {plain, lines{as_script(plain)}, lines(12, as_script({plain.front()}))}) {
    CHECK(check_peaks(commands) < 2'500'000);
    CHECK(run("BITCOUNT tmp") == "1");
    run("DEL tmp");
  }
}

TEST_CASE_FIXTURE(node_with_large_values, "apply memory: replaced values do not add up without a gauge") {
  state.set_gauges({});
  CHECK(check_peaks(lines(12, as_script({"BITOP AND tmp a b"}))) < 2'500'000);
}

TEST_CASE_FIXTURE(node_with_large_values, "apply memory: a deleted copy does not make a write copy pages") {
  std::string touch_pages = "BITFIELD a";
  for (int offset = 0; offset < 8'000'000; offset += 100'000)
    touch_pages += fmt::format(" SET u1 {} 1", offset);
  check_peaks({as_script({"COPY a t"}), as_script({"DEL t"}), touch_pages});
}

TEST_CASE_FIXTURE(keyspace_fixture, "apply memory: a transaction that allocates little still frees lazily") {
  lines members{"SADD", "large"};
  for (int n = 0; n < 10'000; ++n)
    members.push_back(fmt::format("m{}", n));
  execute(members);
  run(multi({"UNLINK large", "SET k v", as_script({"SET l v"})}));
  CHECK(state.free_step());
}

} // namespace troupe::test::apply_memory
