// Streams of writes, and what a real node measures and logs.

#include "actors/node/typed_node.hpp"
#include "test/node/node_fixture.hpp"
#include "test/support/typed_shop.hpp"

#include <thread>

namespace troupe::test::stream_test {

using namespace std::chrono_literals;

namespace {

/// Each write is a number, and its reply says whether that is the next one.
struct sequence : small_state_machine<sequence> {
  bool is_read(const command& cmd) const override { return cmd[0] == "COUNT"; }
  std::string read(const command&, wall_time) override { return std::to_string(count); }
  std::string apply(const command& cmd, const apply_context&) override {
    std::this_thread::sleep_for(1ms);
    return cmd[0] == std::to_string(count++) ? "next" : "out of order";
  }
  void save(std::string& out) const { write_number(out, count); }
  void load(snapshot_parser& in) { count = in.number(); }
  std::uint64_t count = 0;
};

struct sequences : node_fixture {
  sequences() {
    make_state = [] { return std::make_unique<sequence>(); };
  }
  static auto numbers(std::size_t bytes = 0) {
    return std::views::iota(0) | std::views::transform([bytes](int n) {
             return command{std::to_string(n), std::string(bytes, 'x')};
           });
  }
};

} // namespace

TEST_CASE_FIXTURE(sequences, "stream: it executes more than the node can hold, in order, at any member") {
  adjust = [](node_options& options) { options.max_pending_bytes = 200'000; };
  const auto first = start_all();
  int in_order = 0;
  const auto count = [&](const reply& result) { in_order += result.value == "next" ? 1 : 0; };
  const auto at_leader = nodes.at(first)->submit_stream(numbers(20'000) | std::views::take(100), count);
  auto& follower = *nodes.at((first + 1) % size);
  const auto at_follower =
      follower.submit_stream(numbers() | std::views::drop(100) | std::views::take(500), count);
  CHECK(at_leader.problem + at_follower.problem == "");
  CHECK(at_leader.executed == 100);
  CHECK(at_follower.executed == 500);
  CHECK(in_order == 600);
  CHECK(follower.submit_stream(std::vector<command>()).executed == 0);

  const auto metrics = follower.metrics();
  CHECK(metrics.writes.ok == 500);
  CHECK(metrics.writes.no_effect == 0);
  CHECK(metrics.pending_bytes == 0);
  CHECK(metrics.apply_time.sum() >= 599ms);
  CHECK(eventually(
      [&] { return follower.metrics().log_bytes > 2'000'000 && follower.metrics().sync_time.count() > 0; }));
}

TEST_CASE_FIXTURE(sequences, "stream: it ends at a write that the node refuses at once") {
  auto& alone = nodes.at(0).emplace(options_of(0, 1));
  for (const auto& wrong : {command{}, command{"COUNT"}}) {
    const auto before = std::stoi(execute(0, {"COUNT"}));
    const auto result = alone.submit_stream(std::vector<command>{{"a"}, {"b"}, wrong, {"c"}});
    CHECK(result.executed == 2);
    CHECK(result.unknown == 0);
    CHECK(result.problem.starts_with("the command is "));
    CHECK(std::stoi(execute(0, {"COUNT"})) == before + 2);
  }
  CHECK(alone.metrics().writes.no_effect == 2);
  CHECK(alone.metrics().reads.ok == 4);
}

TEST_CASE_FIXTURE(sequences,
                  "stream: when the quorum is lost, its result says which writes may have been executed") {
  adjust = [](node_options& options) { options.timeout = 4s; };
  start_all();
  const auto result = nodes.at(0)->submit_stream(numbers(), [this, answered = 0](const reply&) mutable {
    if (++answered == 20) {
      nodes.at(1).reset();
      nodes.at(2).reset();
    }
  });
  CHECK(result.problem.starts_with("timed out"));
  start_all();
  REQUIRE(eventually([&] { return nodes.at(0)->submit({"later"}).get().outcome == outcome::ok; }));
  CHECK(std::stoull(execute(0, {"COUNT"})) == result.executed + result.unknown + 1);
}

TEST_CASE_FIXTURE(node_fixture, "stream: a typed node takes a range of commands") {
  make_state = {};
  typed_node<shop_v1::shop> shop(options_of(0, 1));
  CHECK(shop.submit_stream(std::vector<shop_v1::stock>{{"tea", 2}, {"rice", 1}}).executed == 2);
  std::string results;
  const auto collect = [&](const result_of<shop_v1::shop, shop_v1::buy>& result) {
    results += show(result) + ' ';
  };
  CHECK(shop.submit_stream(std::views::repeat(shop_v1::buy{"tea"}, 2), collect).executed == 2);
  CHECK(results == "{count: 1} {count: 0} ");
}

TEST_CASE_FIXTURE(node_fixture,
                  "stream: it ends at a typed command that the cluster's version cannot execute") {
  make_state = {};
  typed_node<shop_v1::shop> older(options_of(1, 2));
  typed_node<shop_v2::shop> shop(options_of(0, 2));
  REQUIRE(older.submit(shop_v1::stock{"tea", 5}).get());
  const auto result = shop.submit_stream(std::vector<shop_v2::buy>{{"tea"}, {"tea", 9}, {"tea"}});
  CHECK(result.executed == 1);
  CHECK(result.problem.contains("needs version 2"));
  CHECK(older.submit(shop_v1::look{"tea"}).get().value().count == 4);
}

TEST_CASE_FIXTURE(node_fixture,
                  "node: its log has the version and says when it is ready, with levels on request") {
  std::mutex mutex;
  std::map<log_level, std::string> lines;
  auto options = options_of(0, 1);
  options.version = 7;
  options.on_log = [&](log_level level, std::string_view line) {
    const std::lock_guard lock(mutex);
    lines[level] += std::string(line) + '\n';
  };
  {
    node alone(options);
    REQUIRE(alone.wait_until_ready());
    std::promise<void> has_thrown;
    alone.submit({"GET", "k"}, [](const reply&) { throw std::runtime_error("on purpose"); });
    alone.submit({"GET", "k"}, [&](const reply&) { has_thrown.set_value(); });
    has_thrown.get_future().wait();
  }
  CHECK(lines[log_level::info].starts_with("starting version 7 of test, with Troupe "));
  CHECK(lines[log_level::info].contains("\nthis node is ready\n"));
  CHECK(("\n" + lines[log_level::warning]).contains("\na callback has thrown: on purpose"));
}

} // namespace troupe::test::stream_test
