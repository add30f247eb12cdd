#include "actors/raft_helpers/commit_queue.hpp"
#include "protocol/overloaded.hpp"
#include "test/support/entry_store.hpp"

#include <doctest/doctest.h>
#include <fmt/format.h>

namespace troupe::test::commit_queue_test {

namespace {

/// A queue whose window holds two halves of two entries each.
struct commit_queue_fixture {
  std::shared_ptr<test::entry_store> storage = std::make_shared<test::entry_store>();
  raft::log log{raft::encoded_bytes, storage};
  actors::commit_queue queue{log, 4 * raft::entry_overhead_bytes};

  void append_up_to(std::uint64_t last) {
    while (log.last_index().value < last) {
      log.append(std::make_shared<raft::entry>(raft::entry{{1}, log.last_index() + 1, raft::no_op{}}));
      storage->add(log.at(log.last_index()));
    }
  }

  void commit(std::uint64_t first, std::uint64_t last, bool should_reply = false) {
    actors::committed message{{}, should_reply};
    append_up_to(last);
    log.copy({first}, {last}, message.entries);
    queue.push(std::move(message));
  }
  void install(std::uint64_t index) {
    log.reset({index}, {1});
    queue.push(actors::install_snapshot{
        std::make_shared<raft::snapshot>(raft::snapshot{{index}, {1}, {}, raft::make_snapshot_data("")})});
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

TEST_CASE_FIXTURE(commit_queue_fixture, "commit queue: a backlog does not keep its entries in memory") {
  commit(1, 5);
  sent();
  commit(6, 7);
  commit(8, 9);
  const std::weak_ptr<const raft::entry> queued = log.at({8});
  log.evict({9}, 0);
  CHECK(queued.use_count() == 1); // the storage
  CHECK(after_credit() == "5-5, 6-6!");
  CHECK(after_credit() == "7-8!");
  CHECK(after_credit() == "9-9");
}

TEST_CASE_FIXTURE(commit_queue_fixture, "commit queue: a replayed range precedes later commits and reads") {
  append_up_to(5);
  log.evict({5}, 0);
  queue.push(log_index{1}, log_index{5});
  confirm_lease_read();
  commit(6, 6);
  append_up_to(9); // not committed
  CHECK(sent() == "1-2!, 3-4!");
  CHECK(after_credit() == "5-5, read, 6-6!");
  CHECK(after_credit() == "");
}

} // namespace troupe::test::commit_queue_test
