#include "actors/raft/commit_queue.hpp"
#include "protocol/overloaded.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

using namespace troupe;

namespace {

/// A queue whose window holds two halves of two entries each.
struct commit_queue_fixture {
  actors::commit_queue queue{4 * actors::commit_queue::entry_overhead_bytes};

  void commit(std::uint64_t first, std::uint64_t last, bool should_reply = false) {
    actors::committed message{{}, should_reply};
    for (auto index = first; index <= last; ++index)
      message.entries.push_back(std::make_shared<raft::entry>(raft::entry{{1}, {index}, raft::no_op{}}));
    queue.push(std::move(message));
  }
  void install(std::uint64_t index) {
    queue.push(
        actors::install_snapshot{std::make_shared<raft::snapshot>(raft::snapshot{{index}, {1}, {}, {}})});
  }
  void confirm_lease_read() { queue.push(actors::reads_ready{{{1, instant{std::chrono::seconds(9)}}}}); }

  /// What the router would receive now. `!` marks a message that returns credit.
  std::string sent() {
    const overloaded describe{[](const actors::committed& commit) {
                                return fmt::format("{}-{}{}", commit.entries.front()->index.value,
                                                   commit.entries.back()->index.value,
                                                   commit.returns_credit ? "!" : "");
                              },
                              [](const actors::install_snapshot& message) {
                                return fmt::format("snapshot {}", message.snapshot->last_index.value);
                              },
                              [](const actors::reads_ready& reads) {
                                return std::string(reads.list[0].until == never ? "read" : "lease");
                              },
                              [](const actors::lease_expired&) { return std::string("revoke"); }};
    std::string text;
    while (const auto message = queue.pop())
      text += (text.empty() ? "" : ", ") + std::visit(describe, *message);
    return text;
  }
  std::string after_credit() {
    queue.return_credit();
    return sent();
  }
};

} // namespace

TEST_CASE_FIXTURE(commit_queue_fixture,
                  "commit queue: a router that returns no credit gets only one window") {
  commit(1, 1);
  CHECK(sent() == "1-1");
  commit(2, 7);
  CHECK(sent() == "2-2!, 3-4!");
  commit(8, 8);
  CHECK(sent() == "");
  CHECK(after_credit() == "5-6!");
  CHECK(after_credit() == "7-7, 8-8!");
}

TEST_CASE_FIXTURE(commit_queue_fixture, "commit queue: held commits revoke the lease and delay later reads") {
  confirm_lease_read();
  CHECK(sent() == "lease");
  commit(1, 5);
  CHECK(sent() == "1-2!, 3-4!, revoke");
  confirm_lease_read();
  CHECK(sent() == "");
  CHECK(after_credit() == "5-5, read");
}

TEST_CASE_FIXTURE(commit_queue_fixture, "commit queue: a snapshot replaces the held entries and snapshots") {
  commit(1, 9);
  sent();
  confirm_lease_read();
  install(20);
  commit(21, 22);
  install(30);
  commit(31, 31);
  CHECK(after_credit() == "snapshot 30, read, 31-31");
}

TEST_CASE_FIXTURE(commit_queue_fixture,
                  "commit queue: a snapshot keeps the entries that await this replica's reply") {
  commit(1, 5, true);
  commit(6, 6);
  sent();
  install(20);
  CHECK(after_credit() == "5-5, snapshot 20");
}
