// The calls with which a program operates real nodes, where they involve threads, files or TLS.

#include "actors/system/file_descriptor.hpp"
#include "test/node/node_fixture.hpp"
#include "test/node/tally.hpp"

#include <sys/resource.h>
#include <unistd.h>

#include <fstream>
#include <latch>
#include <thread>

namespace troupe::test::node_operations_test {

using namespace std::chrono_literals;
namespace files = std::filesystem;

namespace {

struct operated : node_fixture {
  operated() {
    make_state = [] { return std::make_unique<tally>(); };
  }
  node& start_alone() { return nodes[0].emplace(options_of(0, 1)); }
  void destroy_all() {
    for (auto& next : nodes)
      next.reset();
  }
  std::string add(std::size_t n) { return execute(n, {"ADD", "writer", std::to_string(++writes)}); }
  loaded_state load(const std::string& name = "backup") {
    return load_backup(directory / name, "test", make_state);
  }
  /// A cluster has one write, which the backup has, and a second one.
  void back_up_and_stop() {
    start_all();
    add(0);
    REQUIRE(nodes[1]->backup(directory / "backup").get().outcome == outcome::ok);
    add(0);
    destroy_all();
  }
  void wipe(std::size_t n) {
    nodes.at(n).reset();
    files::remove_all(directory / name_of(n));
  }
  void await_voters(std::size_t n) {
    const auto is_voter = [](const auto& member) { return member.second.role == node_role::voter; };
    REQUIRE_MESSAGE(
        eventually([&] { return std::ranges::count_if(nodes.at(n)->status().members, is_voter) == 3; }),
        log());
  }
  std::uint64_t writes = 0;
};

bool is_ready(const std::future<reply>& future) { return future.wait_for(0s) == std::future_status::ready; }

std::string contents_of(const files::path& path) {
  std::ifstream in(path);
  return {std::istreambuf_iterator<char>(in), {}};
}

} // namespace

TEST_CASE_FIXTURE(operated,
                  "node: on_status merges the changes while it hangs, may throw, and ends with the stop") {
  std::vector<node_status> calls;
  std::latch entered(1), released(1);
  adjust = [&](node_options& options) {
    if (options.name == "a")
      options.on_status = [&](const node_status& status) {
        calls.push_back(status);
        if (calls.size() > 1)
          throw std::runtime_error("oops");
        entered.count_down();
        released.wait();
      };
  };
  start_all();
  entered.wait();
  for (const auto* const name : {"a", "b", "c"})
    CHECK(text_of(nodes[0]->transfer_leadership(name).get()) == fmt::format("the leader is {}", name));
  released.count_down();
  await_log("a callback has thrown: oops");
  destroy_all();
  REQUIRE(calls.size() >= 3);
  CHECK(calls[1].leader == "c");
  CHECK(calls.back().phase == node_phase::stopped);
}

TEST_CASE_FIXTURE(operated,
                  "node: the future of with_state waits for a function that hangs, and later ones time out") {
  adjust = [](node_options& options) { options.timeout = options.max_call_time = 500ms; };
  auto& alone = start_alone();
  REQUIRE(alone.wait_until_ready());
  std::latch released(1);
  auto hanging = alone.with_state([&](auto&, auto) { released.wait(); }, freshness::stale);
  await_problem(0, "a call of the state machine has not returned");
  bool has_run = false;
  CHECK(alone.with_state([&](auto&, auto) { has_run = true; }, freshness::stale).get().outcome ==
        outcome::no_effect);
  CHECK(!is_ready(hanging));
  released.count_down();
  CHECK(hanging.get().outcome == outcome::ok);
  const auto calls_the_node = [&](auto&, auto) {
    CHECK(alone.with_state([](auto&, auto) {}).get().outcome == outcome::no_effect);
  };
  CHECK(alone.with_state(calls_the_node, freshness::stale).get().outcome == outcome::ok);
  CHECK(text_of(alone.with_state(nullptr).get()) == "no_effect: the function is empty");
  destroy_all();
  CHECK(!has_run);
}

TEST_CASE_FIXTURE(operated, "node: each operation is answered if the node is destroyed during it") {
  start_all();
  execute(0, {"GROW", "20000000"});
  SUBCASE("with a quorum") {}
  SUBCASE("without") {
    nodes[1].reset();
    nodes[2].reset();
  }
  std::vector<std::future<reply>> futures;
  futures.push_back(nodes[0]->backup(directory / "backup"));
  futures.push_back(nodes[0]->transfer_leadership());
  for (int count = 0; count < 600; ++count)
    futures.push_back(nodes[0]->with_state([](auto&, auto) { std::this_thread::sleep_for(5ms); },
                                           count % 2 == 0 ? freshness::stale : freshness::linearizable));
  nodes[0].reset();
  CHECK(std::ranges::all_of(futures, is_ready));
  CHECK((futures[0].get().outcome == outcome::ok) == files::exists(directory / "backup"));
  for (const auto& entry : files::directory_iterator(directory / ""))
    CHECK(entry.path().string().find("unfinished") == std::string::npos);
}

TEST_CASE_FIXTURE(operated, "node: the function of with_state may destroy its node") {
  CHECK(start_alone().with_state([&](auto&, auto) {}).get().outcome == outcome::ok);
  std::latch submitted(1);
  auto future = nodes[0]->with_state([&](auto&, auto) {
    submitted.wait();
    nodes[0].reset();
  });
  submitted.count_down();
  CHECK(future.get().outcome == outcome::ok);
  CHECK(eventually([&] { // another thread frees the directory
    try {
      return start_alone().wait_until_ready();
    } catch (const std::runtime_error&) {
      return false;
    }
  }));
}

TEST_CASE_FIXTURE(operated, "node: a backup that fails leaves no file, and replaces none") {
  auto& alone = start_alone();
  const auto folder = files::path(directory / "backups");
  CHECK(text_of(alone.backup(folder / "one").get()) ==
        "no_effect: " + folder.string() + ": No such file or directory");
  CHECK(text_of(alone.backup("").get()) == "no_effect: the path of a backup must name a file");
  files::create_directory(folder);
  std::ofstream(folder / "one") << "precious";
  CHECK(text_of(alone.backup(folder / "one").get()).ends_with("one: exists already, and is not replaced"));
  CHECK(contents_of(folder / "one") == "precious");

  execute(0, {"GROW", "40000000"});
  rlimit usual{};
  ::getrlimit(RLIMIT_FSIZE, &usual);
  const rlimit small{30'000'000, usual.rlim_max};
  ::setrlimit(RLIMIT_FSIZE, &small);
  const auto too_large = text_of(alone.backup(folder / "two").get());
  ::setrlimit(RLIMIT_FSIZE, &usual);
  CHECK_MESSAGE(too_large.ends_with("File too large"), too_large);
  CHECK(std::distance(files::directory_iterator(folder), {}) == 1);
  CHECK(alone.backup(folder / "two").get().outcome == outcome::ok);
  CHECK(checksum(*load("backups/two").state) != checksum(*make_state()));
  CHECK_THROWS_WITH(load("backups/three"), doctest::Contains("three: No such file or directory"));
}

TEST_CASE_FIXTURE(operated, "node: a backup loads from a pipe, unless it is cut or something else") {
  back_up_and_stop();
  const auto load_piped = [&](const std::string& bytes) {
    auto ends = make_pipe();
    REQUIRE(::write(ends.write.get(), bytes.data(), bytes.size()) == std::ssize(bytes));
    ends.write.close();
    return load_backup(fmt::format("/dev/fd/{}", ends.read.get()), "test", make_state);
  };
  const auto bytes = contents_of(directory / "backup");
  CHECK(checksum(*load_piped(bytes).state) == checksum(*load().state));
  CHECK_THROWS_WITH(load_piped(bytes.substr(0, bytes.size() - 1)),
                    doctest::Contains("is truncated or damaged"));
  CHECK_THROWS_WITH(load_backup("/dev/zero", "test", make_state), "/dev/zero: is not the backup of a node");
}

TEST_CASE_FIXTURE(operated,
                  "node: a backup founds a cluster at other addresses, and no old member mixes with it") {
  back_up_and_stop();
  const auto old_options = options_of(2);
  CHECK_THROWS_WITH(restore(options_of(0), load()), doctest::Contains("a restore needs an empty directory"));
  adjust = [](node_options& options) {
    options.data += "-new";
    options.initial_cluster["a"] = address_of(5);
    options.initial_cluster["b"] = address_of(6);
  };
  restore(options_of(0), load());
  start(0);
  await_problem(0, "the restored data is on one disk only");
  {
    const node old(old_options);
    await_problem(0, "c at " + address_of(2) + " belongs to another cluster than a");
    CHECK(nodes[0]->status().phase == node_phase::waiting);
  }
  start_all();
  await_voters(0);
  nodes[0].reset();
  CHECK(execute(1, {"TOTAL"}) == "1");
  CHECK(add(2) == "2");
}

TEST_CASE_FIXTURE(operated, "node: a restored cluster acknowledges no write that only one disk has") {
  back_up_and_stop();
  for (std::size_t n = 0; n < size; ++n)
    wipe(n);
  restore(options_of(0), load());
  adjust = [](node_options& options) { options.timeout = 1s; };
  const auto check_held = [&](std::size_t n) {
    leader();
    CHECK(execute(n, {"ADD", "early", "1"}).starts_with("no_effect: timed out: the restored data is on one"));
  };
  start(0);
  check_held(0);
  await_log("a: warning: the restored data is on one disk only");
  start(1);
  check_held(1);

  adjust = {};
  destroy_all();
  REQUIRE(start_alone().wait_until_ready()); // a learner that comes and goes has shared nothing
  REQUIRE(nodes[0]->remove_member("b").get().outcome == outcome::ok);
  wipe(1);
  nodes[0].reset();
  start(0);
  start(1);
  leader();
  auto at_voter = nodes[0]->submit({"ADD", "a", "1"}), at_learner = nodes[1]->submit({"ADD", "b", "1"});
  CHECK(execute(0, {"TOTAL"}) == "1");
  CHECK(execute(1, {"TOTAL"}) == "1");
  CHECK((!is_ready(at_voter) && !is_ready(at_learner)));
  start(2);
  CHECK(at_voter.get().outcome == outcome::ok);
  CHECK(at_learner.get().outcome == outcome::ok);
  CHECK(execute(2, {"TOTAL"}) == "3");
}

TEST_CASE_FIXTURE(operated,
                  "node: a restored node that lists two members holds writes until the other joins") {
  back_up_and_stop();
  for (std::size_t n = 0; n < size; ++n)
    wipe(n);
  restore(options_of(0), load());
  auto impatient = options_of(0, 2);
  impatient.timeout = 1s;
  nodes[0].emplace(impatient);
  leader();
  CHECK(execute(0, {"ADD", "early", "1"}).starts_with("no_effect: timed out: the restored data is on one"));
  nodes[0].reset();
  nodes[0].emplace(options_of(0, 2));
  nodes[1].emplace(options_of(1, 2));
  CHECK(add(0) == "2");

  destroy_all();
  impatient.initial_cluster = {{"a", address_of(0)}, {"c", address_of(2)}}; // b does not stand in for c
  nodes[0].emplace(impatient);
  leader();
  CHECK(execute(0, {"ADD", "early", "1"}).starts_with("no_effect: timed out: the restored data is on one"));
}

TEST_CASE_FIXTURE(operated, "node: a restored node also holds the writes of a member with a shorter list") {
  back_up_and_stop();
  for (std::size_t n = 0; n < size; ++n)
    wipe(n);
  restore(options_of(0), load());
  start(0);
  nodes[1].emplace(options_of(1, 2));
  leader();
  auto held = nodes[1]->submit({"ADD", "b", "1"});
  CHECK(held.wait_for(1s) == std::future_status::timeout);
  CHECK(execute(0, {"TOTAL"}) == "1");
  start(2);
  CHECK(held.get().outcome == outcome::ok);
  CHECK(execute(2, {"TOTAL"}) == "2");
}

TEST_CASE_FIXTURE(operated, "node: a restored cluster that is meant to have one voter serves writes") {
  back_up_and_stop();
  for (std::size_t n = 0; n < size; ++n)
    wipe(n);
  restore(options_of(0), load());
  SUBCASE("it is restarted with a list of one") { start_alone(); }
  SUBCASE("it has shrunk") {
    start_all();
    await_voters(0);
    for (const std::size_t n : {1, 2}) {
      REQUIRE(text_of(nodes[0]->remove_member(name_of(n)).get()).contains("has left"));
      nodes[n].reset();
    }
    nodes[0].reset();
    start(0);
    SUBCASE("and stays alone") {}
    SUBCASE("and grows again") {
      wipe(1);
      start(1);
      leader();
    }
  }
  CHECK(add(0) == "2");
}

TEST_CASE_FIXTURE(operated, "node: a restore on two members serves nothing, until one of them is emptied") {
  back_up_and_stop();
  for (std::size_t n = 0; n < size; ++n)
    wipe(n);
  for (const std::size_t n : {0, 1}) {
    restore(options_of(n), load());
    start(n);
  }
  for (const std::size_t n : {0, 1})
    await_problem(n, "start the other node with an empty directory");
  wipe(1);
  start_all();
  await_voters(0);
  CHECK(execute(1, {"TOTAL"}) == "1");
}

TEST_CASE_FIXTURE(operated, "node: a restore of a state that the node could not load fails") {
  CHECK_THROWS_WITH(restore(options_of(0), {}), "restore: the loaded state has no state machine");
  make_state = actors::make_key_value_store;
  CHECK_THROWS_WITH(restore(options_of(0), {std::make_unique<tally>()}),
                    doctest::Contains("cannot load this state"));
  CHECK_THROWS_WITH(start(0), doctest::Contains("Call restore again"));
  restore(options_of(0, 1), {make_state()});
  CHECK(start_alone().wait_until_ready());
}

TEST_CASE_FIXTURE(operated, "node: a saved trace keeps its bound and the members' names") {
  CHECK_THROWS_WITH(start(0).save_trace(directory / "trace"), doctest::Contains("trace_buffer_bytes"));
  adjust = [](node_options& options) { options.trace_buffer_bytes = 64 << 10; };
  CHECK_THROWS_WITH(start(0).save_trace(directory / "trace"), doctest::Contains("no trace yet"));
  start_all();
  while (writes < 500)
    add(0);
  nodes[0]->save_trace(directory / "trace");
  CHECK_THROWS_WITH(nodes[0]->save_trace(directory / "trace"), doctest::Contains("File exists"));
  const auto trace = contents_of(directory / "trace");
  CHECK(trace.size() < 500'000);
  CHECK(trace.find(R"("event":"start")") == trace.npos);
  for (const auto* const part :
       {R"("replica":"0002","text":"c")", R"("event":"state_machine")", R"("event":"end")", R"("500")"})
    CHECK_MESSAGE(trace.find(part) != trace.npos, part);
}

TEST_CASE_FIXTURE(operated, "node: the last call of on_status can save the trace, during the destructor") {
  std::atomic<node*> self = nullptr;
  adjust = [&](node_options& options) {
    options.trace_buffer_bytes = 1 << 20;
    options.on_status = [&](const node_status& status) {
      if (status.phase == node_phase::stopped)
        self.load()->save_trace(directory / "trace");
    };
  };
  self = &start_alone();
  add(0);
  destroy_all();
  CHECK(contents_of(directory / "trace").find("the node was destroyed") != std::string::npos);
}

TEST_CASE_FIXTURE(tls_fixture,
                  "node: certificates are renewed through a link, and a broken one replaces none") {
  // As Kubernetes mounts a Secret of cert-manager: each file is a link into `..data`, which is replaced.
  const auto shell = [&](const std::string& script) {
    const auto result = run_process(directory, {"/bin/sh", "-ec", script});
    REQUIRE_MESSAGE(result.status == 0, result.err);
  };
  const auto mount = [&](const std::string& certificate, const std::string& key, const std::string& ca) {
    shell(fmt::format(R"(mkdir -p secret; cd secret; new=$(mktemp -d ..XXXXXX)
        cp ../{} $new/tls.crt; cp ../{} $new/tls.key; cp ../{} $new/ca.crt
        ln -s $new ..next; mv -T ..next ..data; for f in tls.crt tls.key ca.crt; do ln -sf ..data/$f $f; done)",
                      certificate, key, ca));
  };
  issue("renewed", "a b c");
  mount("certs/a.pem", "certs/a.key", "certs/ca.pem");
  std::string folder = "certs";
  adjust = [&](node_options& options) {
    options.peer_certs = directory / (options.name == "a" ? "secret" : folder);
  };
  start_all();

  shell("head -c 300 renewed/a.pem >half.pem");
  mount("half.pem", "renewed/a.key", "renewed/ca.pem");
  await_problem(0, "keeping the old peer certificates: " + std::string(directory / "secret/tls.crt"));
  mount("renewed/a.pem", "certs/a.key", "renewed/ca.pem");
  await_problem(0, "tls.key");
  nodes[1].reset();
  nodes[2].reset();
  start(1);
  CHECK(nodes[1]->submit({"SET", "k", "old"}).get().outcome == outcome::ok);

  nodes[1].reset();
  mount("renewed/a.pem", "renewed/a.key", "renewed/ca.pem");
  await_log("a: reloaded the peer certificates");
  folder = "renewed";
  start(1);
  CHECK(nodes[1]->submit({"SET", "k", "new"}).get().outcome == outcome::ok);
  CHECK(eventually([&] { return nodes[0]->status().problem.empty(); }));
}

TEST_CASE_FIXTURE(tls_fixture, "node: the status warns before a certificate expires") {
  const auto result = run_process(directory, {"/bin/sh", "-ec", R"(cd certs; touch index; echo 01 >serial
      printf '[ca]\ndefault_ca=d\n[d]\ndatabase=index\nserial=serial\nnew_certs_dir=.\npolicy=p\n[p]\nCN=supplied\n' >config
      openssl req -new -key a.key -subj /CN=a -out a.csr
      openssl ca -batch -config config -md sha256 -cert ca.pem -keyfile ca.key -in a.csr -out a.pem \
        -startdate 20200101000000Z -days 5)"});
  REQUIRE_MESSAGE(result.status == 0, result.err);
  CHECK(nodes[0].emplace(options_of(0, 1)).wait_until_ready());
  await_problem(0, "the peer certificate expires at 20");
}

} // namespace troupe::test::node_operations_test
