// End-to-end tests of a cluster of server processes.

#include "actors/network/peer/server_frames.hpp"
#include "test/app/server_process.hpp"

#include <fmt/format.h>

#include <array>
#include <atomic>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <list>
#include <thread>

using namespace troupe::test;

namespace {

/// Polls until the condition holds.
template <class Condition>
void await(Condition&& is_so) {
  for (int tries = 0; !is_so(); ++tries) {
    REQUIRE(tries < server_patience_ms / 20);
    ::usleep(20'000);
  }
}

/// A fresh CA with certificates for alpha and 127.0.0.1.
class certificates {
 public:
  certificates() {
    REQUIRE(::mkdtemp(home_.data()) != nullptr);
    REQUIRE(std::system(fmt::format("{} certificates {} alpha 127.0.0.1 > /dev/null", TROUPE_SERVER, home_)
                            .c_str()) == 0);
  }
  ~certificates() { std::filesystem::remove_all(home_); }
  certificates(const certificates&) = delete;
  certificates& operator=(const certificates&) = delete;

  const std::string& directory() const { return home_; }
  std::vector<std::string> for_clients() const {
    return {"--tls-cert", home_ + "/127.0.0.1.pem", "--tls-key", home_ + "/127.0.0.1.key"};
  }

 private:
  std::string home_ = "/tmp/troupe-certificates-XXXXXX";
};

std::string join_of(const server_process& s) { return fmt::format("127.0.0.1:{}", s.port()); }

/// The lines of TROUPE MEMBERS.
std::vector<std::string> members(const server_process& s) {
  redis_client c(s.port());
  const auto head = c.ask("TROUPE MEMBERS");
  std::vector<std::string> all;
  for (int left = std::stoi(head.substr(1)); left > 0; --left) {
    c.line();
    all.push_back(c.line());
  }
  return all;
}

std::size_t voters(const server_process& s) {
  const auto all = members(s);
  return static_cast<std::size_t>(
      std::count_if(all.begin(), all.end(), [](const auto& m) { return m.find("voter") != m.npos; }));
}

bool are_heard(const std::vector<std::string>& shown) {
  return std::none_of(shown.begin(), shown.end(),
                      [](const auto& m) { return m.find("unreachable") != m.npos; });
}

struct three_servers {
  explicit three_servers(const std::vector<std::string>& more = {}) {
    const auto start = [&](std::size_t n, std::vector<std::string> words) {
      words.insert(words.end(), {"--name", names.at(n)});
      words.insert(words.end(), more.begin(), more.end());
      all.at(n).start(words);
      REQUIRE(all.at(n).port() != 0);
    };
    start(0, {});
    start(1, {"--join", join_of(all[0])});
    start(2, {"--join", join_of(all[1])});
    await([&] { return voters(all[2]) == 3; });
  }
  std::array<const char*, 3> names{"alpha", "beta", "gamma"};
  std::array<server_process, 3> all;
};

} // namespace

TEST_CASE("cluster: a leader crash only delays the followers' clients, and each INCR applies once") {
  three_servers servers;
  server_process &leader = servers.all[0], &one = servers.all[1], &other = servers.all[2];
  std::atomic<bool> goes_on{true};
  std::array<long, 2> counted{};
  std::vector<std::jthread> clients;
  for (auto* s : {&one, &other})
    clients.emplace_back([&, port = s->port(), &n = counted[s == &one ? 0 : 1]] {
      redis_client c(port);
      while (goes_on) {
        REQUIRE(c.ask("INCR n").starts_with(':'));
        ++n;
      }
    });
  ::usleep(200'000);
  leader.kill();
  const auto seen = redis_client(one.port()).ask("INCR n"); // waits for the next leader
  CHECK(seen.starts_with(':'));
  ::usleep(200'000);
  goes_on = false;
  clients.clear();
  const auto all = std::to_string(counted[0] + counted[1] + 1);
  CHECK(redis_client(other.port()).get("n") == all);
  leader.start({"--name", "alpha"});
  CHECK(redis_client(leader.port()).get("n") == all);
}

TEST_CASE("cluster: a wiped node rejoins under its name, and a removed node exits") {
  three_servers servers;
  server_process &first = servers.all[0], &second = servers.all[1], &third = servers.all[2];
  redis_client(first.port()).ask("SET a 1");
  third.kill();
  std::filesystem::remove_all(third.data());
  third.start({"--name", "gamma", "--join", join_of(second)});
  await([&] { return voters(first) == 3; });
  CHECK(members(first).size() == 3);
  CHECK(redis_client(third.port()).ask("TROUPE CHECKSUM") == "+OK");
  await([&] {
    const auto all = members(first);
    return std::all_of(all.begin(), all.end(), [](const auto& m) { return m.find("checksum ok") != m.npos; });
  });
  CHECK(redis_client(third.port()).get("a") == "1");
  CHECK(redis_client(first.port()).ask("TROUPE REMOVE gamma") == "+OK");
  CHECK(third.wait() == "exited with status 70");
  CHECK(third.lines.back().find("removed") != std::string::npos);
  await([&] { return voters(first) == 2; });
  CHECK(redis_client(second.port()).get("a") == "1");
}

TEST_CASE("cluster: a running node's name cannot be reused, and a node with data joins no other cluster") {
  server_process one, other, third;
  one.start({"--name", "alpha"});
  other.start({"--name", "alpha", "--join", join_of(one)});
  CHECK(other.wait() == "exited with status 2");
  CHECK(other.lines.back().find("choose another --name") != std::string::npos);
  third.start({"--name", "alone"});
  redis_client(third.port()).ask("SET a 1");
  third.kill();
  third.start({"--name", "alone", "--join", join_of(one)}); // stays in its own cluster
  CHECK(redis_client(third.port()).get("a") == "1");
  CHECK(members(one).size() == 1);
}

TEST_CASE("cluster: peers with a certificate from another CA are rejected") {
  char home[] = "/tmp/troupe-certificates-XXXXXX";
  REQUIRE(::mkdtemp(home) != nullptr);
  const auto certificates = std::string(home) + "/ours";
  for (const auto* directory : {"/ours", "/theirs"})
    REQUIRE(std::system(fmt::format("{} certificates {}{} alpha beta gamma delta > {}/log", TROUPE_SERVER,
                                    home, directory, home)
                            .c_str()) == 0);
  {
    three_servers servers({"--peer-certs", certificates});
    CHECK(redis_client(servers.all[1].port()).ask("SET a 1") == "+OK");
    CHECK(redis_client(servers.all[2].port()).get("a") == "1");
    server_process stranger; // joins via the client port, but fails the peer handshake
    stranger.start({"--name", "delta", "--join", join_of(servers.all[0]), "--peer-certs",
                    std::string(home) + "/theirs"});
    CHECK(stranger.port() != 0);
    ::usleep(500'000);
    const auto all = members(servers.all[0]);
    CHECK(all.back().find("unreachable") != std::string::npos);
    CHECK(redis_client(servers.all[1].port()).ask("INCR a") == ":2");
  }
  std::filesystem::remove_all(home);
}

TEST_CASE("cluster: a node of another cluster at a dead member's address is harmless") {
  three_servers servers;
  server_process &first = servers.all[0], &second = servers.all[1], &third = servers.all[2];
  const auto port = std::to_string(first.peer_port());
  REQUIRE(redis_client(second.port()).ask("SET a 1") == "+OK");
  first.kill();
  std::filesystem::remove_all(first.data());
  first.start({"--name", "alpha", "--peer-port", port, "--bootstrap"});
  REQUIRE(first.port() != 0);
  first.await("cluster name mismatch");
  CHECK(redis_client(second.port()).ask("INCR a") == ":2");
  CHECK(redis_client(third.port()).get("a") == "2");
}

TEST_CASE("cluster: a joining node does not send its password to an untrusted server") {
  const certificates ours, theirs;
  server_process first, second, stranger;
  first.start(ours.for_clients());
  auto words = ours.for_clients();
  words.insert(words.end(), {"--name", "newcomer", "--join", join_of(first)});
  second.start(words);
  CHECK(second.port() != 0);
  words = theirs.for_clients();
  words.insert(words.end(), {"--name", "newcomer", "--join", join_of(first)});
  stranger.start(words);
  CHECK(stranger.port() == 0);
}

TEST_CASE("cluster: idle connections to the peer port do not lock out peers") {
  server_process server;
  server.start({});
  std::list<redis_client> silent;
  for (int n = 0; n < 100; ++n)
    silent.emplace_back(server.peer_port());
  std::string greeting;
  troupe::net::append(greeting, troupe::net::hello{troupe::net::link_version, "ours\r\n", {7}, "beta", 1});
  redis_client other(server.peer_port());
  other.send(greeting);
  CHECK(other.line().find("got ours") != std::string::npos); // the handshake was processed
}

TEST_CASE("cluster: stalled TLS handshakes are evicted before file descriptors run out") {
  const certificates ours;
  auto words = ours.for_clients();
  words.insert(words.end(), {"--name", "alpha", "--peer-certs", ours.directory()});
  server_process server;
  server.start(words, {"/bin/sh", "-c", "ulimit -n 400; exec \"$0\" \"$@\""});
  for (const auto port : {server.peer_port(), server.port()}) {
    REQUIRE(port != 0);
    std::vector<std::unique_ptr<redis_client>> silent;
    for (int n = 0; n < 500; ++n)
      silent.push_back(std::make_unique<redis_client>(port));
    std::atomic<bool> is_cut_off{false};
    std::jthread others([&] { // an accept would fail if descriptors ran out
      while (!is_cut_off)
        try_to_connect(server.port());
    });
    CHECK(silent.front()->line().empty());
    is_cut_off = true;
  }
  server.signal(SIGTERM);
  CHECK(server.wait() == "exited with status 0");
  for (const auto& line : server.lines)
    CHECK(line.find("cannot accept") == std::string::npos);
}

TEST_CASE("cluster: a backup of a running node starts a new cluster that others can join") {
  char home[] = "/tmp/troupe-copy-XXXXXX";
  REQUIRE(::mkdtemp(home) != nullptr);
  const auto copy_to = [&](const server_process& from, const std::string& to) {
    return std::system(
        fmt::format("{} backup {} {} > {}/log 2>&1", TROUPE_SERVER, from.data(), to, home).c_str());
  };
  {
    three_servers servers;
    server_process &first = servers.all[0], &second = servers.all[1], &third = servers.all[2];
    for (int n = 1; n <= 100; ++n)
      redis_client(first.port()).ask(fmt::format("SET k{} {}", n, n));
    server_process rescued, newcomer;
    REQUIRE(copy_to(second, rescued.data()) == 0);
    CHECK(copy_to(second, rescued.data()) != 0); // the target is not empty
    first.kill();
    second.kill();
    redis_client(third.port()).ask("SET k1 other"); // no quorum
    rescued.go_on({"--name", "beta"});
    CHECK(redis_client(rescued.port()).get("k100") == "100");
    REQUIRE(members(rescued).size() == 1);
    CHECK(members(rescued)[0].find(fmt::format("  127.0.0.1:{}  ", rescued.peer_port())) !=
          std::string::npos);
    CHECK(redis_client(rescued.port()).ask("SET k1 new") == "+OK");
    newcomer.start({"--name", "delta", "--join", join_of(rescued)});
    await([&] { return members(newcomer).size() == 2; });
    CHECK(redis_client(newcomer.port()).get("k1") == "new");
  }
  std::filesystem::remove_all(home);
}

TEST_CASE("cluster: a rolling restart causes no errors and no lost or duplicate writes") {
  three_servers servers;
  std::atomic<bool> goes_on{true};
  std::array<std::atomic<std::uint16_t>, 3> ports;
  for (std::size_t n = 0; n < 3; ++n)
    ports[n] = servers.all[n].port();
  std::atomic<long> counted{0};
  std::vector<std::jthread> clients;
  for (std::size_t n = 0; n < 4; ++n)
    clients.emplace_back([&, at = n]() mutable {
      while (goes_on) {
        auto c = try_to_connect(ports[at++ % ports.size()]);
        // A draining node does not execute new commands, so they are safe to resend.
        for (std::string answer = "+"; c && goes_on && !answer.empty();) {
          answer = c->ask("INCR n");
          CHECK_FALSE(answer.starts_with('-'));
          counted += answer.empty() ? 0 : 1;
        }
      }
    });
  for (std::size_t n = 0; n < 3; ++n) {
    auto& s = servers.all[n];
    s.signal(SIGTERM);
    CHECK(s.wait() == "exited with status 0");
    s.start({"--name", servers.names[n]});
    ports[n] = s.port();
    const auto is_back = [&, address = fmt::format(":{}  voter", s.peer_port())](const auto& other) {
      const auto all = members(other);
      const auto& shown = all.at(n);
      return shown.find(address) != shown.npos && shown.find("unreachable") == shown.npos;
    };
    await([&] { return std::all_of(servers.all.begin(), servers.all.end(), is_back); });
  }
  goes_on = false;
  clients.clear();
  CHECK(counted > 100);
  CHECK(redis_client(servers.all[0].port()).get("n") == std::to_string(counted));
}
TEST_CASE("cluster: nodes find each other through --join after all addresses change") {
  three_servers servers;
  redis_client(servers.all[0].port()).ask("SET a 1");
  for (auto& s : servers.all)
    s.kill();
  constexpr int distance = 10'000; // from the client port to the peer port
  const auto meeting_point = 2 * distance + ::getpid() % distance;
  const auto join = fmt::format("localhost:{}", meeting_point - distance);
  servers.all[0].start({"--name", "alpha", "--peer-port", std::to_string(meeting_point), "--join", join});
  servers.all[1].start({"--name", "beta", "--join", join});
  servers.all[2].start({"--name", "gamma", "--join", join});
  CHECK(redis_client(servers.all[2].port()).get("a") == "1");
  // Every node learns every new address, including the leader's.
  for (const auto& asked : servers.all)
    for (std::size_t n = 0; n < 3; ++n)
      await([&, address = fmt::format("  127.0.0.1:{}  ", servers.all[n].peer_port())] {
        return members(asked).at(n).find(address) != std::string::npos;
      });
}

TEST_CASE("cluster: metrics report peer reachability and write latency") {
  three_servers servers({"--http-port", "0"});
  server_process &one = servers.all[1], &other = servers.all[2];
  const auto says = [](const server_process& s, const std::string& line) {
    return s.page("/metrics").find('\n' + line + '\n') != std::string::npos;
  };
  redis_client(one.port()).ask("SET a 1");
  await([&] { return says(one, "troupe_commands_total{command=\"set\"} 1"); });
  CHECK_FALSE(says(one, "troupe_write_duration_seconds_count 0"));
  CHECK(says(one, "troupe_is_leader{node=\"alpha\"} 1"));
  for (const auto* name : servers.names)
    await([&] { return says(one, fmt::format("troupe_peer_up{{node=\"{}\"}} 1", name)); });
  await([&] { return !says(one, "troupe_peer_round_trip_seconds{node=\"gamma\"} 0"); });
  other.kill();
  await([&] { return says(one, "troupe_peer_up{node=\"gamma\"} 0"); });
  CHECK(says(one, "troupe_peer_up{node=\"alpha\"} 1"));
}

TEST_CASE("cluster: the dashboard lists cluster events in order") {
  three_servers servers({"--http-port", "0"});
  server_process &leader = servers.all[0], &one = servers.all[1];
  await([&] { return one.page("/live.json").find("\"roles\":\"LL") != std::string::npos; });
  leader.kill();
  redis_client(one.port()).ask("SET a 1"); // waits for the next leader
  const auto place = [&](const std::string& text) { return one.page("/live.json").find(text); };
  await([&] { return place("\"alpha is unreachable\"") != std::string::npos; });
  await([&] { return place(" became leader at term ") != std::string::npos; });
  leader.start({"--name", "alpha", "--http-port", "0"});
  await([&] { return place("\"alpha is reachable again\"") != std::string::npos; });
  CHECK(place("\"alpha is reachable again\"") < place("\"alpha is unreachable\"")); // the newest comes first
  CHECK(redis_client(one.port()).ask("TROUPE REMOVE gamma") == "+OK");
  await([&] { return place("\"gamma was removed\"") != std::string::npos; });
  CHECK(one.page("/").find("<title>Troupe</title>") != std::string::npos);
}

TEST_CASE("cluster: TROUPE TRACE writes one file per node, and the files merge into a valid trace") {
  three_servers servers;
  server_process &leader = servers.all[0], &one = servers.all[1], &other = servers.all[2];
  std::atomic<bool> goes_on{true};
  std::jthread client([&] {
    for (redis_client c(other.port()); goes_on;)
      REQUIRE(c.ask("INCR n").starts_with(':'));
  });
  await([&] { return are_heard(members(one)); });
  redis_client c(one.port());
  c.send("TROUPE TRACE 1\r\n");
  ::usleep(200'000);
  CHECK(redis_client(leader.port()).ask("TROUPE TRACE 1") == "*3"); // reports a trace in progress
  CHECK(c.line() == "*3");
  std::string files;
  for (std::size_t n = 0; n < 3; ++n) {
    c.line();
    const auto path = fmt::format("{}/trace-000{}.jsonl", servers.all.at(n).data(), n + 1);
    CHECK(c.line() == fmt::format("{}  {}", servers.names.at(n), path));
    files += ' ' + path;
  }
  goes_on = false;
  client.join();
  const auto judged = files + " > " + one.data() + ".judged";
  const auto status = std::system((TROUPE_CHECK + (" trace" + judged)).c_str());
  std::ifstream report(one.data() + ".judged");
  const std::string text{std::istreambuf_iterator<char>(report), {}};
  CHECK_MESSAGE(text.find("no Raft invariant violated") != text.npos, text);
  CHECK(WEXITSTATUS(status) == 2); // inconclusive: the initial state is unknown
  one.signal(SIGTERM);
  CHECK(one.wait() == "exited with status 0");
  one.start({"--name", "beta"}); // the trace file does not prevent a restart
  CHECK(redis_client(one.port()).ask("PING") == "+PONG");
}
