// What the library guarantees to a custom state machine, and how it finds a faulty one.

#include "protocol/small_state_machine.hpp"
#include "testkit/cluster/clients/client_cluster.hpp"
#include "testkit/cluster/machine_chaos.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <memory>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

namespace troupe::test::cluster_state_machine_test {

using namespace std::chrono_literals;

namespace {

const std::vector<std::string> no_violations;

template <class Machine>
std::unique_ptr<state_machine> make() {
  return std::make_unique<Machine>();
}

/// Has no state. A write returns its context, or the part that it names. READ returns the time.
struct context_echo : small_state_machine<context_echo> {
  bool is_read(const command& cmd) const override { return cmd[0] == "READ"; }
  std::string read(const command&, wall_time now) override { return std::to_string(now.ms); }
  std::string apply(const command& cmd, const apply_context& ctx) override {
    if (cmd[0] == "TIME")
      return std::to_string(ctx.time.ms);
    return fmt::format("{} {} {} {}", ctx.index.value, ctx.term.value, ctx.request.client, ctx.request.mid);
  }
  void save(std::string&) const {}
  void load(snapshot_parser&) {}
};

std::int64_t time_of(testkit::test_cluster& cluster, const char* name) {
  return std::stoll(cluster.execute({name}).value());
}

/// SWAP stores its argument and returns the previous one. READ returns the stored one.
struct cell : small_state_machine<cell> {
  bool is_read(const command& cmd) const override { return cmd[0] == "READ"; }
  std::string read(const command&, wall_time) override { return value; }
  std::string apply(const command& cmd, const apply_context&) override {
    return std::exchange(value, cmd[1]);
  }
  void save(std::string& out) const { write_text(out, value); }
  void load(snapshot_parser& in) { value = in.text(); }
  std::string value;
};

std::string all_bytes(std::size_t size) {
  std::string bytes(size, '\0');
  for (std::size_t i = 0; i < size; ++i)
    bytes[i] = static_cast<char>(i * 7 + i / 256);
  return bytes;
}

enum class defect {
  none,
  global_counter,
  unsaved_counter,
  unloaded_counter,
  mutating_read,
  throws,
  read_throws
};

/// ACQUIRE name returns a fencing token, or "busy" for a second after that. TOKEN name reads the token.
template <defect Defect>
struct leases : small_state_machine<leases<Defect>> {
  bool is_read(const command& cmd) const override { return cmd[0] == "TOKEN"; }
  std::string read(const command& cmd, wall_time now) override {
    if (Defect == defect::mutating_read)
      ++last_token;
    const auto found = held.find(std::string(cmd[1]));
    if (Defect == defect::read_throws && found == held.end())
      throw std::runtime_error("no such lease");
    const bool is_held = found != held.end() && std::cmp_less(now.ms, found->second.expiry_ms);
    return is_held ? std::to_string(found->second.token) : "";
  }
  std::string apply(const command& cmd, const apply_context& ctx) override {
    static std::uint64_t global_token = 0;
    auto& current = held[std::string(cmd[1])];
    const auto now_ms = static_cast<std::uint64_t>(ctx.time.ms);
    if (now_ms < current.expiry_ms)
      return Defect == defect::throws ? throw std::runtime_error("already held") : "busy";
    current = {Defect == defect::global_counter ? ++global_token : ++last_token, now_ms + 1'000};
    return std::to_string(current.token);
  }
  void save(std::string& out) const {
    write_number(out, held.size());
    for (const auto& [name, current] : held) {
      write_text(out, name);
      write_number(out, current.token);
      write_number(out, current.expiry_ms);
    }
    if (Defect != defect::unsaved_counter)
      write_number(out, last_token);
  }
  void load(snapshot_parser& in) {
    for (auto remaining = in.number(); remaining > 0 && !in.stopped(); --remaining) {
      auto& current = held[std::string(in.text())];
      current = {in.number(), in.number()};
    }
    if (Defect != defect::unsaved_counter && Defect != defect::unloaded_counter)
      last_token = in.number();
  }

  struct lease {
    std::uint64_t token = 0;
    std::uint64_t expiry_ms = 0;
  };
  std::map<std::string, lease> held;
  std::uint64_t last_token = 0;
};

template <defect Defect>
testkit::chaos_options lease_chaos() {
  return {.make_state = make<leases<Defect>>, .make_command = [](random_source& rng) {
            return command{rng.bernoulli(0.5) ? "ACQUIRE" : "TOKEN", std::to_string(rng.below(3))};
          }};
}

template <defect Defect>
std::string violation_of() {
  return testkit::run_chaos(lease_chaos<Defect>()).value_or(testkit::chaos_failure{}).violation;
}

/// Stands in for a real clock, which a state machine must not read. It ticks after every `readings_per_tick`.
struct outside_clock {
  std::uint64_t read() { return readings++ / readings_per_tick; }
  std::uint64_t readings_per_tick = 1;
  std::uint64_t readings = 0;
};

/// Every write stores the time of an outside clock, and returns nothing.
struct stamp : small_state_machine<stamp> {
  static inline outside_clock clock;
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return ""; }
  std::string apply(const command&, const apply_context&) override {
    time = clock.read();
    return "";
  }
  void save(std::string& out) const { write_number(out, time); }
  void load(snapshot_parser& in) { time = in.number(); }
  std::uint64_t time = 0;
};

/// Once it has applied a write, its `save` throws, or else its `load`.
template <bool ThrowsInSave>
struct throwing_snapshots : small_state_machine<throwing_snapshots<ThrowsInSave>> {
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return ""; }
  std::string apply(const command&, const apply_context&) override { return std::to_string(++writes); }
  void save(std::string& out) const {
    if (ThrowsInSave && writes > 0)
      throw std::runtime_error("oops");
    write_number(out, writes);
  }
  void load(snapshot_parser& in) {
    if (in.number() > 0)
      throw std::runtime_error("oops");
  }
  std::uint64_t writes = 0;
};

template <class Machine>
std::string violation_under_writes() {
  const auto failure = testkit::run_chaos(
      {.make_state = make<Machine>, .make_command = [](random_source&) { return command{"WRITE"}; }});
  return failure.value_or(testkit::chaos_failure{}).violation;
}

/// Its snapshots show the state when they are written, instead of when they were taken.
struct lazy_cell : state_machine {
  struct writer : snapshot_writer {
    explicit writer(const cell& live) : source(live) {}
    bool write_chunk(std::string& out, std::size_t) override {
      source.save(out);
      return true;
    }
    const cell& source;
  };
  bool is_read(const command& cmd) const override { return inner.is_read(cmd); }
  std::string read(const command& cmd, wall_time now) override { return inner.read(cmd, now); }
  std::string apply(const command& cmd, const apply_context& ctx) override { return inner.apply(cmd, ctx); }
  std::unique_ptr<snapshot_writer> take_snapshot() override { return std::make_unique<writer>(inner); }
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const override {
    return inner.make_snapshot_reader();
  }
  void load_snapshot(raft::snapshot_reader& parsed) override { inner.load_snapshot(parsed); }
  cell inner;
};

/// A lease of `Seconds`, with a bug where it expires: it counts the expiries in a member that it does not
/// save.
template <std::uint64_t Seconds>
struct long_lease : small_state_machine<long_lease<Seconds>> {
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return ""; }
  std::string apply(const command&, const apply_context& ctx) override {
    if (const auto now_ms = static_cast<std::uint64_t>(ctx.time.ms); now_ms >= expiry_ms)
      expiries += std::exchange(expiry_ms, now_ms + Seconds * 1'000) > 0 ? 1 : 0;
    return std::to_string(expiries);
  }
  void save(std::string& out) const { write_number(out, expiry_ms); }
  void load(snapshot_parser& in) { expiry_ms = in.number(); }
  std::uint64_t expiry_ms = 0;
  int expiries = 0;
};

/// Sells its initial stock, one item for each write. Its settings come from `make_state`, and are not saved.
struct shop : small_state_machine<shop> {
  struct settings {
    bool saves_sales = true;
    bool replaces_stock = true;
    std::size_t item_bytes = 1;
  };
  static state_machine_factory with(const settings& chosen) {
    return [shared = std::make_shared<settings>(chosen)] {
      auto made = std::make_unique<shop>();
      made->config = shared;
      made->stock = {std::string(shared->item_bytes, 'a'), std::string(shared->item_bytes, 'b')};
      return made;
    };
  }
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return ""; }
  std::string apply(const command&, const apply_context&) override {
    if (!stock.empty())
      stock.erase(stock.begin());
    return std::to_string(++sales);
  }
  void save(std::string& out) const {
    write_number(out, config->saves_sales ? sales : 0);
    write_number(out, stock.size());
    for (const auto& item : stock)
      write_text(out, item);
  }
  void load(snapshot_parser& in) {
    if (!config || sales > 0)
      return in.fail("not a new object from make_state");
    sales = in.number();
    if (config->replaces_stock)
      stock.clear();
    for (auto remaining = in.number(); remaining > 0 && !in.stopped(); --remaining)
      stock.emplace(in.text());
  }
  std::shared_ptr<settings> config;
  std::set<std::string> stock;
  std::uint64_t sales = 0;
};

/// A stack whose invariant is that it holds fewer than five items.
struct stack : small_state_machine<stack> {
  static std::optional<std::string> audit(state_machine& state) {
    return dynamic_cast<stack&>(state).depth < 5 ? std::nullopt : std::optional<std::string>("too deep");
  }
  bool is_read(const command& cmd) const override { return cmd[0] == "DEPTH"; }
  std::string read(const command&, wall_time) override { return std::to_string(depth); }
  std::string apply(const command& cmd, const apply_context&) override {
    depth = cmd[0] == "PUSH" ? depth + 1 : depth - std::min<std::uint64_t>(depth, 1);
    return "";
  }
  void save(std::string& out) const { write_number(out, depth); }
  void load(snapshot_parser& in) { depth = in.number(); }
  std::uint64_t depth = 0;
};

/// A walk on a ring of eleven places, whose invariant is that it never takes five steps of a fixed route.
/// Removing any earlier step moves the route's start.
struct walk : small_state_machine<walk> {
  static std::optional<std::string> audit(state_machine& state) {
    return dynamic_cast<walk&>(state).matched < 5 ? std::nullopt : std::optional<std::string>("found");
  }
  bool is_read(const command& cmd) const override { return cmd[0] == "DEPTH"; }
  std::string read(const command&, wall_time) override { return std::to_string(place); }
  std::string apply(const command& cmd, const apply_context&) override {
    constexpr std::array<std::uint64_t, 6> route{1, 2, 1, 2, 3, 0};
    place = (place + (cmd[0] == "PUSH" ? 1 : 10)) % 11;
    matched = place == route.at(matched) ? std::min<std::uint64_t>(matched + 1, 5) : place == 1 ? 1 : 0;
    return "";
  }
  void save(std::string& out) const {
    write_number(out, place);
    write_number(out, matched);
  }
  void load(snapshot_parser& in) {
    place = in.number();
    matched = in.number();
  }
  std::uint64_t place = 0;
  std::uint64_t matched = 0;
};

template <class Machine>
void check_shrinks_to_few_requests(std::uint64_t seed) {
  const auto make_command = [](random_source& rng) {
    return command{std::array{"PUSH", "POP", "DEPTH"}.at(rng.below(3))};
  };
  testkit::chaos_options options{
      .make_state = make<Machine>, .make_command = make_command, .seed = seed, .invariant = Machine::audit};
  const auto failure = testkit::run_chaos(options).value();
  CAPTURE(failure.report);
  CHECK(std::ranges::count(failure.report, '\n') - 2 <= 8); // faults and requests
  options.seed = failure.seed;
  options.keep = failure.keep;
  CHECK(testkit::run_chaos(options).value().report == failure.report);
}

/// Appends to the key `k`, and loses the reply. Retries that after other writes from this many clients.
void retry_append_late(testkit::test_cluster& cluster, std::size_t writes, std::size_t clients) {
  const auto leader = cluster.elect();
  cluster.network().cut_one_way(leader, testkit::first_client);
  const auto append =
      cluster.submit({"APPEND", "k", "x"}, testkit::first_client, leader, {.retry_after = 0s});
  cluster.run_for(1s);
  cluster.heal();
  for (std::size_t i = 0; i < writes; ++i) {
    cluster.submit({"SET", "other", "v"},
                   {static_cast<std::uint16_t>(testkit::first_client.value + i % clients)}, leader);
    cluster.run_for(1ms);
  }
  for (const auto id : cluster.ids()) {
    cluster.crash(id);
    cluster.start(id);
  }
  REQUIRE_FALSE(cluster.request(append).replied_at);
  cluster.resend(append, cluster.elect());
  cluster.run_for(1s);
  REQUIRE(cluster.request(append).replied_at);
}

} // namespace

// ---- time

TEST_CASE("state machine: log time advances with virtual time, on all replicas and across restarts") {
  for (const bool durable : {false, true})
    for (const std::size_t snapshot_after_bytes : {0U, 1U}) {
      testkit::test_cluster cluster({.router = {.snapshot_after_bytes = snapshot_after_bytes},
                                     .clock_offsets = {0h, 5h, 20h},
                                     .durable = durable,
                                     .make_state = make<context_echo>});
      cluster.elect();
      const auto first = time_of(cluster, "TIME");
      CHECK(std::abs(first - cluster.true_wall_time().ms) <= 1);
      cluster.run_for(60s);
      const auto second = time_of(cluster, "TIME");
      CHECK(std::abs(second - first - 60'000) <= 1);
      cluster.run_for(2s);
      for (const auto id : cluster.ids()) {
        cluster.crash(id);
        cluster.start(id);
      }
      cluster.run_for(10s);
      for (const auto id : cluster.ids())
        CHECK(testkit::clients_of(cluster).state(id).read({"READ"}, {}) ==
              std::to_string(cluster.core(id).last_timestamp().ms));
      CHECK(std::abs(time_of(cluster, "READ") - cluster.true_wall_time().ms) <= 1);
      const auto third = time_of(cluster, "TIME");
      CHECK(std::abs(third - cluster.true_wall_time().ms) <= 1);
      CHECK(cluster.verify() == no_violations);
    }
}

TEST_CASE("state machine: log time does not go back under a leader that got it from a snapshot") {
  testkit::test_cluster cluster({.router = {.snapshot_after_bytes = 1}, .make_state = make<context_echo>});
  const auto leader = cluster.elect();
  const replica_id late{static_cast<std::uint16_t>((leader.value + 1) % 3)};
  cluster.crash(late);
  cluster.set_clock_skew(late, -1h);
  cluster.start(late); // now, because the entry of its new session must not follow the snapshot
  cluster.run_for(2s);
  cluster.isolate({late});
  cluster.run_for(10s);
  for (int i = 0; i < 20; ++i)
    cluster.execute({"TIME"});
  const auto last =
      std::stoll(cluster.execute({"TIME", std::string(10'000, 'x')}).value()); // forces a snapshot
  const auto written_at = cluster.now();
  cluster.run_for(2s); // the replies are compared, which takes two more entries
  REQUIRE(cluster.snapshot(leader).outcome == outcome::ok);
  cluster.heal();
  cluster.run_until(written_at + 6s);
  REQUIRE(cluster.core(late).log().base_index() == cluster.core(leader).log().last_index());
  cluster.transfer_leadership(leader, late);
  cluster.run_for(1s);
  REQUIRE(cluster.leader() == late);
  CHECK(testkit::clients_of(cluster).state(late).read({"READ"}, {}) >= std::to_string(last));
  CHECK(time_of(cluster, "READ") - last == doctest::Approx(7'000).epsilon(0.01));
  CHECK(time_of(cluster, "TIME") - last == doctest::Approx(7'000).epsilon(0.01)); // nor does it stand still
  CHECK(cluster.verify() == no_violations);
}

TEST_CASE("state machine: the context has the entry's index and term, and the request's id") {
  testkit::test_cluster cluster({.make_state = make<context_echo>});
  const auto& core = cluster.core(cluster.elect());
  const auto reply = cluster.execute({"CONTEXT"});
  CHECK(reply == fmt::format("{} {} {} {}", core.log().last_index().value, core.term().value,
                             to_string(cluster.request(0).last_target), cluster.request(0).mid));
}

// ---- bytes

TEST_CASE("state machine: arguments, replies and snapshots may be empty, large or binary") {
  for (const bool durable : {false, true}) {
    testkit::test_cluster cluster(
        {.router = {.snapshot_after_bytes = 1'000}, .durable = durable, .make_state = make<cell>});
    const auto absent = replica_id{static_cast<std::uint16_t>((cluster.elect().value + 1) % 3)};
    cluster.crash(absent);
    cluster.run_for(10s);
    std::string previous;
    for (const auto& value : {std::string("\xff\xfe"), std::string(), std::string("a\0b", 3),
                              all_bytes(100'000), all_bytes(2'000'000)}) {
      CHECK((cluster.execute({"SWAP", value}) == previous));
      CHECK((cluster.execute({"READ", value}) == value));
      previous = value;
    }
    cluster.run_for(1s);
    cluster.start(absent);
    cluster.run_for(10s);
    CHECK(cluster.core(absent).log().base_index() > log_index{1});
    CHECK((cluster.state(absent).read({"READ"}, {}) == previous));
    CHECK(cluster.verify() == no_violations);
  }
}

TEST_CASE("state machine: a retried write gets its large reply, also after a restart from a snapshot") {
  testkit::test_cluster cluster({.router = {.snapshot_after_bytes = 1}, .make_state = make<cell>});
  const auto leader = cluster.elect();
  const auto large = all_bytes(100'000);
  cluster.execute({"SWAP", large});
  const replica_id origin{static_cast<std::uint16_t>((leader.value + 1) % 3)};
  cluster.network().cut_one_way(leader, origin);
  const auto swap = cluster.submit({"SWAP", all_bytes(200'000)}, testkit::first_client, origin);
  cluster.run_for(500ms);
  REQUIRE_FALSE(cluster.request(swap).replied_at);
  for (const auto id : cluster.ids())
    if (id != origin) {
      REQUIRE(cluster.core(id).log().last_index() ==
              cluster.internals().at(id).storage.durable.load().snapshot_index() + 2);
      cluster.crash(id);
      cluster.start(id);
    }
  cluster.heal();
  cluster.run_for(10s);
  CHECK((cluster.request(swap).reply.value().value == large));
  CHECK(cluster.verify() == no_violations);
}

TEST_CASE("state machine: a command that cannot be replicated is rejected at once") {
  testkit::test_cluster cluster({.raft = {.max_uncommitted_bytes = 100'000}, .make_state = make<cell>});
  CHECK_THROWS_WITH_AS(cluster.execute({}), "execute: a command must have a name", std::invalid_argument);
  CHECK_THROWS_WITH_AS(
      cluster.execute({"SWAP", std::string(99'887, 'x')}),
      R"(execute: the command "SWAP" takes 100001 bytes, but raft.max_uncommitted_bytes is 100000)",
      std::invalid_argument);
  CHECK(cluster.execute({"SWAP", std::string(99'886, 'x')}) == "");
  CHECK(cluster.verify() == no_violations);
}

TEST_CASE("state machine: a command above a lower limit on entries is rejected at once") {
  testkit::test_cluster cluster({.raft = {.max_entry_bytes = 100'000}});
  CHECK_THROWS_WITH(cluster.put("k", std::string(100'000, 'x')),
                    doctest::Contains("raft.max_entry_bytes is 100000"));
  CHECK(cluster.put("k", std::string(99'000, 'x')));
}

// ---- retries

TEST_CASE("state machine: a write is applied once, though many writes or clients precede its retry") {
  for (const auto& [writes, clients] : {std::pair{1'100U, 1U}, {3'000U, 1U}, {10'100U, 10'100U}}) {
    testkit::test_cluster cluster(
        {.router = {.snapshot_after_bytes = 1}, .wire = testkit::wire_format::course_json});
    retry_append_late(cluster, writes, clients);
    CHECK(cluster.get("k") == "x");
    CHECK(cluster.verify() == no_violations);
  }
}

TEST_CASE("state machine: verify names a retry that came after its reply was evicted") {
  testkit::test_cluster cluster(
      {.router = {.reply_overflow_bytes = 1'000}, .wire = testkit::wire_format::course_json});
  retry_append_late(cluster, 1'100, 1);
  CHECK(cluster.get("k") == "xx");
  REQUIRE(cluster.verify().size() == 1);
  CHECK(cluster.verify().front().starts_with("applied exactly once: M0 of C000 was retried after"));
}

// ---- loading

TEST_CASE("state machine: a snapshot is loaded into a new object from make_state") {
  testkit::test_cluster cluster({.router = {.snapshot_after_bytes = 1}, .make_state = shop::with({})});
  const auto leader = cluster.elect();
  const replica_id late{static_cast<std::uint16_t>((leader.value + 1) % 3)};
  cluster.execute({"SELL"});
  cluster.run_for(1s);
  cluster.isolate({late});
  cluster.run_for(10s);
  for (int i = 0; i < 20; ++i)
    cluster.execute({"SELL", std::string(1'000, 'x')});
  cluster.run_for(1s); // until the snapshot is on disk
  REQUIRE(cluster.core(leader).log().base_index() > cluster.core(late).log().last_index());
  cluster.heal();
  cluster.start(cluster.crash_leader());
  cluster.run_for(10s);
  for (const auto id : cluster.ids())
    CHECK(dynamic_cast<shop&>(cluster.state(id)).sales == 21);
  CHECK(cluster.verify() == no_violations);
}

TEST_CASE("state machine: verify finds a forgotten member, and initial contents that survive a load") {
  const auto violation_with = [](const shop::settings& settings) {
    testkit::cluster_options options;
    options.make_state = shop::with(settings);
    testkit::test_cluster cluster(options);
    cluster.execute({"SELL"});
    cluster.execute({"SELL"});
    return cluster.verify().at(0);
  };
  CHECK(
      violation_with({.saves_sales = false}).starts_with(R"(complete snapshots: SELL returns "2", but "1")"));
  for (const std::size_t item_bytes : {1U, 100'000U})
    CHECK(violation_with({.replaces_stock = false, .item_bytes = item_bytes})
              .ends_with("replace any initial contents"));
}

// ---- chaos

TEST_CASE("state machine: chaos lets long leases expire, and shrinks and replays the steps of the clock") {
  for (const auto make_state :
       {make<long_lease<60>>, make<long_lease<3'600>>, make<long_lease<30 * 86'400>>}) {
    testkit::chaos_options options{.make_state = make_state,
                                   .make_command = [](random_source&) { return command{"ACQUIRE"}; }};
    const auto failure = testkit::run_chaos(options);
    REQUIRE(failure);
    CAPTURE(failure->report);
    CHECK(failure->violation.starts_with("complete snapshots: ACQUIRE"));
    // A restart with wrong dates advances the time too, but by two days at most.
    CHECK((failure->report.find("advance the log time by") != std::string::npos ||
           (make_state != make<long_lease<30 * 86'400>> &&
            failure->report.find("skewed") != std::string::npos)));
    CHECK(std::ranges::count(failure->report, '\n') < 10);
    options.seed = failure->seed;
    options.keep = failure->keep;
    CHECK(testkit::run_chaos(options).value().report == failure->report);
  }
}

TEST_CASE("state machine: chaos does not accuse a correct one") {
  auto options = lease_chaos<defect::none>();
  options.runs = 30;
  CHECK(testkit::run_chaos(options).value_or(testkit::chaos_failure{}).report == "");

  const auto large_command = [](random_source& rng) {
    return command{rng.bernoulli(0.5) ? "SWAP" : "READ",
                   all_bytes(rng.bernoulli(0.1) ? 100'000 : rng.below(3))};
  };
  const auto failure =
      testkit::run_chaos({.make_state = make<cell>, .make_command = large_command, .runs = 3});
  CHECK(failure.value_or(testkit::chaos_failure{}).report == "");
}

TEST_CASE("state machine: chaos names the defect of a faulty one") {
  CHECK(violation_of<defect::global_counter>().starts_with("deterministic state machine: ACQUIRE"));
  CHECK(violation_of<defect::unsaved_counter>().starts_with("complete snapshots: ACQUIRE"));
  CHECK(violation_of<defect::unloaded_counter>().ends_with("trailing data"));
  CHECK(violation_of<defect::mutating_read>().starts_with("reads do not change the state: TOKEN"));
  CHECK(violation_of<defect::throws>().starts_with("state machine does not throw: ACQUIRE"));
  CHECK(violation_of<defect::read_throws>().starts_with("state machine does not throw: TOKEN"));
}

TEST_CASE("state machine: chaos says which snapshot function throws") {
  CHECK(violation_under_writes<throwing_snapshots<true>>() ==
        "state machine does not throw: saving a snapshot after WRITE: oops");
  CHECK(violation_under_writes<throwing_snapshots<false>>() ==
        "state machine does not throw: loading a snapshot after WRITE: oops");
}

TEST_CASE("state machine: chaos blames a clock neither on snapshots nor on Raft") {
  for (const std::uint64_t readings_per_tick : {2U, 50U, 500U}) {
    stamp::clock = {.readings_per_tick = readings_per_tick};
    const auto violation = violation_under_writes<stamp>();
    CHECK_MESSAGE(violation.starts_with("deterministic state machine: "), violation);
  }
}

TEST_CASE("state machine: verify finds a clock that ticks before the replay, or during it") {
  stamp::clock = {.readings_per_tick = 1'000};
  testkit::test_cluster cluster({.make_state = make<stamp>});
  cluster.execute({"WRITE"});
  cluster.run_for(1s);
  CHECK(cluster.verify() == no_violations);
  stamp::clock.readings = 1'000;
  CHECK(cluster.verify().at(0).starts_with("state matches the log: 0000 has applied"));
  for (const std::uint64_t readings_before_tick : {2U, 3U}) { // the replay of the sessions reads first
    stamp::clock.readings = 1'000 - readings_before_tick;
    CHECK(cluster.verify().at(0).starts_with("deterministic state machine: after WRITE"));
  }
}

TEST_CASE("state machine: a snapshot that a follower cannot load breaks no rule of Raft") {
  auto wire = testkit::wire_format::node;
  SUBCASE("a node keeps its log instead") {}
  SUBCASE("a course replica refuses it") { wire = testkit::wire_format::course_json; }
  testkit::test_cluster cluster({.router = {.snapshot_after_bytes = 1},
                                 .make_state = make<leases<defect::unloaded_counter>>,
                                 .wire = wire});
  const replica_id late{static_cast<std::uint16_t>((cluster.elect().value + 1) % 3)};
  cluster.crash(late);
  cluster.run_for(10s);
  for (int i = 0; i < 20; ++i)
    cluster.execute({"ACQUIRE", std::string(1'000, 'x')});
  cluster.start(late);
  cluster.run_for(5s);
  if (wire == testkit::wire_format::course_json) {
    REQUIRE(cluster.commit_index(late) < cluster.commit_index(cluster.elect()));
    CHECK(cluster.violations() == no_violations);
    return;
  }
  CHECK(cluster.has_converged());
  CHECK(cluster.status(late).problem.starts_with("the state machine cannot load its own snapshot"));
  CHECK(cluster.violations() == no_violations);
  CHECK(cluster.verify().at(0).ends_with("trailing data"));
}

TEST_CASE("state machine: a node goes on if make_state throws while it checks a snapshot") {
  const auto is_broken = std::make_shared<bool>(false);
  testkit::test_cluster cluster(
      {.replicas = 1, .router = {.snapshot_after_bytes = 1}, .make_state = [is_broken] {
         return *is_broken ? throw std::runtime_error("no descriptor") : make<cell>();
       }});
  *is_broken = true;
  cluster.execute({"WRITE", std::string(1'000, 'x')});
  cluster.run_for(1s);
  CHECK(cluster.status({0}).problem.find("make_state or make_snapshot_reader has thrown: no descriptor") !=
        std::string::npos);
  CHECK(cluster.violations() == no_violations);
}

TEST_CASE("state machine: a node stops if a new version cannot load its snapshot") {
  auto is_new = std::make_shared<bool>(false);
  testkit::test_cluster cluster(
      {.replicas = 1, .router = {.snapshot_after_bytes = 1}, .make_state = [is_new] {
         return *is_new ? make<cell>() : actors::make_key_value_store();
       }});
  cluster.put("k", "v");
  cluster.run_for(1s);
  cluster.crash({0});
  *is_new = true;
  cluster.start({0});
  cluster.run_for(1s);
  CHECK_FALSE(cluster.running({0}));
  REQUIRE(cluster.violations().size() == 1);
  CHECK(cluster.violations().front().find("cannot load snapshot") != std::string::npos);
}

TEST_CASE("state machine: a call on a replica that has stopped says why") {
  testkit::test_cluster cluster({.make_state = make<leases<defect::throws>>});
  const auto leader = cluster.elect();
  cluster.execute({"ACQUIRE", "a"});
  cluster.execute({"ACQUIRE", "a"}, 1s);
  CHECK_THROWS_WITH(cluster.state(leader), doctest::Contains("already held"));
}

TEST_CASE("state machine: a failure is shrunk, and its seed replays it") {
  auto options = lease_chaos<defect::unsaved_counter>();
  options.seed = 5;
  const auto failure = testkit::run_chaos(options).value();
  CHECK(std::ranges::count(failure.report, '\n') == 4); // the violation, two requests, and how to trace them
  CHECK(failure.report.ends_with(fmt::format(R"(.seed = 5, .keep = "{}")", failure.keep)));
  CHECK(testkit::run_chaos(options).value().report == failure.report);
  options.keep = failure.keep;
  CHECK(testkit::run_chaos(options).value().report == failure.report);
  options.keep = "none";
  CHECK_FALSE(testkit::run_chaos(options));
}

TEST_CASE("state machine: a bug that needs five commands and no fault is shrunk to at most eight") {
  for (std::uint64_t seed = 1; seed <= 801; seed += 100) {
    check_shrinks_to_few_requests<stack>(seed);
    check_shrinks_to_few_requests<walk>(seed);
  }
}

TEST_CASE("state machine: a sequence is replayed in its own order") {
  auto options = lease_chaos<defect::throws>();
  options.make_command = [](random_source&) { return command{"ACQUIRE", "a"}; };
  options.keep = "sequence:r9,r2-3";
  const auto failure = testkit::run_chaos(options).value();
  CHECK(failure.keep == options.keep);
  CHECK(failure.report.find("  r9 at") < failure.report.find("  r2 at"));
  options.keep = "sequence:r9999";
  CHECK_THROWS_AS(testkit::run_chaos(options), testkit::usage_error);
}

TEST_CASE("state machine: chaos rejects incomplete options and empty commands") {
  CHECK_THROWS_AS(testkit::run_chaos({.make_state = make<cell>, .make_command = {}}), std::invalid_argument);
  CHECK_THROWS_AS(testkit::run_chaos(
                      {.make_state = make<cell>, .make_command = [](random_source&) { return command(); }}),
                  std::invalid_argument);
}

TEST_CASE("state machine: verify finds a snapshot that includes later writes") {
  testkit::test_cluster cluster({.make_state = make<lazy_cell>});
  cluster.execute({"SWAP", "a"});
  cluster.execute({"SWAP", "b"});
  CHECK(cluster.verify() ==
        std::vector<std::string>{
            "point-in-time snapshots: after SWAP b, a snapshot that was taken earlier has changed"});
}

} // namespace troupe::test::cluster_state_machine_test
