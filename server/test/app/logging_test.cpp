// A log collector that stops reading must not stop the server. `server_process` reads the output of its
// server only while a test waits for a line or for the exit, so the pipe fills up in between.

#include "server/test/app/process_cluster.hpp"

#include <sys/wait.h>

namespace troupe::test::logging_test {

namespace {

/// Logs several times as much as the pipe and the server's queue hold together.
void overfill_log(const server_process& node) {
  redis_client client(node.port());
  for (int round = 0; round < 50; ++round)
    REQUIRE(
        client.call(R"(EVAL "for i = 1, 100 do redis.log(redis.LOG_WARNING, string.rep('x', 200)) end" 0)") ==
        "$-1");
}

} // namespace

TEST_CASE("a node whose standard error is a full pipe serves clients, and later reports the dropped lines") {
  server_process node;
  node.start();
  overfill_log(node);
  CHECK(redis_client(node.port()).call("SET key value") == "+OK");
  node.await_log("log lines were dropped");
  node.signal(SIGTERM);
  node.await_log("shutting down");
}

TEST_CASE("a node whose standard error is a full pipe exits on SIGTERM") {
  server_process node;
  node.start();
  redis_client client(node.port());
  client.send("INFO server\r\n");
  constexpr std::string_view field = "process_id:";
  auto line = client.read_line();
  while (!line.empty() && !line.starts_with(field))
    line = client.read_line();
  const auto pid = static_cast<id_t>(std::stoul(line.substr(field.size())));
  overfill_log(node);
  node.signal(SIGTERM);
  // server_process::wait() would empty the pipe.
  siginfo_t ended{};
  await([&] { return ::waitid(P_PID, pid, &ended, WEXITED | WNOHANG | WNOWAIT) == 0 && ended.si_pid != 0; });
  CHECK(ended.si_code == CLD_EXITED);
  CHECK(ended.si_status == 0);
}

} // namespace troupe::test::logging_test
