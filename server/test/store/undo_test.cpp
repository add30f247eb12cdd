// Savepoints restore the exact state, at a cost that does not depend on its size.

#include "server/sim/command_generator.hpp"
#include "server/store/dispatch/commands.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <set>

namespace troupe::test::undo {

namespace {

/// A snapshot, and the derived state that a snapshot leaves out.
std::string describe(keyspace_fixture& node) {
  auto text = node.snapshot() + fmt::format(" {} {}", node.state.used_bytes(), node.state.next_expiry().ms);
  for (const auto& database : node.state.state().databases)
    text += fmt::format(" {} {}", database.size(), database.expires_count());
  return text;
}

/// Sends the same writes to a node that speculates and to one that never does.
class random_writes {
 public:
  explicit random_writes(std::uint64_t seed) : generator_(seed) {
    std::ranges::copy_if(store::all_commands(), std::back_inserter(commands),
                         [](const auto* info) { return changes_state(*info); });
  }

  /// A write with random arguments, in one of three databases.
  cluster::log_payload generate(const store::command_info& info) {
    return {{}, random_database(), cluster::run_command{to_command(generator_.generate(info))}};
  }
  /// Any write, with a bias towards those that create something worth reverting.
  cluster::log_payload generate() {
    auto& rng = generator_.rng();
    const auto key = fmt::format("s{}", rng.below(3));
    const auto other_key = fmt::format("s{}", rng.below(3));
    const std::vector<cluster::operation> favourites{
        cluster::run_command{{"SETRANGE", key, std::to_string(rng.below(600)), "large"}},
        cluster::run_command{{"SETRANGE", key, std::to_string(page_bytes - 10 + rng.below(20)), "paged"}},
        fill_packed(),
        cluster::run_command{{"RENAME", key, other_key}},
        cluster::run_command{{"PEXPIRE", key, std::to_string(rng.below(50))}},
        cluster::run_command{{"HSETEX", "h0", "PX", std::to_string(rng.below(50)), "FIELDS", "1", key, "v"}},
        cluster::run_command{{"XGROUP", "CREATE", "x0", "g0", "0", "MKSTREAM"}},
        cluster::run_command{
            {"FUNCTION", "LOAD", "REPLACE", "#!lua name=a\nredis.register_function('" + key + "', type)"}},
        cluster::run_command{
            {"EVAL", "redis.call('append', KEYS[1], 1) return '" + key + "'", "1", other_key}},
        cluster::by_node(cluster::watch_keys{{key, "absent"}, true}),
        set_limit("max-script-time-ms", 1'000 + rng.below(2))};
    if (rng.bernoulli(0.3))
      return {{}, random_database(), rng.pick(favourites)};
    const auto* info = rng.pick(commands);
    while (info->name.starts_with("FLUSH") && rng.bernoulli(0.8))
      info = rng.pick(commands);
    return generate(*info);
  }
  random_source& rng() { return generator_.rng(); }

  std::vector<const store::command_info*> commands;

 private:
  static constexpr auto page_bytes = store::byte_string::page_bytes;

  /// Makes a packed collection so large that the undo log patches it.
  cluster::operation fill_packed() {
    auto args = split_args(rng().pick(std::vector<std::string>{"HSET h1", "SADD t1", "ZADD z1"}));
    for (std::int64_t n = 0; n < 120; ++n)
      args.push_back(std::to_string(1'000'000'000'000'000 + n));
    return cluster::run_command{to_command(args)};
  }
  cluster::database_index random_database() {
    return static_cast<cluster::database_index>(rng().bernoulli(0.8) ? 0 : rng().below(3));
  }

  testkit::command_generator generator_;
};

void submit(keyspace_fixture& node, const cluster::log_payload& write) {
  node.submit(write.operation, write.database);
}

/// Runs random writes under nested savepoints, each of which is released or checked and rolled back.
void speculate(keyspace_fixture& node, random_writes& writes, int depth) {
  const auto before = describe(node);
  const bool is_released = depth > 0 && writes.rng().bernoulli(0.5);
  {
    auto savepoint = node.state.make_savepoint();
    for (auto count = writes.rng().below(8); count > 0; --count)
      if (depth < 2 && writes.rng().bernoulli(0.3))
        speculate(node, writes, depth + 1);
      else
        submit(node, writes.generate());
    if (is_released)
      savepoint.release();
  }
  if (!is_released)
    REQUIRE(describe(node) == before);
}

} // namespace

TEST_SUITE_BEGIN("undo");

TEST_CASE("a savepoint reverts every write command, which then has the same effect again") {
  random_writes writes(1);
  keyspace_fixture node;
  for (int round = 0; round < 20; ++round)
    for (const auto* const info : writes.commands) {
      for (int n = 0; n < 3; ++n)
        submit(node, writes.generate());
      const auto write = writes.generate(*info);
      const auto text = to_string(cluster::to_argv(write.operation));
      CAPTURE(text);
      const auto before = describe(node);
      const auto index = node.last_index;
      std::string speculated;
      ++node.now.ms;
      {
        const auto savepoint = node.state.make_savepoint();
        submit(node, write);
        speculated = node.snapshot();
      }
      REQUIRE(describe(node) == before);
      node.last_index = index;
      submit(node, write);
      REQUIRE(node.snapshot() == speculated);
    }
}

TEST_CASE("nested savepoints restore the exact state, also during a snapshot") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    random_writes writes(seed);
    keyspace_fixture node;
    for (int round = 0; round < 100; ++round) {
      for (int n = 0; n < 5; ++n)
        submit(node, writes.generate());
      const auto expected = checksum(node.state);
      const auto snapshot = round % 2 == 0 ? node.state.take_snapshot() : nullptr;
      node.now.ms += 3;
      speculate(node, writes, 0);
      if (snapshot)
        REQUIRE(checksum(*snapshot) == expected);
    }
  }
}

TEST_CASE("memory usage and OOM verdicts depend on neither snapshots, rollbacks nor reclamation") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    random_writes writes(seed);
    keyspace_fixture original, restored, unreclaimed;
    const auto keeps_expired_keys = unreclaimed.state.make_savepoint();
    for (int round = 0; round < 500; ++round) {
      auto write = writes.generate();
      if (round % 100 == 50)
        write.operation = set_limit("maxmemory", writes.rng().below(6'000));
      std::set<std::pair<std::string, std::size_t>> outcomes;
      for (auto* const node : {&original, &restored, &unreclaimed}) {
        ++node->now.ms;
        auto reply = node->submit(write.operation, write.database).reply;
        outcomes.emplace(std::move(reply), node->state.used_bytes());
      }
      REQUIRE_MESSAGE(outcomes.size() == 1, to_string(cluster::to_argv(write.operation)));
      if (round % 20 != 0)
        continue;
      const auto index = original.last_index;
      speculate(original, writes, 0);
      original.last_index = index;
      const auto reader = restored.state.make_snapshot_reader();
      REQUIRE(!reader->read(original.snapshot(), true));
      restored.state.load_snapshot(*reader);
    }
  }
}

TEST_CASE("a savepoint copies neither a large string nor the untouched parts of a collection") {
  keyspace_fixture node;
  node.run("SETRANGE s 100000 x");
  for (int n = 0; n < 1'000; ++n)
    node.run("RPUSH l element");
  const auto& database = node.state.state().databases[0];
  const auto address_of = [&](std::string_view key) -> const void* {
    const auto value = database.find(key)->value;
    return value.as<store::byte_string>() ? value.as<store::byte_string>()->first_page().data()
                                          : value.as<store::list>()->at(0).data();
  };
  const auto *const string = address_of("s"), *const first_element = address_of("l");
  const auto savepoint = node.state.make_savepoint();
  for (const auto* const line : {"SETBIT s 7 1", "SETRANGE s 5 abc", "APPEND s x", "BITFIELD s SET u8 99 1",
                                 "EXPIRE s 100", "RENAME s t", "RPUSH l last"})
    node.run(line);
  CHECK(address_of("t") == string);
  CHECK(address_of("l") == first_element);
}

TEST_SUITE_END();

} // namespace troupe::test::undo
