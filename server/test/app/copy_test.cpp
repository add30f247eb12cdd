// Nodes that start from copies of the directories of running nodes (server/docs/design/membership.md).
// TROUPE_COPY_RUNS repeats the first test, with other orders and spacings.

#include "server/test/app/process_shards.hpp"
#include "server/test/app/server_support.hpp"

#include <fmt/ranges.h>
#include <random>

namespace troupe::test::copy_test {
namespace {

/// Pauses the node meanwhile, as a snapshot of its volume would.
void copy_directory(server_process& from, const server_process& to) {
  await([&] {
    from.pause();
    std::error_code error;
    std::filesystem::remove_all(to.data_dir());
    std::filesystem::copy(from.data_dir(), to.data_dir(), std::filesystem::copy_options::recursive, error);
    from.signal(SIGCONT);
    return !error;
  });
}

void expect_refusal(server_process& copy) {
  copy.await_log("is a copy of the directory of a node that is still running");
  CHECK(copy.lines.back().find("troupe-admin backup " + copy.data_dir()) != std::string::npos);
  CHECK(copy.wait() == "exited with status 2");
}

/// A long election timeout keeps a busy machine from changing the term.
struct copied_cluster : three_node_cluster {
  copied_cluster() : three_node_cluster({"--election-timeout", "5000"}) {
    for (const auto& node : nodes) // the first node began alone, and its address is replicated late
      await([&] { return lists_originals(node); });
    REQUIRE(redis_client(nodes[0].port()).call("SET count 0") == "+OK");
    for (std::size_t n = 0; n < 3; ++n) {
      REQUIRE(redis_client(nodes[n].port()).get("count") == "0");
      copy_directory(nodes[n], copies[n]);
      copy_list += (n == 0 ? "" : ",") + copies[n].list_entry(names[n]);
    }
    // A slow copy pauses the leader for long enough to cause an election, which a read waits out.
    for (const auto& node : nodes)
      await([&] { return redis_client(node.port()).call("EXISTS count") == ":1"; });
    term = info_value(nodes[0].port(), "raft_term");
  }
  void write() {
    CHECK(redis_client(nodes[count % 3].port()).call("INCR count") == fmt::format(":{}", count + 1));
    ++count;
  }
  void expect_untouched() {
    write();
    for (std::size_t n = 0; n < 3; ++n) {
      CHECK(redis_client(nodes[n].port()).get("count") == std::to_string(count));
      CHECK(info_value(nodes[n].port(), "raft_term") == term);
      CHECK_MESSAGE(lists_originals(nodes[n]), fmt::format("{}", fmt::join(members(nodes[n]), "; ")));
    }
  }
  bool lists_originals(const server_process& node) const {
    return std::ranges::equal(members(node), nodes, [](const std::string& line, const server_process& peer) {
      return line.find(fmt::format(" 127.0.0.1:{} ", peer.peer_port())) != line.npos;
    });
  }

  std::array<server_process, 3> copies;
  std::string copy_list;
  std::string term;
  std::size_t count = 0;
};

} // namespace

TEST_CASE("copies: copies of all nodes exit unchanged, and the original notices nothing") {
  const char* const runs = std::getenv("TROUPE_COPY_RUNS");
  for (unsigned run = 0; run < (runs ? std::stoul(runs) : 1); ++run) {
    CAPTURE(run);
    copied_cluster original;
    REQUIRE_FALSE(original.term.empty());
    std::array<std::size_t, 3> order{0, 1, 2};
    std::shuffle(order.begin(), order.end(), std::mt19937(run));
    const auto hash_copies = [&] {
      std::string hashes;
      for (const auto& copy : original.copies)
        hashes += run_shell_command("find " + copy.data_dir() + " -type f | sort | xargs cksum").output;
      return hashes;
    };
    const auto before = hash_copies();
    for (const auto n : order) {
      original.copies[n].initial_cluster = original.copy_list;
      original.copies[n].start({"--name", original.names[n]});
      const auto next = std::chrono::steady_clock::now() + std::chrono::seconds(run % 3);
      do
        original.write();
      while (::usleep(20'000) == 0 && std::chrono::steady_clock::now() < next);
    }
    for (auto& copy : original.copies) {
      REQUIRE(copy.port() == 0);
      expect_refusal(copy);
    }
    CHECK(hash_copies() == before);
    original.expect_untouched();
  }
}

TEST_CASE_FIXTURE(copied_cluster, "copies: the peers refuse a copy with its original's options, and a backup "
                                  "of it makes a staging cluster") {
  auto& copy = copies[0];
  copy.initial_cluster = nodes[0].initial_cluster;
  copy.start({"--name", "alpha", "--rejoin-after-removal"});
  expect_refusal(copy);
  CHECK_FALSE(std::filesystem::exists(copy.data_dir() + ".removed"));
  std::array<server_process, 3> staging;
  REQUIRE(run_admin_command(fmt::format("backup {} {}", copy.data_dir(), staging[0].data_dir())).status == 0);
  restore_in_place(staging[0]);
  form_cluster({{staging[0], "alpha"}, {staging[1], "beta"}, {staging[2], "gamma"}});
  await([&] { return redis_client(staging[2].port()).call("INCRBY count 100") == ":100"; });
  expect_untouched();
}

TEST_CASE_FIXTURE(two_shards, "copies: a copy of a shard exits, and the other shard keeps its slot map") {
  server_process copy;
  copy_directory(low, copy);
  SUBCASE("it finds its original") {}
  SUBCASE("the other shard refuses it") { std::filesystem::remove(copy.data_dir() + "/peers"); }
  copy.start({"--topology", "sharded", "--name", "low"});
  expect_refusal(copy);
  CHECK(redis_client(high.port()).call("GET b") ==
        fmt::format("-MOVED {} 127.0.0.1:{}", low_slot, low.port()));
}

TEST_CASE_FIXTURE(two_shards, "names: a node cannot restart with the name of a node of another shard") {
  REQUIRE(redis_client(low.port()).call("SET b 1") == "+OK");
  low.signal(SIGTERM);
  low.wait();
  low.start({"--topology", "sharded", "--name", "high"});
  low.await_log("the name high belongs to another member");
}

TEST_CASE_FIXTURE(three_node_cluster, "names: a node cannot restart with the name of another member") {
  auto& gamma = nodes[2];
  await([&] { return info_value(gamma.port(), "raft_health") == "healthy"; });
  gamma.kill();
  std::string status = "exited with status 2";
  SUBCASE("its list of peers shows that") {}
  SUBCASE("only the log shows that") {
    std::filesystem::remove(gamma.data_dir() + "/peers");
    status = "exited with status 70";
  }
  gamma.start({"--name", "beta", "--advertise-peer", fmt::format("127.0.0.1:{}", gamma.peer_port())});
  gamma.await_log("the name beta belongs to another member");
  CHECK(gamma.wait() == status);
  CHECK(members(nodes[0]).at(2).starts_with("gamma"));
}

TEST_CASE_FIXTURE(three_node_cluster,
                  "cluster: nodes move one by one, whichever addresses their lists have") {
  bool has_final_list = false;
  SUBCASE("only the node's own new one") {}
  SUBCASE("all new ones from the start") { has_final_list = true; }
  std::array<std::string, 3> before, after;
  for (std::size_t n = 0; n < 3; ++n) {
    before[n] = nodes[n].list_entry(names[n]);
    nodes[n].move();
    after[n] = nodes[n].list_entry(names[n]);
  }
  for (std::size_t n = 0; n < 3; ++n) {
    auto list = has_final_list ? after : before;
    list[n] = after[n];
    nodes[n].kill();
    nodes[n].initial_cluster = fmt::format("{},{},{}", list[0], list[1], list[2]);
    nodes[n].start({"--name", names[n]});
    for (const auto& node : nodes)
      await([&, address = fmt::format(" 127.0.0.1:{} ", nodes[n].peer_port())] {
        const auto listing = members(node);
        return listing.size() == 3 && all_reachable(listing) && listing[n].find(address) != std::string::npos;
      });
  }
}

} // namespace troupe::test::copy_test
