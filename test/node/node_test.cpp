// What a node promises while it is used as intended, and when the user's code misbehaves.

#include "actors/node/problems.hpp"
#include "test/node/node_fixture.hpp"
#include "test/node/tally.hpp"

#include <atomic>
#include <thread>

namespace troupe::test::node_test {

using namespace std::chrono_literals;

namespace {

struct tally_fixture : node_fixture {
  tally_fixture() {
    make_state = [] { return std::make_unique<tally>(); };
  }
};

/// A counter whose code misbehaves on request. The second argument names the node on which it does.
struct unruly : small_state_machine<unruly> {
  struct controls {
    std::atomic<bool> hangs = true, throws_in_load = false;
  };
  bool is_read(const command& cmd) const override {
    return cmd[0] == "ASK" ? throw std::runtime_error("no idea") : cmd[0] == "GET";
  }
  std::string read(const command& cmd, wall_time) override {
    return cmd.size() > 1 ? std::string(std::stoull(std::string(cmd[1])), 'x') : std::to_string(count);
  }
  std::string apply(const command& cmd, const apply_context&) override {
    if (cmd[0] == "SLEEP")
      std::this_thread::sleep_for(2s);
    while (cmd[0] == "HANG" && cmd[1] == name && shared->hangs)
      std::this_thread::sleep_for(10ms);
    if (cmd[0] == "THROW" && cmd[1] == name)
      throw std::runtime_error("out of ink");
    ++count;
    return cmd[0] == "REPLY" ? read(cmd, {}) : std::to_string(count);
  }
  void save(std::string& out) const { write_number(out, count); }
  void load(snapshot_parser& in) {
    count = shared->throws_in_load ? throw std::runtime_error("cannot read") : in.number();
  }

  std::shared_ptr<controls> shared;
  std::string name;
  std::uint64_t count = 0;
};

struct unruly_fixture : node_fixture {
  unruly_fixture() {
    adjust = [this](node_options& options) {
      options.make_state = [shared = controls, name = options.name] {
        auto made = std::make_unique<unruly>();
        made->shared = shared;
        made->name = name;
        return made;
      };
      options.max_call_time = max_call_time;
      options.snapshot_after_bytes = 1'000;
      options.on_stop = [counter = stops](std::string_view) { ++*counter; };
    };
  }
  ~unruly_fixture() { controls->hangs = false; }

  std::shared_ptr<unruly::controls> controls = std::make_shared<unruly::controls>();
  std::shared_ptr<std::atomic<int>> stops = std::make_shared<std::atomic<int>>(0);
  std::chrono::milliseconds max_call_time = node_options{}.max_call_time;
};

std::size_t count_of(const std::string& text, const std::string& part) {
  std::size_t count = 0;
  for (auto at = text.find(part); at != text.npos; at = text.find(part, at + 1))
    ++count;
  return count;
}

} // namespace

TEST_CASE_FIXTURE(node_fixture, "node: one node alone is a cluster, and keeps its data") {
  for (const std::string expected : {"x", "xx"}) {
    node alone(options_of(0, 1));
    CHECK(alone.submit({"APPEND", "k", "x"}).get().outcome == outcome::ok);
    CHECK(alone.submit({"GET", "k"}).get().value == expected);
    CHECK(alone.wait_until_ready());
    const auto status = actors::without_indexes(alone.status());
    CHECK(status == node_status{node_phase::ready,
                                "a",
                                {{"a", {address_of(0), node_role::voter, true, 0, 1}}},
                                "",
                                status.term,
                                0,
                                0,
                                0,
                                1});
  }
}

TEST_CASE_FIXTURE(node_fixture, "node: founding takes every member, and requests wait for it") {
  auto early = start(0).submit({"SET", "k", "early"});
  start(1);
  await_problem(0, fmt::format("waiting for c at {} (Connection refused)", address_of(2)));
  CHECK_FALSE(nodes[0]->wait_until_ready(10ms));
  CHECK(nodes[0]->status().phase == node_phase::founding);
  start(2);
  CHECK(early.get().outcome == outcome::ok);
  for (std::size_t n = 0; n < size; ++n)
    CHECK(execute(n, {"GET", "k"}) == "early");
}

TEST_CASE_FIXTURE(tally_fixture, "node: writes keep their order, and count once, while leaders come and go") {
  adjust = [](node_options& options) { options.snapshot_after_bytes = 50'000; };
  const auto writer = (start_all() + 1) % size;
  std::atomic<bool> is_done = false;
  std::uint64_t count = 0, failures = 0;
  std::thread writing([&] {
    while (!is_done) {
      std::vector<std::future<reply>> replies;
      for (int i = 0; i < 50; ++i)
        replies.push_back(nodes.at(writer)->submit({"ADD", "w", std::to_string(++count)}));
      for (auto expected = count - replies.size(); auto& next : replies)
        failures += text_of(next.get()) == std::to_string(++expected) ? 0 : 1;
    }
  });
  for (std::size_t round = 0; round < 6; ++round) {
    const auto current = leader();
    const auto victim = current == writer ? (writer + 1 + round % 2) % size : current;
    nodes.at(victim).reset();
    start(victim);
  }
  is_done = true;
  writing.join();
  CHECK(failures == 0);
  for (auto& next : nodes)
    next.reset();
  start_all();
  CHECK(execute(0, {"REPORT"}) == fmt::format("w {} 0\n", count));
}

TEST_CASE_FIXTURE(tally_fixture, "node: any number of threads may submit") {
  start_all();
  {
    std::vector<std::jthread> threads;
    for (std::size_t thread = 0; thread < 6; ++thread)
      threads.emplace_back([this, thread] {
        std::future<reply> last;
        for (int number = 1; number <= 6'000; ++number) // more than the forwarder's window
          last = nodes.at(thread % size)->submit({"ADD", std::to_string(thread), std::to_string(number)});
        last.wait();
      });
  }
  CHECK(execute(0, {"REPORT"}) == "0 6000 0\n1 6000 0\n2 6000 0\n3 6000 0\n4 6000 0\n5 6000 0\n");
}

TEST_CASE_FIXTURE(node_fixture, "node: a leader hands over when it is destroyed") {
  const auto old_leader = start_all();
  nodes.at(old_leader).reset();
  const auto text = log();
  const auto last_line = text.substr(text.rfind(name_of(old_leader) + ": t"));
  CHECK_MESSAGE(last_line.starts_with(name_of(old_leader) + ": the leader is "),
                text); // it has seen its successor
  CHECK(execute(leader(), {"GET", "k"}) == "");
}

// app/web/test/sources.test.ts reads the traces of this run.
TEST_CASE_FIXTURE(node_fixture, "node: a follower's write is there after the leader has gone") {
  const auto first = start_all(), follower = (first + 1) % size;
  CHECK(execute(follower, {"SET", "k", "blue"}) == "");
  nodes.at(first).reset();
  for (std::size_t n = 0; n < size; ++n)
    if (nodes.at(n))
      CHECK(execute(n, {"GET", "k"}) == "blue");
}

TEST_CASE_FIXTURE(tally_fixture, "node: destruction under load answers each request once") {
  for (int round = 0; round < 3; ++round) {
    start_all();
    std::atomic<std::size_t> submitted = 0, answered = 0;
    std::atomic<bool> is_done = false;
    std::vector<std::jthread> threads;
    for (const auto& next : nodes)
      threads.emplace_back([&, submit = next->submitter()] {
        while (!is_done)
          if (submitted - answered < 300)
            ++submitted, submit({"ADD", "w", "1"}, [&](const reply&) { ++answered; });
          else
            std::this_thread::yield();
      });
    CHECK(eventually([&] { return answered > 1'000; }));
    for (auto& next : nodes)
      next.reset();
    is_done = true;
    threads.clear();
    CHECK(answered == submitted);
  }
}

TEST_CASE_FIXTURE(node_fixture, "node: without a quorum, a request times out with a truthful outcome") {
  adjust = [](node_options& options) { options.timeout = 3s; };
  const auto survivor = start_all();
  for (std::size_t n = 0; n < size; ++n)
    if (n != survivor)
      nodes.at(n).reset();
  const auto sent = nodes.at(survivor)->submit({"APPEND", "k", "sent"}).get();
  await_problem(survivor, "this node knows no leader; it cannot reach");
  CHECK(execute(survivor, {"APPEND", "k", "unsent"}) == "no_effect: timed out: this node knows no leader");
  CHECK(execute(survivor, {"GET", "k"}).starts_with("no_effect: timed out"));
  start_all();
  REQUIRE(nodes.at(survivor)->submit({"APPEND", "k", "."}).get().outcome == outcome::ok);
  CHECK(sent.outcome != outcome::ok);
  CHECK(execute(survivor, {"GET", "k"}) == (sent.outcome == outcome::unknown ? "sent." : "."));
}

TEST_CASE_FIXTURE(node_fixture, "node: it refuses an empty or oversized command, and more than fit") {
  adjust = [](node_options& options) { options.max_pending_bytes = 10'000; };
  start(0);
  CHECK(execute(0, {}) == "no_effect: the command is empty");
  CHECK(execute(0, {"SET", "k", std::string(32 << 20, 'x')}) ==
        "no_effect: the command takes 33554448 bytes, but the limit is 33554432");
  std::vector<std::future<reply>> replies;
  for (int i = 0; i < 100; ++i)
    replies.push_back(nodes[0]->submit({"APPEND", "k", "x"}));
  CHECK(text_of(replies.back().get()).starts_with("no_effect: too many requests are pending"));
  replies.pop_back();
  start_all();
  std::size_t executed = 0;
  for (auto& next : replies)
    executed += next.get().outcome == outcome::ok ? 1 : 0;
  CHECK(executed > 10);
  CHECK(execute(0, {"GET", "k"}).size() == executed);
}

TEST_CASE_FIXTURE(unruly_fixture, "node: the largest command and the largest reply pass a follower") {
  const auto follower = (start_all() + 1) % size;
  constexpr std::size_t limit = 32 << 20;
  CHECK(execute(follower, {"ADD", std::string(limit - 11, 'x')}) == "1");
  CHECK(execute(follower, {"REPLY", std::to_string(limit)}).size() == limit);
  CHECK(execute(follower, {"REPLY", std::to_string(limit + 1)}) ==
        "unknown: the command was executed, but its reply exceeds 32 MiB");
  CHECK(execute(follower, {"GET", std::to_string(limit + 1)}).starts_with("no_effect"));
  CHECK(execute(follower, {"GET"}) == "3");
}

// ---- the user's code misbehaves

TEST_CASE_FIXTURE(unruly_fixture, "node: four applies of two seconds cause no election") {
  const auto first = start_all();
  const auto elections = count_of(log(), "became leader");
  std::future<reply> last;
  for (int i = 0; i < 4; ++i)
    last = nodes.at((first + 1) % size)->submit({"SLEEP"});
  CHECK(last.get().value == "4");
  CHECK(leader() == first);
  CHECK_MESSAGE(count_of(log(), "became leader") <= std::max<std::size_t>(elections, 1), log());
}

TEST_CASE_FIXTURE(unruly_fixture, "node: an apply that hangs costs its node the leadership, and shows") {
  max_call_time = 500ms;
  const auto first = start_all();
  const auto other = (first + 1) % size;
  CHECK(execute(other, {"HANG", name_of(first)}) == "1");
  await_problem(first, "a call of the state machine has not returned within 0.5 s");
  CHECK(eventually([&] { return leader() != first; }));
  CHECK(execute(other, {"ADD"}) == "2");
  controls->hangs = false;
  CHECK(execute(first, {"ADD"}) == "3");
  CHECK(eventually([&] { return nodes.at(first)->status().problem.empty(); }));
}

TEST_CASE_FIXTURE(unruly_fixture, "node: an apply that throws stops its node, and the others go on") {
  const auto first = start_all();
  const auto other = (first + 1) % size;
  const auto answer = execute(first, {"THROW", name_of(first)});
  const auto reason = nodes.at(first)->status().problem;
  CHECK(reason.starts_with("applier: cannot execute the command at index "));
  CHECK(reason.contains(", THROW " + name_of(first) + ": apply has thrown: out of ink"));
  CHECK(answer == "unknown: the node has stopped: " + reason);
  CHECK(nodes.at(first)->status().phase == node_phase::stopped);
  CHECK_FALSE(nodes.at(first)->wait_until_ready());
  CHECK(execute(first, {"GET"}) == "no_effect: the node has stopped: " + reason);
  CHECK(execute(other, {"ADD"}) == "2");
  nodes.at(first).reset();
  CHECK(*stops == 1);
}

TEST_CASE_FIXTURE(unruly_fixture, "node: a read that throws fails, and stops no node") {
  start_all();
  for (std::size_t n = 0; n < size; ++n)
    CHECK(execute(n, {"GET", "no number"}).starts_with("no_effect: the read has thrown: "));
  CHECK(execute(0, {"ADD"}) == "1");
  CHECK(*stops == 0);
}

TEST_CASE_FIXTURE(unruly_fixture, "node: a read that throws does not stop a sole voter, which has a lease") {
  nodes[0].emplace(options_of(0, 1));
  CHECK(execute(0, {"GET"}) == "0");
  CHECK(execute(0, {"GET", "no number"}).starts_with("no_effect: the read has thrown: "));
  CHECK(execute(0, {"ADD"}) == "1");
}

TEST_CASE_FIXTURE(unruly_fixture, "node: a snapshot that cannot be loaded does not replace the log") {
  controls->throws_in_load = true;
  nodes[0].emplace(options_of(0, 1));
  execute(0, {"ADD", std::string(2'000, 'x')});
  await_problem(0, "cannot load its own snapshot (load has thrown: cannot read (std::runtime_error)), so the "
                   "log keeps growing");
  nodes[0].emplace(options_of(0, 1));
  CHECK(execute(0, {"GET"}) == "1");
  await_problem(0, "cannot load its own snapshot");
  controls->throws_in_load = false;
  execute(0, {"ADD", std::string(2'000, 'x')});
  await_log("a snapshot has succeeded again");
  CHECK(eventually([&] { return nodes[0]->status().problem.empty(); }));
}

TEST_CASE_FIXTURE(unruly_fixture,
                  "node: a load that throws stops its node, which starts again once it is mended") {
  const auto first = start_all();
  const auto late = (first + 1) % size;
  nodes.at(late).reset();
  await_log("cannot reach " + name_of(late));
  std::uint64_t count = 0;
  for (; count < 100; ++count) // more than the leader keeps for a follower
    execute(first, {"ADD", std::string(1'000, 'x')});
  controls->throws_in_load = true;
  start(late);
  await_problem(late, "cannot read");
  CHECK(nodes.at(late)->status().phase == node_phase::stopped);
  controls->throws_in_load = false;
  nodes.at(late).reset();
  start(late);
  nodes.at(first).reset(); // so that no write commits without it
  CHECK(execute(late, {"ADD"}) == std::to_string(count + 1));
}

TEST_CASE_FIXTURE(unruly_fixture,
                  "node: a callback or an is_read that throws or hangs disturbs nothing else") {
  max_call_time = 100ms;
  start_all();
  CHECK(execute(0, {"ASK"}) == "no_effect: is_read has thrown: no idea");
  nodes[0]->submit({"ADD"}, [](const reply&) { throw std::runtime_error("mine"); });
  await_log("a: warning: a callback has thrown: mine");
  std::promise<void> release;
  nodes[0]->submit({"ADD"}, [released = release.get_future().share()](const reply&) { released.wait(); });
  await_problem(0, "a callback has not returned within 0.1 s");
  CHECK(execute(0, {"ADD"}) == "3");
  release.set_value();
}

TEST_CASE_FIXTURE(node_fixture, "node: a callback may submit and wait, also again and again after a stop") {
  std::promise<std::string> inner;
  std::function<void(reply)> again;
  node alone(options_of(0, 1));
  alone.submit({"SET", "k", "v"}, [&](const reply&) {
    inner.set_value(alone.submit({"GET", "k"}).get().value);
  });
  CHECK(inner.get_future().get() == "v");
  again = [&again, submit = alone.submitter()](const reply&) { submit({"GET", "k"}, again); };
  again({});
}

TEST_CASE_FIXTURE(unruly_fixture, "node: replies that wait for their callbacks hold back further requests") {
  std::promise<void> release;
  auto options = options_of(0, 1);
  options.max_pending_bytes = 100'000;
  options.timeout = 2s;
  node alone(options);
  REQUIRE(alone.wait_until_ready());
  alone.submit({"GET"}, [released = release.get_future().share()](const reply&) { released.wait(); });
  alone.submit({"GET", "200000"}, [](const reply&) {});
  alone.submit({"GET"}).wait(); // the large reply has arrived
  auto stale = alone.submit({"GET"}, freshness::stale);
  CHECK(alone.submit({"ADD"}).get().outcome == outcome::no_effect);
  CHECK(stale.get().outcome == outcome::no_effect);
  release.set_value();
  CHECK(text_of(alone.submit({"GET"}).get()) == "0");
}

TEST_CASE_FIXTURE(node_fixture, "node: a callback need not be copyable") {
  node alone(options_of(0, 1));
  std::vector<std::future<reply>> replies;
  const auto callback = [&] {
    std::promise<reply> promise;
    replies.push_back(promise.get_future());
    return [own = std::move(promise)](reply result) mutable { own.set_value(std::move(result)); };
  };
  alone.submit({"SET", "k", "v"}, callback());
  replies.back().wait();
  alone.submit({"GET", "k"}, callback());
  alone.submit({"GET", "k"}, freshness::stale, callback());
  alone.submitter()({"GET", "k"}, callback());
  for (auto& next : replies | std::views::drop(1))
    CHECK(next.get().value == "v");
  static_assert(std::convertible_to<decltype(alone.submitter()),
                                    std::function<void(command, std::function<void(reply)>)>>);
}

TEST_CASE_FIXTURE(node_fixture, "node: a stale read needs no leader, and a write cannot be stale") {
  const auto survivor = start_all();
  auto& alone = *nodes.at(survivor);
  CHECK(alone.submit({"SET", "k", "v"}, freshness::linearizable).get().outcome == outcome::ok);
  CHECK(text_of(alone.submit({"SET", "k", "w"}, freshness::stale).get()) ==
        "no_effect: the command is a write, and only a read can have freshness::stale");
  for (std::size_t n = 0; n < size; ++n)
    if (n != survivor)
      nodes.at(n).reset();
  await_problem(survivor, "this node knows no leader");
  auto linearizable = alone.submit({"GET", "k"});
  CHECK(text_of(alone.submit({"GET", "k"}, freshness::stale).get()) == "v");
  CHECK(linearizable.wait_for(0s) == std::future_status::timeout);
}

TEST_CASE_FIXTURE(node_fixture, "node: its own callback may destroy it") {
  auto options = options_of(0, 1);
  const auto witness = std::make_shared<int>();
  options.on_log = [witness](std::string_view) {};
  auto owner = std::make_shared<node>(std::move(options));
  std::promise<void> dropped;
  owner->submit({"GET", "k"}, [owner, wait = dropped.get_future().share()](const reply&) { wait.wait(); });
  owner.reset();
  dropped.set_value();
  CHECK(eventually([&] { return witness.use_count() == 1; }));
  CHECK(node(options_of(0, 1)).wait_until_ready());
}

TEST_CASE_FIXTURE(node_fixture, "node: a child process inherits none of its sockets") {
  const auto count_sockets_of_child = [] {
    const std::unique_ptr<FILE, int (*)(FILE*)> list(::popen("ls -l /proc/self/fd | grep socket", "r"),
                                                     ::pclose);
    int lines = 0;
    for (int next = 0; (next = std::fgetc(list.get())) != EOF;)
      lines += next == '\n';
    return lines;
  };
  const auto before = count_sockets_of_child();
  start_all();
  CHECK(count_sockets_of_child() == before);
}

} // namespace troupe::test::node_test
