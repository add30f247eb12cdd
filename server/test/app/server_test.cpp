// End-to-end tests of a single troupe-server: crashes, shutdown and abusive clients. TROUPE_CYCLES sets the
// number of kills (default: 5).

#include "protocol/random_source.hpp"
#include "server/test/app/server_support.hpp"
#include "test/support/sanitizers.hpp"

#include <sys/resource.h>

#include <fmt/format.h>

#include <cstdlib>
#include <fstream>
#include <thread>

namespace troupe::test::server_test {

namespace {

int cycles() {
  const char* from_env = std::getenv("TROUPE_CYCLES");
  return from_env == nullptr ? 5 : std::stoi(from_env);
}

/// Pipelines INCR until the connection closes.
struct counting_client {
  long sent = 0;
  long acknowledged = 0;

  void count(std::uint16_t port, int key) {
    redis_client client(port);
    constexpr int pipeline_depth = 10;
    const auto increment = fmt::format("INCR counter{}\r\n", key);
    std::string pipeline;
    for (int i = 0; i < pipeline_depth; ++i)
      pipeline += increment;
    while (client.send(pipeline)) {
      sent += pipeline_depth;
      for (int i = 0; i < pipeline_depth; ++i) {
        const auto line = client.read_line();
        if (line.empty())
          return;
        REQUIRE(line.front() == ':');
        acknowledged = std::stol(line.substr(1));
      }
    }
  }
};

} // namespace

TEST_CASE("server: SIGKILL under load neither loses nor duplicates acknowledged writes") {
  server_process server;
  constexpr int clients = 8;
  std::array<long, clients> recovered{};
  for (int cycle = 0; cycle < cycles(); ++cycle) {
    server.start();
    REQUIRE(server.port() != 0);
    std::array<counting_client, clients> counters;
    std::vector<std::jthread> threads;
    for (int i = 0; i < clients; ++i)
      threads.emplace_back([&, i] { counters[i].count(server.port(), i); });
    redis_client watcher(server.port());
    while (watcher.get("counter0") == std::to_string(recovered[0]) || watcher.get("counter7").empty()) {
    }
    ::usleep(static_cast<useconds_t>(1'000 * (cycle * 37 % 100)));
    server.kill();
    threads.clear();
    server.start();
    redis_client reader(server.port());
    for (int i = 0; i < clients; ++i) {
      const auto value = std::stol("0" + reader.get(fmt::format("counter{}", i)));
      CHECK(value >= counters[i].acknowledged);
      CHECK(value <= recovered[i] + counters[i].sent);
      recovered[i] = value;
    }
    server.kill();
  }
}

TEST_CASE("server: drains pending requests on SIGTERM") {
  server_process server;
  server.start();
  redis_client client(server.port());
  constexpr int sent = 2'000;
  std::string pipeline;
  for (int i = 0; i < sent; ++i)
    pipeline += "INCR n\r\n";
  REQUIRE(client.send(pipeline));
  REQUIRE(client.read_line() == ":1");
  server.signal(SIGTERM);
  int acknowledged = 1;
  while (!client.read_line().empty())
    ++acknowledged;
  CHECK(server.wait() == "exited with status 0");
  server.start();
  CHECK(redis_client(server.port()).get("n") == std::to_string(acknowledged));
}

TEST_CASE("server: a blocked client that disconnects pops no element") {
  server_process server;
  server.start();
  redis_client client(server.port());
  const auto await_blocked = [&](std::string_view count) {
    for (bool is_reached = false; !is_reached;) {
      client.call("INFO clients");
      for (std::string line; !(line = client.read_line()).empty();) // until the end of the bulk string
        is_reached |= line == fmt::format("blocked_clients:{}", count);
    }
  };
  {
    redis_client disconnecting(server.port());
    disconnecting.send("BLPOP jobs 0\r\n");
    await_blocked("1");
  }
  await_blocked("0");
  redis_client blocked(server.port());
  blocked.send("BLPOP jobs 0\r\n");
  await_blocked("1");
  CHECK(client.call("RPUSH jobs one two") == ":2");
  for (const auto* line : {"*2", "$4", "jobs", "$3", "one"})
    CHECK(blocked.read_line() == line);
  CHECK(client.call("LLEN jobs") == ":1");
}

TEST_CASE("server: a write error is fatal but loses no acknowledged writes") {
  server_process server;
  // Files are limited to 20 MB, which a snapshot exceeds.
  server.start({}, {"/bin/sh", "-c", "trap '' XFSZ; ulimit -f 40000; exec \"$0\" \"$@\""});
  REQUIRE(server.port() != 0);
  redis_client client(server.port());
  constexpr std::size_t value_bytes = 60'000;
  troupe::random_source rng(1, 1); // so that compression only halves the snapshot
  int written = 0;
  while (client.call(fmt::format("SET k{} {}", written, rng.hex_string(value_bytes))) == "+OK")
    ++written;
  CHECK(server.wait() == "exited with status 70");
  CHECK(server.lines.back().find("File too large") != std::string::npos);
  server.start();
  REQUIRE(server.port() != 0);
  redis_client reconnected(server.port());
  for (int i = 0; i < written; ++i)
    CHECK(reconnected.get(fmt::format("k{}", i)).size() == value_bytes);
}

TEST_CASE("server: idle clients, oversized requests and slow readers do not affect other clients") {
  constexpr rlim_t max_clients = 10'000;
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &files) == 0);
  server_process server;
  server.start();
  std::vector<std::unique_ptr<redis_client>> idle;
  for (rlim_t i = 0; i < std::min(max_clients, files.rlim_max - 200); ++i)
    idle.push_back(std::make_unique<redis_client>(server.port()));
  redis_client oversized(server.port());
  CHECK(oversized.call("*1\r\n$1073741824") == "-ERR Protocol error: invalid bulk length");
  CHECK(oversized.read_line().empty());
  redis_client good(server.port());
  CHECK(good.call("SET long " + std::string(50'000, 'x')) == "+OK");
  redis_client slow_reader(server.port());
  std::string queries;
  for (int i = 0; i < 20'000; ++i)
    queries += "GET long\r\n";
  std::jthread sender([&] { slow_reader.send(queries); }); // 1 GB of replies
  for (int i = 0; i < 1'000; ++i)
    REQUIRE(good.call("INCR n") == fmt::format(":{}", i + 1));
  good.call("INFO memory"); // consumes the length header
  std::string line;
  while (!line.starts_with("used_memory_rss:"))
    line = good.read_line();
  if (!has_thread_sanitizer) // its shadow memory is several times the heap
    CHECK(std::stol(line.substr(line.find(':') + 1)) < 400'000'000);
  server.kill();
}

TEST_CASE("server: a pipeline overruns maxmemory by at most one write, also after a restart") {
  server_process server;
  server.start({"--maxmemory", "10MB"});
  redis_client client(server.port());
  constexpr int writes = 200;
  std::string pipeline;
  for (int n = 0; n < writes; ++n)
    pipeline += fmt::format("SETRANGE {} 3999999 x\r\n", n);
  client.send(pipeline);
  for (int n = 0; n < writes; ++n)
    REQUIRE(client.read_line().starts_with(n < 3 ? ":4000000" : "-OOM"));
  REQUIRE(client.call("CONFIG SET maxmemory 11mb") == "+OK");
  server.kill();

  server.start({"--maxmemory", "1GB"}); // affects neither the replay nor new writes
  redis_client after_restart(server.port());
  CHECK(after_restart.call("DBSIZE") == ":3");
  CHECK(after_restart.call("SET k v").starts_with("-OOM"));
  CHECK(after_restart.call("DEL 0") == ":1");
  CHECK(after_restart.call("SET k v") == "+OK");
  server.await_log("ignoring --maxmemory 1073741824: the cluster uses 11534336");
}

TEST_CASE("server: troupe-server-tools live reports a missing password at once") {
  server_process server;
  server.start();
  REQUIRE(redis_client(server.port()).call("CONFIG SET requirepass secret") == "+OK");
  const auto result =
      run_shell_command(fmt::format("'{}' live 127.0.0.1:{}", TROUPE_SERVER_TOOLS, server.port()));
  CHECK(result.status == 3);
  CHECK(result.contains("NOAUTH"));
}

TEST_CASE("server: timeout options are validated") {
  server_process server;
  const auto error_for = [&](const std::vector<std::string>& options) {
    server.start(options);
    CHECK(server.wait() == "exited with status 2");
    REQUIRE(server.lines.size() == 1);
    return server.lines.front();
  };
  server.start({"--election-timeout", "300", "--heartbeat-interval", "50", "--request-timeout", "60000"});
  CHECK(redis_client(server.port()).call("SET colour blue") == "+OK");
  server.kill();
  for (const auto* value : {"0", "50s", "99999999999999999999"})
    CHECK(error_for({"--request-timeout", value}).find("milliseconds from 10 to") != std::string::npos);
  CHECK(error_for({"--heartbeat-interval", "900"}).find("at least three times") != std::string::npos);
}

TEST_CASE("server: reads --config or TROUPE_CONFIG, and rejects unknown settings") {
  server_process server;
  const auto file = server.data_dir() + ".conf";
  std::ofstream(file) << "maxmemory = 5MB\n";
  server.start({}, {"/usr/bin/env", "TROUPE_CONFIG=" + file});
  REQUIRE(server.port() != 0);
  redis_client client(server.port());
  CHECK(client.call("CONFIG GET maxmemory") == "*2");
  for (const auto* line : {"$9", "maxmemory", "$7", "5242880"})
    CHECK(client.read_line() == line);
  server.kill();
  std::ofstream(file) << "password_file = secret\n";
  server.start({"--config", file});
  CHECK(server.wait() == "exited with status 2");
  REQUIRE(server.lines.size() == 1);
  CHECK(server.lines.front().find(file) != std::string::npos);
  CHECK(server.lines.front().find("password_file") != std::string::npos);
}

TEST_CASE("server: SLOWLOG records a slow command") {
  server_process server;
  server.start({"--max-script-time-ms", "60000"});
  redis_client client(server.port());
  CHECK(client.call("EVAL \"for i = 1, 20000000 do end\" 0") == "$-1");
  CHECK(client.call("SLOWLOG LEN") == ":1");
}

TEST_CASE("server: transactions of many clients are strictly serializable") {
  server_process server;
  server.start();
  const auto history = server.data_dir() + ".edn";
  const auto check = [](const std::string& command) {
    return WEXITSTATUS(std::system((command + " > /dev/null").c_str()));
  };
  CHECK(check(fmt::format("'" TROUPE_SERVER_TOOLS "' live 127.0.0.1:{} --for 1 --history {}", server.port(),
                          history)) == 0);
  CHECK(std::filesystem::file_size(history) > 1'000);
  CHECK(check("'" TROUPE_CHECK "' history " + history) == 0);
  std::filesystem::remove(history);
}

} // namespace troupe::test::server_test
