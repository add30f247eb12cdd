// The actions, checks and summaries of `run_chaos`, and the watchers of a state.

#include "test/testkit/application/messages.hpp"

namespace own_actors::chaos_test {

using doctest::Contains;

struct sums {
  std::int64_t sent = 0, acknowledged = 0;
  bool is_checked = false;
};

void add_one(self_ptr client, const caf::actor& gateway, random_source&, sums& model) {
  ++model.sent;
  request(client, gateway, 30s, 1).then([&](std::int64_t) { ++model.acknowledged; }, [](caf::error&) {});
}

TEST_CASE("own actors: the final check sees the model of its own run, and all members") {
  std::size_t checks = 0;
  const auto check = [&](self_ptr client, const std::vector<typed_handle<counter>>& nodes, sums& model) {
    REQUIRE(!nodes.empty());
    ask(client, nodes.back(), total{}).then([&](const result_of<counter, total>& sum) {
      ++checks;
      CHECK(!std::exchange(model.is_checked, true));
      CHECK(sum.value() >= model.acknowledged);
      CHECK(sum.value() <= model.sent);
    });
  };
  const auto failure =
      run_chaos<counter>({.on_start = spawn_adder, .action = add_one, .final_check = check, .runs = 10});
  CHECK_MESSAGE(!failure, failure->report);
  CHECK(checks == 10);
}

TEST_CASE("own actors: a client's failure is shrunk, and replayed") {
  typed_chaos_options<counter> options{
      .action = [](self_ptr client, const typed_handle<counter>& node, random_source&) {
        ask(client, node, add{2}).then([](const result_of<counter, add>& sum) {
          if (sum.value_or(0) > 4)
            fail("small sums", "the sum is " + std::to_string(*sum));
        });
      }};
  const auto failure = run_chaos<counter>(options);
  REQUIRE(failure);
  CHECK(failure->violation.starts_with("small sums: the sum is 6 (says action r"));
  CHECK(std::ranges::count(failure->report, '\n') == 5);
  CHECK(failure->report.c_str() == Contains("and first sends add{amount: 2}"));
  options.seed = failure->seed;
  options.keep = failure->keep;
  CHECK(run_chaos<counter>(options).value().report == failure->report);
}

TEST_CASE("own actors: a node's actor may write without a pause, but a final check must end") {
  const auto keep_writing = [](caf::actor_system& system, const typed_handle<counter>& node) {
    system.spawn([=](self_ptr self) -> caf::behavior {
      send(self, self, 0);
      return {[=](std::int32_t) {
        ask(self, node, add{1}).then([](const auto&) {});
        send_later(self, self, 300ms, 0);
      }};
    });
  };
  const auto passed = run_chaos<counter>({.on_start = keep_writing, .runs = 3});
  CHECK_MESSAGE(!passed, passed->report);

  const auto wait_for_ever = [](self_ptr client, const std::vector<node_handle>&) -> caf::behavior {
    send(client, client, 0);
    return {[=](std::int32_t) { send_later(client, client, 1min, 0); }};
  };
  const auto failure = run_chaos<counter>({.final_check = wait_for_ever, .keep = "none"});
  CHECK(failure.value().violation.starts_with("the final check ends"));
}

TEST_CASE("own actors: actions that execute no command have tested nothing") {
  const auto idle = [](self_ptr, const node_handle&, random_source&) {};
  CHECK(run_chaos<counter>({.action = idle, .runs = 2}).value().violation.starts_with("there is something"));
}

TEST_CASE("own actors: without a final check, each client still handles its response and its timers") {
  std::size_t sent = 0, handled = 0, timers = 0;
  const auto act = [&](self_ptr client, const caf::actor& gateway, random_source&) -> caf::behavior {
    ++sent;
    request(client, gateway, 30s, 1).then([&](std::int64_t) { ++handled; }, [&](caf::error&) { ++handled; });
    send_later(client, client, 20s, 0);
    return {[&](std::int32_t) { ++timers; }};
  };
  CHECK(!run_chaos<counter>({.on_start = spawn_adder, .action = act, .runs = 3}));
  CHECK(handled == sent);
  CHECK(timers == sent);
}

TEST_CASE("own actors: a client that ends with an error instead of its check fails the run") {
  const auto expect_text = [](self_ptr client, const caf::actor& gateway, random_source&) {
    request(client, gateway, 30s, 1).then([](const std::string&) {});
  };
  const auto too_impatient = [](self_ptr client, const std::vector<caf::actor>& gateways) {
    request(client, gateways.front(), 1us, 1).then([](std::int64_t) {});
  };
  for (const auto& failure :
       {run_chaos<counter>({.on_start = spawn_adder, .action = expect_text, .keep = "r0-9"}),
        run_chaos<counter>({.on_start = spawn_adder, .final_check = too_impatient, .keep = "none"})})
    CHECK(failure.value().violation.starts_with("clients run their checks: it has ended with"));
}

// ---- without actors

struct swap_if {
  std::uint8_t expected = 0;
  TROUPE_FIELDS("swap_if", expected);
};
enum class swap_result { swapped, stale };
TROUPE_ENUM(swap_result, swapped, stale);

/// @tparam Slack  how many revisions the expected one may be behind
template <int Slack>
struct revisions {
  using commands = troupe::commands<swap_if, total>;
  std::int64_t revision = 0;
  TROUPE_FIELDS("revisions", revision);

  swap_result apply(const swap_if& cmd) {
    if (cmd.expected > revision || cmd.expected + Slack < revision)
      return swap_result::stale;
    ++revision;
    return swap_result::swapped;
  }
  std::int64_t read(const total&) const { return revision; }
};

constexpr auto check_swap = [](const swap_if& cmd, swap_result result, const auto& before,
                               const auto& after) -> std::optional<std::string> {
  const bool is_current = cmd.expected == before.revision;
  if ((result == swap_result::swapped) == is_current && after.revision == before.revision + is_current)
    return std::nullopt;
  return "the revision was " + std::to_string(before.revision);
};

TEST_CASE(
    "a check of steps finds a swap that accepts a stale revision, and a summary shows how rare swaps are") {
  std::string summary;
  CHECK(!run_chaos<revisions<0>>(
      {.runs = 5, .check = check_swap, .on_summary = [&](const std::string& text) { summary = text; }}));
  CHECK(summary.starts_with("swap_if: "));
  CHECK(summary.find("% stale") < summary.find("% swapped"));
  CHECK(summary.c_str() == Contains("% N"));

  CHECK(!run_chaos<revisions<1>>({.runs = 5}));
  const auto failure = run_chaos<revisions<1>>({.runs = 5, .check = check_swap});
  REQUIRE(failure);
  CHECK(failure->violation == "custom check: swap_if{expected: 0} returns swapped: the revision was 1");
  CHECK(std::ranges::count(failure->report, '\n') == 4);
}

TEST_CASE("a check of steps gets strings too, with nodes and with course replicas") {
  for (const auto wire : {wire_format::node, wire_format::course_json}) {
    std::vector<std::string> seen;
    test_cluster cluster(
        {.wire = wire, .check = [&](const step& next) -> std::optional<std::string> {
           seen.push_back(next.before.read({"GET", "k"}, {}) + ">" + next.after.read({"GET", "k"}, {}));
           return next.reply == "2" ? std::optional("no twos") : std::nullopt;
         }});
    cluster.put("k", "1");
    cluster.put("k", "2");
    CHECK(cluster.verify().empty());
    CHECK(seen == std::vector<std::string>{">1", "1>2"});
    cluster.get("k");
    CHECK(cluster.verify().at(0).ends_with(R"(returns "2": no twos)"));
  }
}

/// A class with strings, whose constructor takes its watcher.
struct tally : small_state_machine<tally> {
  explicit tally(std::function<void()> on_write = nullptr) { *watcher = std::move(on_write); }
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return ""; }
  std::string apply(const command&, const apply_context&) override {
    if (*watcher)
      (*watcher)();
    return std::to_string(++count);
  }
  void save(std::string& out) const { write_number(out, count); }
  void load(snapshot_parser& in) { count = in.number(); }

  std::uint64_t count = 0;
  local<std::function<void()>> watcher;
};

TEST_CASE("only a node's live instance tells the watcher that make_state has given it") {
  int calls = 0;
  SUBCASE("a struct") {
    typed_cluster<counter> cluster({.replicas = 1, .make_state = [&] {
                                      counter initial;
                                      *initial.watcher = [&](std::int64_t) { ++calls; };
                                      return std::make_unique<typed_machine<counter>>(initial);
                                    }});
    CHECK(cluster.execute(add{1}) == 1);
    CHECK(cluster.verify().empty());
  }
  SUBCASE("a class with strings") {
    test_cluster cluster(
        {.replicas = 1, .make_state = [&] { return std::make_unique<tally>([&] { ++calls; }); }});
    CHECK(cluster.execute({"ADD"}) == "1");
    CHECK(cluster.verify().empty());
  }
  CHECK(calls == 1);
}

TEST_CASE("the watcher of a class with strings outlasts a snapshot from the leader") {
  test_cluster cluster(
      {.router = {.snapshot_after_bytes = 200}, .make_state = [] { return std::make_unique<tally>(); }});
  const replica_id behind{static_cast<std::uint16_t>((cluster.elect().value + 1) % 3)};
  int calls = 0;
  cluster.with_state(behind, [&](const state_machine& state, log_index) {
    *static_cast<const tally&>(state).watcher = [&] { ++calls; };
  });
  cluster.isolate({behind});
  cluster.reset_connections(behind);
  for (int write = 0; write < 100; ++write)
    cluster.execute({"ADD"});
  cluster.run_for(1min);
  cluster.heal();
  cluster.run_for(10s);
  REQUIRE(calls < 100);
  calls = 0;
  cluster.execute({"ADD"});
  cluster.run_for(1s);
  CHECK(cluster.verify().empty());
  CHECK(calls == 1);
}

} // namespace own_actors::chaos_test
