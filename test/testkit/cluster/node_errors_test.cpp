// What a node says when its state machine throws, or cannot read an entry.

#include "test/support/process.hpp"
#include "test/testkit/cluster/node_queues.hpp"

namespace troupe::test::node_errors_test {

using namespace node_queues;
using doctest::Contains;

namespace {

/// Adds numbers. The call that is named in `failing` throws.
struct adder final : state_machine {
  struct script {
    std::string failing;
    std::function<void()> thrower = [] { throw std::runtime_error("out of ink"); };
    void reach(std::string_view call) const {
      if (call == failing)
        thrower();
    }
  };
  struct writer final : snapshot_writer {
    explicit writer(const adder& source) : plan(source.plan), sum(source.sum) {}
    bool write_chunk(std::string& out, std::size_t) override {
      plan->reach("write_chunk");
      out += std::to_string(sum);
      return true;
    }
    bool is_abandoned() const override {
      plan->reach("is_abandoned");
      return false;
    }
    const script* plan;
    std::uint64_t sum;
  };
  struct reader final : raft::snapshot_reader {
    explicit reader(const script* shared) : plan(shared) {}
    std::optional<std::string> read(std::string_view chunk, bool) override {
      plan->reach("read");
      digits += chunk;
      return std::nullopt;
    }
    const script* plan;
    std::string digits;
  };

  explicit adder(const script& shared) : plan(&shared) {}
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return ""; }
  std::string apply(const command& cmd, const apply_context&) override {
    plan->reach("apply");
    return std::to_string(sum += plan->failing == "mended" ? 0 : std::stoul(std::string(cmd[1])));
  }
  std::unique_ptr<snapshot_writer> take_snapshot() override {
    plan->reach("take_snapshot");
    return std::make_unique<writer>(*this);
  }
  std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const override {
    plan->reach("make_snapshot_reader");
    return std::make_unique<reader>(plan);
  }
  void load_snapshot(raft::snapshot_reader& parsed) override {
    plan->reach("load_snapshot");
    sum = std::stoul(static_cast<reader&>(parsed).digits);
  }
  void on_snapshot_loaded(log_index) override { plan->reach("on_snapshot_loaded"); }

  const script* plan;
  std::uint64_t sum = 0;
};

struct lone_adder : adder::script, queues {
  lone_adder() : queues(1, [&plan = static_cast<script&>(*this)] { return std::make_unique<adder>(plan); }) {}
  std::string problem() {
    run_for(1s);
    return status(only).problem;
  }
  std::string last_index() const { return std::to_string(commit_index(only).value); }
  static constexpr replica_id only{0};
};

/// A job queue that cannot read an empty job, if its program is the mistaken one.
struct picky_queue final : small_state_machine<picky_queue> {
  static constexpr auto sentence = "The empty job was refused.";
  static state_machine_factory factory(bool is_picky) {
    return [is_picky] { return std::make_unique<picky_queue>(is_picky); };
  }
  explicit picky_queue(bool picky) : is_picky(picky) {}
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return ""; }
  std::string apply(const command& cmd, const apply_context&) override {
    const bool refuses = is_picky && cmd[1].empty();
    has_refused |= refuses;
    return refuses ? "refused" : "taken";
  }
  std::string unreadable_entry() const override { return has_refused ? sentence : ""; }
  void save(std::string&) const {}
  void load(snapshot_parser&) {}

  bool is_picky, has_refused = false;
};

} // namespace

TEST_CASE_FIXTURE(lone_adder, "errors: a failing apply names the index, the command and the way out") {
  const auto index = commit_index(only).value + 1;
  execute({"ADD", "twelve"});
  const auto expected =
      fmt::format("cannot execute the command at index {}, ADD twelve: apply has thrown: stoul "
                  "(std::invalid_argument). The command stays in the log",
                  index);
  CHECK(problem().contains(expected));
  CHECK(verify().back().contains(expected));
  CHECK_THROWS_WITH(load_directory(only), Contains(expected.c_str()));
  try {
    load_directory(only);
  } catch (const std::runtime_error& error) {
    CHECK_THROWS_AS(std::rethrow_if_nested(error), std::invalid_argument);
  }
  failing = "mended";
  start(only);
  CHECK(execute({"ADD", "1"}) == "0");
}

TEST_CASE_FIXTURE(lone_adder, "errors: a large command of any bytes is shown as a short line") {
  execute({"ADD", "\n\xff" + std::string(1 << 20, '\0')});
  const auto text = problem();
  CHECK(text.contains(R"(ADD "\x0a\xff\x00)"));
  CHECK(text.size() < 1'000);
  CHECK(std::ranges::all_of(text, [](char letter) { return letter >= ' ' && letter <= '~'; }));
}

TEST_CASE_FIXTURE(lone_adder, "errors: what is no std::exception is described too") {
  std::string expected = "apply has thrown: out of ink. ";
  SUBCASE("a literal") {
    thrower = [] { throw "out of ink"; }; // NOLINT(*-exception-baseclass)
  }
  SUBCASE("a string") {
    thrower = [] { throw std::string("out of ink"); }; // NOLINT(*-exception-baseclass)
  }
  SUBCASE("a number") {
    thrower = [] { throw 7; }; // NOLINT(*-exception-baseclass)
    expected = "apply has thrown: an exception of the type int. ";
  }
  failing = "apply";
  execute({"ADD", "1"});
  CHECK(problem().contains("ADD 1: " + expected));
  CHECK(verify().front() == "state machine does not throw: ADD 1: an unknown exception");
}

TEST_CASE("errors: a failing save names the call and the index") {
  for (const std::string call : {"take_snapshot", "write_chunk", "is_abandoned"})
    for (const bool hashes : {false, true}) {
      CAPTURE(call);
      lone_adder cluster;
      cluster.execute({"ADD", "1"});
      const auto index = cluster.commit_index(cluster.only).value + (hashes ? 1 : 0);
      cluster.failing = call;
      if (hashes)
        cluster.compare_states(cluster.only);
      else
        cluster.snapshot(cluster.only);
      const auto problem = cluster.problem();
      CHECK_MESSAGE(
          problem.contains(fmt::format("cannot save the state at index {}: {} has thrown: out of ink", index,
                                       call == "is_abandoned" ? call : "save")),
          problem);
      CHECK(problem.ends_with("start the node again"));
    }
}

TEST_CASE("errors: a failing load names the call and the index, at a start and in the offline loaders") {
  const temp_directory directory;
  for (const std::string call : {"make_snapshot_reader", "read", "load_snapshot", "on_snapshot_loaded"}) {
    CAPTURE(call);
    lone_adder cluster;
    const auto only = cluster.only;
    cluster.execute({"ADD", "1"});
    cluster.run_for(3s);
    const auto index = cluster.last_index();
    REQUIRE(cluster.snapshot(only).outcome == outcome::ok);
    REQUIRE(cluster.backup(only, directory / call).outcome == outcome::ok);
    cluster.shut_down(only);
    cluster.failing = call;
    cluster.start(only);
    const auto problem = cluster.problem();
    const auto place = "cannot load snapshot at index " + index + ": ";
    const auto cause = (call == "read" ? "load" : call) + " has thrown: out of ink";
    CHECK_MESSAGE((problem.contains(place) && problem.contains(cause) && problem.ends_with("same directory")),
                  problem);
    if (call == "on_snapshot_loaded") // only a node calls it
      continue;
    for (const auto& part : {place, cause})
      CHECK_THROWS_WITH(cluster.load_directory(only), Contains(part.c_str()));
    for (const auto& part : {"the state at index " + index, cause})
      CHECK_THROWS_WITH(cluster.load_backup(directory / call), Contains(part.c_str()));
  }
}

TEST_CASE_FIXTURE(lone_adder, "errors: a backup whose save throws fails, and the node goes on") {
  const temp_directory directory;
  failing = "write_chunk";
  CHECK(backup(only, directory / "backup").value == "cannot save the state at index " + last_index() +
                                                        ": save has thrown: out of ink (std::runtime_error)");
  CHECK(execute({"ADD", "1"}) == "1");
}

TEST_CASE("errors: each report of differing replies names the entry that could not be read") {
  std::size_t members = 3;
  bool replays = true;
  SUBCASE("a replay") {}
  SUBCASE("the replay of a lone node") { members = 1; }
  SUBCASE("a majority differs") { replays = false; }
  SUBCASE("a tie") { members = 2, replays = false; }
  queues cluster(members, picky_queue::factory(false));
  const auto picky = cluster.ids().back();
  if (replays)
    cluster.execute({"PUSH", ""});
  cluster.run_for(3s);
  cluster.restart(picky, picky_queue::factory(true), 2);
  cluster.run_for(3s);
  if (!replays)
    cluster.submit({"PUSH", ""}, first_client, cluster.ids().front());
  cluster.run_for(8s);
  const auto problem = cluster.status(picky).problem;
  CHECK_MESSAGE((problem.contains("replies") && problem.contains(picky_queue::sentence)), problem);
  CHECK(!problem.contains(".."));
  if (members == 2) {
    CHECK(cluster.verify().at(0).contains(picky_queue::sentence));
    return;
  }
  CHECK(cluster.has_stopped(picky));
  CHECK(cluster.load_directory(picky).problem.ends_with(picky_queue::sentence));
}

} // namespace troupe::test::node_errors_test
