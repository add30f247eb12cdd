// Test cases as a user writes them. Most fail on purpose: user_test.cpp and app/web/test/sources.test.ts read
// their output and their traces.

#include "test/support/typed_shop.hpp"
#include "testkit/check/history/linearizable.hpp"
#include "testkit/cluster/api/typed_fixture.hpp"

#include <unistd.h>

#include <atomic>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <thread>

namespace {

using namespace std::chrono_literals;
using namespace troupe;

/// Never returns. It blocks and sends the signal whose number is in `STOP_SIGNAL`, or else it loops.
[[noreturn]] void hang() {
  const char* const number = std::getenv("STOP_SIGNAL");
  if (number != nullptr)
    ::kill(::getpid(), std::stoi(number));
  for (static std::atomic<unsigned> rounds;; ++rounds) // ThreadSanitizer runs signal handlers at an atomic
    if (number != nullptr)
      ::pause();
}

std::string count_threads() {
  return std::to_string(std::ranges::distance(std::filesystem::directory_iterator("/proc/self/task")));
}

volatile std::sig_atomic_t handled_signals = 0;
void count_signal(int) { handled_signals = handled_signals + 1; }

/// Has the commands of the key-value store, with another meaning: GET counts the writes.
struct counter : small_state_machine<counter> {
  bool is_read(const command& cmd) const override { return cmd[0] == "GET"; }
  std::string read(const command&, wall_time) override { return std::to_string(writes + unsaved); }
  std::string apply(const command& cmd, const apply_context&) override {
    if (cmd[0] == "ABORT")
      std::abort();
    if (cmd[0] == "HANG")
      hang();
    if (cmd[0] == "THREADS" && std::stoi(count_threads()) > std::stoi(std::string(cmd[1])))
      throw std::runtime_error("the process has " + count_threads() + " threads");
    return std::to_string(++(cmd[0] == "FORGET" ? unsaved : writes));
  }
  void save(std::string& out) const { write_number(out, writes); }
  void load(snapshot_parser& in) { writes = in.number(); }

  std::uint64_t writes = 0;
  std::uint64_t unsaved = 0;
};

std::unique_ptr<state_machine> make_counter() { return std::make_unique<counter>(); }

struct counters : testkit::cluster_fixture<5, 7> {
  counters() : cluster_fixture({.make_state = make_counter}) {}
};

void survive_faults(testkit::test_cluster& cluster) {
  const auto first = cluster.elect();
  cluster.run_for(1s);
  cluster.submit({"SET", "k", "blue"}, testkit::first_client, cluster.ids()[first.value == 0 ? 1 : 0]);
  cluster.run_for(1s);
  cluster.isolate({first});
  cluster.run_for(5s);
  cluster.heal();
  cluster.crash_leader();
  CHECK(cluster.get("k") == "blue");
}

/// Its fields are named like those of Troupe's messages.
struct post {
  std::string data;
  std::uint64_t term = 0;
  std::string type;
  TROUPE_FIELDS("post", data, term, type);
};
struct board {
  using commands = troupe::commands<post>;
  TROUPE_FIELDS("board");
  std::string apply(const post& cmd) {
    if (cmd.type == "abort")
      std::abort();
    if (cmd.type == "hang")
      hang();
    return cmd.data;
  }
};

} // namespace

TEST_CASE_FIXTURE(testkit::cluster_fixture<5>, "fixture") { survive_faults(*this); }

TEST_CASE("option") {
  testkit::test_cluster cluster({.wire = testkit::wire_format::course_json, .trace_file = "option.jsonl"});
  survive_faults(cluster);
}

TEST_CASE("chaos") {
  const auto make_put = [](random_source& rng) { return command{"SET", "k", rng.hex_string(8)}; };
  CHECK(
      testkit::run_chaos({.make_state = actors::make_key_value_store, .make_command = make_put, .runs = 8}) ==
      std::nullopt);
}

TEST_CASE_FIXTURE(testkit::cluster_fixture<3>, "wrong, in each type") {
  put("k", "blue");
  CHECK(get("k") == "red");
  CHECK(leader() == std::nullopt);
  CHECK(elect() == no_replica);
  CHECK(term(elect()) == term_number{9});
  CHECK(commit_index(elect()) == log_index{});
  CHECK(ids() == std::vector<replica_id>{});
  CHECK(members(elect()) == raft::configuration{});
  CHECK(request(0).replied_at == now());
  CHECK(now() - request(0).sent_at == 0s);
  CHECK(true_wall_time() == wall_time{});
  CHECK(request(0).command == command{});
  CHECK_FALSE(request(0).reply);
  CHECK(history() == history::operations{});
  CHECK(verify() == std::vector<std::string>{"a"});
}

TEST_CASE_FIXTURE(testkit::cluster_fixture<3>, "bytes") {
  const std::vector<std::string> keys{"\x80", "\x81", "\\x80", "?", "", std::string(1, '\0')};
  for (const auto& key : keys)
    put(key, key + "\xC3");
  execute({"APPEND", "?", "\xA4"});
  for (const auto& key : keys)
    get(key);
}

TEST_CASE_FIXTURE(counters, "own meaning") {
  put("k", "v");
  CHECK(get("k") == "1");
  CHECK(ids().size() == 5);
}

TEST_CASE_FIXTURE(counters, "forgets") {
  execute({"FORGET"});
  execute({"FORGET"});
}

TEST_CASE_FIXTURE(counters, "crashes") { execute({"ABORT", "now\x80"}); }

TEST_CASE_FIXTURE(testkit::typed_fixture<shop_v2::shop>, "shop") {
  REQUIRE(cluster.execute(shop_v2::fill{.price = 1, .count = 1, .name = "tea"})); // that price is omitted
  REQUIRE(cluster.execute(shop_v2::fill{.count = 2, .name = "<b>\"jam\""}));
  REQUIRE(cluster.execute(shop_v2::buy{"tea"}));
  REQUIRE(cluster.execute(shop_v2::buy{"tea"}));
  REQUIRE(cluster.execute(shop_v2::look{"milk"}));
}

TEST_CASE_FIXTURE(testkit::typed_fixture<board>, "board") {
  REQUIRE(cluster.execute(post{std::string(100'000, 'x'), 77, "news"}));
}

TEST_CASE_FIXTURE(testkit::typed_fixture<board>, "board crashes") {
  REQUIRE(cluster.execute(post{"now", 1, "abort"}));
}

TEST_CASE("documents as values") {
  const auto stored = encode_command<board>(post{"d", 1, "t"});
  testkit::test_cluster cluster;
  cluster.execute({"SET", "k", stored[1]});
  CHECK(cluster.execute({"GET", "k"}) == stored[1]);
}

TEST_CASE("chaos crashes") {
  testkit::run_chaos({.make_state = make_counter,
                      .make_command =
                          [](random_source&) {
                            return command{"ABORT", "now\x80"};
                          },
                      .seed = 7});
}

TEST_CASE_FIXTURE(counters, "hangs") { execute({"HANG", "now"}); }

TEST_CASE_FIXTURE(testkit::typed_fixture<board>, "board hangs") {
  REQUIRE(cluster.execute(post{"now", 1, "hang"}));
}

TEST_CASE("chaos hangs") {
  const auto make_hang = [](random_source&) { return command{"HANG", "now"}; };
  testkit::run_chaos({.make_state = make_counter, .make_command = make_hang, .seed = 7, .runs = 1});
}

TEST_CASE("another thread hangs") {
  std::jthread([] {
    testkit::test_cluster({.seed = 7, .make_state = make_counter}).execute({"HANG", "now"});
  }).join();
}

TEST_CASE("no thread") {
#if __has_include(<caf/anon_mail.hpp>) // CAF 1.x has threads for the one system that all clusters share
  testkit::test_cluster().elect();
#endif
  const command expect_same{"THREADS", count_threads()};
  CHECK(testkit::test_cluster({.make_state = make_counter}).execute(expect_same) == "1");
  const auto make_command = [&](random_source&) { return command(expect_same); };
  CHECK(
      testkit::run_chaos({.make_state = make_counter, .make_command = make_command, .runs = 2, .jobs = 1}) ==
      std::nullopt);
}

TEST_CASE("own handlers") {
  for (const int number : {SIGTERM, SIGHUP, SIGURG})
    std::signal(number, count_signal);
  std::signal(SIGINT, SIG_IGN);
  {
    testkit::test_cluster cluster({.make_state = make_counter});
    for (const int number : {SIGQUIT, SIGFPE})
      std::signal(number, count_signal);
    for (const int number : {SIGTERM, SIGTERM, SIGHUP, SIGINT, SIGQUIT, SIGURG})
      std::raise(number);
    CHECK(handled_signals == 5);
    CHECK(cluster.execute({"ADD"}) == "1");
  }
  for (const int number : {SIGTERM, SIGHUP, SIGQUIT, SIGFPE, SIGURG})
    CHECK((std::signal(number, SIG_DFL) == count_signal));
  CHECK((std::signal(SIGINT, SIG_DFL) == SIG_IGN));
  CHECK((std::signal(SIGALRM, SIG_DFL) == SIG_DFL));
}

TEST_CASE("invariant") {
  const auto is_small = [](state_machine& state) {
    return static_cast<counter&>(state).writes < 2 ? std::nullopt : std::optional<std::string>("too many");
  };
  CHECK(testkit::run_chaos({.make_state = make_counter,
                            .make_command = [](random_source&) { return command{"ADD"}; },
                            .invariant = is_small}) == std::nullopt);
}

TEST_CASE("late verify") {
  const auto is_small = [](state_machine& state) {
    return static_cast<counter&>(state).writes < 5 ? std::nullopt : std::optional<std::string>("too many");
  };
  testkit::test_cluster cluster({.make_state = make_counter, .invariant = is_small});
  for (int i = 0; i < 7; ++i)
    cluster.execute({"ADD"});
  cluster.run_for(20s);
  CHECK(cluster.verify().empty());
}

TEST_CASE("initial keys") {
  testkit::test_cluster cluster({.make_state = [] {
    auto store = actors::make_key_value_store();
    store->apply({"SET", "k", "blue"}, {{}, {}, {}, request_id{}});
    return store;
  }});
  CHECK(cluster.get("k") == "blue");
  cluster.put("k", "red");
  CHECK(cluster.verify().empty());
  CHECK(history::check(cluster.history()).verdict == history::verdict::linearizable);
}
