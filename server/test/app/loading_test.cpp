// What clients see while a server loads a large snapshot.

#include "server/test/app/server_process.hpp"

#include <fmt/format.h>

namespace troupe::test::long_load {

namespace {

constexpr int key_count = 100'000;

std::string value_at(int key) { return fmt::format("{:0240}", key); }

/// About 26 MB, in keys that are small enough to make the load take a while.
void fill(const server_process& node) {
  redis_client client(node.port());
  for (int key = 0; key < key_count;) {
    constexpr int keys_per_command = 1'000;
    auto command = fmt::format("*{}\r\n$4\r\nMSET", 1 + 2 * keys_per_command);
    for (const int end = key + keys_per_command; key < end; ++key)
      command += fmt::format("\r\n$6\r\n{:06}\r\n$240\r\n{}", key, value_at(key));
    REQUIRE(client.call(command) == "+OK");
  }
}

bool info_reports_loading(redis_client& client) {
  REQUIRE(client.call("INFO persistence").starts_with('$'));
  bool is_loading = false;
  for (auto line = client.read_line(); !line.empty(); line = client.read_line())
    is_loading = is_loading || line == "loading:1";
  return is_loading;
}

} // namespace

TEST_CASE("server: replies -LOADING while it loads a large snapshot, and then has all data") {
  server_process node;
  node.start();
  fill(node);
  node.take_snapshot();
  node.signal(SIGTERM);
  REQUIRE(node.wait() == "exited with status 0");
  node.start();
  redis_client client(node.port());
  // The load may end at any moment. Replies are checked only if INFO shows that it spanned them.
  for (bool is_loading = info_reports_loading(client); is_loading;) {
    const auto replies = {client.call("PING"), client.call("GET missing")};
    is_loading = info_reports_loading(client);
    for (const auto& reply : replies)
      CHECK((!is_loading || reply == "-LOADING Redis is loading the dataset in memory"));
  }
  node.await_log("loaded the data set up to index");
  CHECK(client.call("PING") == "+PONG");
  CHECK(client.call("DBSIZE") == fmt::format(":{}", key_count));
  for (int key = 0; key < key_count; key += 997)
    CHECK(client.get(fmt::format("{:06}", key)) == value_at(key));
}

} // namespace troupe::test::long_load
