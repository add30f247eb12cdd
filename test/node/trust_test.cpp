// A change of the CA applies to the peers that are connected, too.

#include "test/node/node_fixture.hpp"

namespace troupe::test::trust_test {

namespace {

/// Each node has a folder of its own, which begins as a copy of `certs`. The folder `new` has another CA.
struct rotating_nodes : tls_fixture {
  rotating_nodes() {
    issue("new", "a b c");
    shell("for n in a b c; do cp -r certs certs-$n; done");
    adjust = [this](node_options& options) { options.peer_certs = directory / ("certs-" + options.name); };
    start_all();
    await_all_links();
  }
  void shell(const std::string& script) const {
    const auto result = run_process(directory, {"/bin/sh", "-ec", script});
    REQUIRE_MESSAGE(result.status == 0, result.err);
  }
  bool reaches(std::size_t from, std::size_t to) {
    return nodes.at(from)->status().members[name_of(to)].is_reachable;
  }
  void await_all_links() {
    for (std::size_t from = 0; from < size; ++from)
      REQUIRE(
          eventually([&] { return reaches(from, (from + 1) % size) && reaches(from, (from + 2) % size); }));
  }
  std::size_t reloads(char name) {
    const auto lines = log();
    const auto line = fmt::format("{}: reloaded the peer certificates", name);
    std::size_t count = 0;
    for (auto at = lines.find(line); at != lines.npos; at = lines.find(line, at + 1))
      ++count;
    return count;
  }
  /// Runs the script with `$n` for each of the nodes, and writes at all nodes until those have reloaded.
  void change(const std::string& names, const std::string& script) {
    std::map<char, std::size_t> before;
    for (const char name : names) {
      before[name] = reloads(name);
      shell(fmt::format("n={}; {}", name, script));
    }
    const auto has_reloaded = [&](char name) {
      const auto written = nodes.at(static_cast<std::size_t>(name - 'a'))->submit({"SET", "k", "v"}).get();
      REQUIRE_MESSAGE(written.outcome == outcome::ok, written.value);
      return reloads(name) > before[name];
    };
    REQUIRE_MESSAGE(
        eventually([&] { return std::ranges::count_if(names, has_reloaded) == std::ssize(names); }), log());
  }

  const std::string trust_both = "cat new/ca.pem >>certs-$n/ca.pem";
  const std::string renew = "cp new/$n.pem new/$n.key certs-$n";
  const std::string trust_new = "cp new/ca.pem certs-$n";
};

} // namespace

TEST_CASE_FIXTURE(rotating_nodes, "node: a rotation of the CA in three steps fails no write") {
  for (const auto& step : {trust_both, renew, trust_new})
    change("abc", step);
  await_all_links();
  for (std::size_t n = 0; n < size; ++n) {
    CHECK(nodes.at(n)->submit({"SET", "k", "v"}).get().outcome == outcome::ok);
    CHECK(eventually([&] { return nodes.at(n)->status().problem.empty(); }));
  }
  CHECK_MESSAGE(log().find("cannot reload") == std::string::npos, log());
}

TEST_CASE_FIXTURE(rotating_nodes, "node: a member whose CA is no longer trusted is disconnected, and named") {
  change("abc", trust_both);
  change("ab", renew);
  REQUIRE(nodes[2]->transfer_leadership("c").get().outcome == outcome::ok);
  change("ab", trust_new);
  for (const std::size_t n : {0U, 1U}) {
    await_problem(n, "disconnected c, whose CA is not trusted");
    CHECK(eventually([&] { return !reaches(n, 2); }));
    CHECK(nodes.at(n)->submit({"SET", "k", "v"}).get().outcome == outcome::ok);
    CHECK(nodes.at(n)->status().leader != "c");
  }
  shell("cp new/* certs-c");
  await_all_links();
  CHECK(eventually([&] { return nodes[0]->status().problem.empty(); }));
}

TEST_CASE_FIXTURE(rotating_nodes, "node: a reload that would cost the quorum waits until it does not") {
  shell("cp new/* certs-a; cp new/* certs-b");
  await_problem(0, "does not trust the certificates of b and c, without which this node has no quorum");
  await_problem(1, "does not trust the certificates of a and c");
  CHECK(nodes[0]->submit({"SET", "k", "v"}).get().outcome == outcome::ok);
  nodes[0].reset();
  start(0);
  await_log("b: reloaded the peer certificates");
  CHECK(nodes[0]->submit({"SET", "k", "v"}).get().outcome == outcome::ok);
  await_problem(1, "disconnected c");
}

} // namespace troupe::test::trust_test
