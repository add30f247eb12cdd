// End-to-end tests of nodes whose data directories are damaged or rolled back.

#include "server/test/app/process_cluster.hpp"
#include "server/test/app/server_support.hpp"

#include <fmt/format.h>

#include <array>
#include <fstream>

namespace troupe::test::app_data_loss_test {

namespace {

/// Retries through errors and reconnects, until the first line of the reply is not an error.
std::string call_until_served(const server_process& node, std::string_view command) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::milliseconds(server_timeout_ms);
  while (std::chrono::steady_clock::now() < deadline) {
    if (const auto client = try_to_connect(node.port()))
      if (auto reply = client->call(command); !reply.empty() && !reply.starts_with('-'))
        return reply;
    ::usleep(20'000);
  }
  return "no service";
}

void await_three_voters(const server_process& node) {
  for (int attempt = 0, voter_count = 0; voter_count != 3; ++attempt) {
    REQUIRE(attempt < server_timeout_ms / 20);
    ::usleep(20'000);
    redis_client client(node.port());
    voter_count = 0;
    for (int lines = 2 * std::stoi(client.call("TROUPE MEMBERS").substr(1)); lines > 0; --lines)
      voter_count += client.read_line().find("voter") != std::string::npos ? 1 : 0;
  }
}

void push_elements(const server_process& node, int count) {
  redis_client client(node.port());
  for (int element = 1; element <= count; ++element)
    REQUIRE(client.call(fmt::format("RPUSH list element-{}", element)).starts_with(':'));
}

void stop_cleanly(server_process& node) {
  node.signal(SIGTERM);
  REQUIRE(node.wait() == "exited with status 0");
}

/// Zeroes 4 KiB of the log, starting at `text`.
void zero_page_at(const server_process& node, std::string_view text) {
  std::fstream segment(find_segment(node, text), std::ios::in | std::ios::out | std::ios::binary);
  std::string bytes(1 << 20, '\0');
  segment.read(bytes.data(), std::ssize(bytes));
  REQUIRE(bytes.find(text) != bytes.npos);
  segment.seekp(static_cast<std::streamoff>(bytes.find(text)));
  segment << std::string(4096, '\0');
}

void corrupt_snapshot(const std::string& path) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  file.seekp(static_cast<std::streamoff>(std::filesystem::file_size(path) / 2)) << "corrupt";
  REQUIRE(file.good());
}

struct named_node : server_process {
  explicit named_node(std::string node_name) : name(std::move(node_name)) {}
  void restart() { start({"--name", name}); }
  std::string name;
};

struct loss_cluster {
  loss_cluster() {
    form_cluster({{alpha, alpha.name}, {beta, beta.name}, {gamma, gamma.name}});
    for (const auto* node : {&alpha, &beta, &gamma})
      await_three_voters(*node);
  }
  named_node alpha{"alpha"}, beta{"beta"}, gamma{"gamma"};
};

} // namespace

TEST_CASE_FIXTURE(loss_cluster,
                  "data loss: a first node that lost its log's tail waits for an intact majority") {
  gamma.kill();
  push_elements(alpha, 30);
  beta.kill();
  stop_cleanly(alpha);
  zero_page_at(alpha, "element-27");
  gamma.restart();
  alpha.restart();
  REQUIRE(redis_client(alpha.port()).call("LLEN list").substr(0, 36) ==
          "-CLUSTERDOWN This node has lost data");
  alpha.signal(SIGHUP);
  for (const auto* command : {"TIME", "INFO", "ROLE", "TROUPE MEMBERS", "CLUSTER NODES", "BLPOP list 0"})
    CHECK_FALSE(redis_client(alpha.port()).call(command).empty());
  stop_cleanly(alpha);
  std::filesystem::remove(alpha.data_dir() + "/clean-shutdown"); // the rejoin marker must suffice
  alpha.restart();
  alpha.await_log("warning: node alpha (id 0001) has lost data");
  beta.restart();
  CHECK(call_until_served(alpha, "LLEN list") == ":30");
  beta.await_log("warning: node alpha (id 0001) has lost data; its new id is 0004");
  CHECK(std::filesystem::exists(alpha.data_dir() + "/damaged-0001/identity"));
  await_three_voters(alpha);
}

TEST_CASE_FIXTURE(loss_cluster, "data loss: a node that is rolled back in an idle cluster rejoins") {
  const auto old_copy = gamma.data_dir() + ".old";
  std::filesystem::copy(gamma.data_dir(), old_copy);
  beta.kill(); // so that every commit needs gamma's acknowledgement
  push_elements(alpha, 10);
  beta.restart();
  REQUIRE(call_until_served(beta, "LLEN list") == ":10");
  for (const auto* id : {"0003", "0004"}) { // the second time, the copy has an id that was replaced
    gamma.kill();
    std::filesystem::remove_all(gamma.data_dir());
    std::filesystem::copy(old_copy, gamma.data_dir());
    gamma.restart();
    REQUIRE(call_until_served(gamma, "LLEN list") == ":10");
    for (auto* node : {&alpha, &gamma})
      node->await_log(fmt::format("warning: node gamma (id {}) has lost data", id));
    await_three_voters(gamma);
  }
}

TEST_CASE("data loss: a damaged node without peers refuses to start, and recovery can be forced") {
  server_process node, recovered;
  node.start();
  push_elements(node, 30);
  stop_cleanly(node);
  zero_page_at(node, "element-27");
  node.start();
  REQUIRE(node.port() == 0);
  CHECK(node.wait() == "exited with status 2");
  CHECK(node.lines.back().find("backup --force") != std::string::npos);
  const auto copy =
      fmt::format("'{}' backup {} {} > /dev/null 2>&1", TROUPE_ADMIN, node.data_dir(), recovered.data_dir());
  CHECK(std::system(copy.c_str()) != 0);
  REQUIRE(std::system((copy + " --force").c_str()) == 0);
  restore_in_place(recovered);
  recovered.start();
  CHECK(redis_client(recovered.port()).call("LLEN list") == ":26");
}

TEST_CASE("data loss: a node without peers refuses to start with a corrupt snapshot") {
  server_process node;
  node.start();
  push_elements(node, 30);
  const auto snapshot = node.take_snapshot();
  stop_cleanly(node);
  corrupt_snapshot(snapshot);
  node.start();
  REQUIRE(node.port() == 0);
  CHECK(node.wait() == "exited with status 2");
  const auto expected = snapshot + ": is damaged. This node knows no peer to recover from: restore a backup";
  CHECK_MESSAGE(node.lines.back().find(expected) != std::string::npos, node.lines.back());
}

TEST_CASE_FIXTURE(loss_cluster, "data loss: a node keeps its saved peers while it loads its data") {
  push_elements(alpha, 30);
  alpha.take_snapshot();
  stop_cleanly(alpha);
  const auto saved_at = std::filesystem::last_write_time(alpha.data_dir() + "/peers");
  alpha.restart();
  CHECK(call_until_served(alpha, "LLEN list") == ":30");
  CHECK((std::filesystem::last_write_time(alpha.data_dir() + "/peers") == saved_at));
  CHECK(
      run_admin_command(fmt::format("backup {0} {0}.backup", alpha.data_dir())).contains("the highest term"));
}

TEST_CASE_FIXTURE(loss_cluster,
                  "data loss: a node with a corrupt snapshot rejoins and gets the data from its peers") {
  push_elements(alpha, 30);
  const auto snapshot = gamma.take_snapshot();
  stop_cleanly(gamma);
  corrupt_snapshot(snapshot);
  gamma.restart();
  gamma.await_log(fmt::format("node gamma (id 0003) has lost data: {}: is damaged", snapshot));
  CHECK(call_until_served(gamma, "LLEN list") == ":30");
  await_three_voters(gamma);
}

} // namespace troupe::test::app_data_loss_test
