// Exactly-once ordered writes despite retransmission, and the ReadIndex queue.

#include "protocol/cluster/admission_filter.hpp"
#include "protocol/cluster/cluster_state.hpp"
#include "protocol/cluster/outbox.hpp"
#include "protocol/cluster/read_queue.hpp"
#include "protocol/cluster/session.hpp"

#include "store/keyspace.hpp"

#include <doctest/doctest.h>

#include <memory>

using namespace troupe;
using namespace std::chrono_literals;

namespace {

/// Applies each command immediately, as the next log entry.
class applied_log {
 public:
  std::string write(const std::string& session, const command& cmd) {
    const request_id id{session + "/1", "1"};
    return state.apply(cmd, {++index_, {1}, {}, id});
  }
  std::string open(const std::string& session, const std::string& replaced) {
    return write(session, {".open", "0001", "alpha", replaced, "1"});
  }

  cluster::cluster_state state{std::make_unique<store::keyspace>(), {{1}, {2}}};

 private:
  log_index index_;
};

client_request request(const std::string& client, const command& cmd) { return {{client, "1"}, cmd}; }

constexpr cluster::outbox::window large_window{1'000, 1'000'000};

} // namespace

TEST_CASE("sessions: a write applies only if it has the next sequence number") {
  applied_log log;
  CHECK(log.open("s", "") == "+OK\r\n");
  const command incr{"INCR", "n"};
  CHECK(log.write("s", cluster::with_sequence(2, incr)).empty()); // gap
  CHECK(log.write("s", cluster::with_sequence(1, incr)) == ":1\r\n");
  CHECK(log.write("s", cluster::with_sequence(1, incr)).empty()); // duplicate
  CHECK(log.write("s", cluster::with_sequence(2, incr)) == ":2\r\n");
  CHECK(log.write("other", cluster::with_sequence(3, incr)).empty());
}

TEST_CASE("sessions: a new session opens only by replacing the current one") {
  applied_log log;
  log.open("old", "");
  CHECK(log.open("new", "old") == "+OK\r\n");
  CHECK(log.write("old", cluster::with_sequence(1, {"INCR", "n"})).empty());
  CHECK(log.open("old", "").empty()); // delayed duplicate
  CHECK(log.open("newer", "old").empty());
  CHECK(log.write("new", cluster::with_sequence(1, {"INCR", "n"})) == ":1\r\n");
}

TEST_CASE("sessions: sequence numbers survive a snapshot") {
  applied_log log;
  log.open("s", "");
  log.write("s", cluster::with_sequence(1, {"SET", "a", "1"}));
  log.write("s", cluster::with_sequence(
                     2, {".join", "beta", "10.0.0.2:16379", "0001", "10.0.0.1:16379", "0002", "1"}));
  std::string text;
  log.state.begin_snapshot();
  log.write("s", cluster::with_sequence(3, {"SET", "a", "2"})); // not in the snapshot
  while (!log.state.write_snapshot_chunk(text, 10)) {
  }
  applied_log copy;
  const auto reader = copy.state.make_snapshot_reader();
  for (std::size_t n = 0; n < text.size(); ++n)
    REQUIRE(reader->read(std::string_view(text).substr(0, n), false) == std::nullopt);
  REQUIRE(reader->read(text, true) == std::nullopt);
  copy.state.load_snapshot(*reader);
  CHECK(copy.state.members().size() == 3);
  CHECK(copy.state.find("beta")->address == "10.0.0.2:16379");
  CHECK(copy.write("s", cluster::with_sequence(2, {"SET", "a", "3"})).empty());
  CHECK(copy.write("s", cluster::with_sequence(3, {"SET", "a", "2"})) == "+OK\r\n");
  CHECK(copy.state.checksum() == log.state.checksum());
  for (const std::size_t length : {std::size_t{0}, std::size_t{12}, text.size() - 1})
    CHECK(
        copy.state.make_snapshot_reader()->read(std::string_view(text).substr(0, length), true).has_value());
}

TEST_CASE("sessions: sequence numbers are assigned on forwarding, within the window") {
  cluster::outbox outbox;
  for (const auto* value : {"1", "2", "3"})
    outbox.add(request("c", {"SET", "a", value}), {1s});
  const auto first = outbox.next_batch({2, 1'000});
  REQUIRE(first.size() == 2);
  CHECK(cluster::sequence_of(first[0].command) == 1);
  CHECK(cluster::sequence_of(first[1].command) == 2);
  CHECK(cluster::without_sequence(first[1].command) == command{"SET", "a", "2"});
  CHECK(outbox.next_batch({2, 1'000}).empty());
  CHECK(outbox.pop_front().sequence == 1);
  CHECK(cluster::sequence_of(outbox.next_batch({2, 1'000}).at(0).command) == 3);
}

TEST_CASE("sessions: a forwarded write keeps its sequence number after a timeout") {
  cluster::outbox outbox;
  outbox.add(request("c", {"INCR", "n"}), {1s});
  outbox.next_batch(large_window);
  outbox.add(request("c", {"INCR", "m"}), {2s});
  const auto timed_out = outbox.take_timed_out({3s});
  REQUIRE(timed_out.size() == 2);
  CHECK(timed_out[0].sequence == 1); // may still commit
  CHECK(timed_out[1].sequence == 0); // never forwarded
  CHECK(outbox.take_timed_out({3s}).empty());
  CHECK(outbox.in_flight().size() == 1);
  CHECK(outbox.last_write_of("c") == nullptr);
  outbox.add(request("c", {"INCR", "l"}), {4s});
  CHECK(cluster::sequence_of(outbox.next_batch(large_window).at(0).command) == 2);
}

TEST_CASE("sessions: the leader admits only the next write of each session") {
  applied_log log;
  log.open("s", "");
  log.write("s", cluster::with_sequence(1, {"INCR", "n"}));
  cluster::admission_filter filter;
  filter.reset();
  const auto admit = [&](const std::string& session, std::uint64_t sequence) {
    return filter.admit({{session + "/1", "1"}, cluster::with_sequence(sequence, {"INCR", "n"})}, log.state);
  };
  CHECK(admit("s", 1) == cluster::admission_result::duplicate);
  CHECK(admit("s", 3) == cluster::admission_result::gap);
  CHECK(admit("s", 2) == cluster::admission_result::admitted);
  CHECK(admit("s", 2) == cluster::admission_result::duplicate);
  CHECK(admit("s", 3) == cluster::admission_result::admitted);
  filter.roll_back("s", 2); // Raft rejected write 2, which also invalidates write 3
  CHECK(admit("s", 3) == cluster::admission_result::gap);
  CHECK(admit("s", 2) == cluster::admission_result::admitted);
  CHECK(admit("unknown", 1) == cluster::admission_result::gap);
}

TEST_CASE("reads: a read index covers only earlier reads, and only once it is applied") {
  cluster::read_queue reads(0);
  std::vector<std::string> served;
  const auto serve = [&](log_index applied) {
    served.clear();
    reads.serve(applied, [&](const client_request& read) {
      served.push_back(read.id.client);
      return true;
    });
    return served;
  };
  using names = std::vector<std::string>;
  reads.add(request("early", {"GET", "a"}), {1s});
  const auto first_id = reads.start_request();
  REQUIRE(first_id);
  reads.add(request("late", {"GET", "a"}), {2s});
  CHECK_FALSE(reads.start_request()); // one at a time
  CHECK(serve({10}) == names{});
  reads.on_read_index(*first_id, {5});
  CHECK(serve({4}) == names{});
  CHECK(serve({5}) == names{"early"});
  const auto second_id = reads.start_request();
  REQUIRE(second_id);
  reads.abandon_request(); // leader change
  const auto retry_id = reads.start_request();
  reads.on_read_index(*second_id, {5}); // from the old leader
  CHECK(serve({10}) == names{});
  reads.on_read_index(*retry_id, {6});
  CHECK(serve({10}) == names{"late"});
  CHECK(reads.is_empty());
}

TEST_CASE("reads: a client's reads can be removed from every stage of the queue") {
  cluster::read_queue reads(0);
  reads.add(request("a", {"GET", "1"}), {1s});
  reads.add(request("b", {"GET", "1"}), {1s});
  reads.on_read_index(*reads.start_request(), {5});
  reads.add(request("a", {"GET", "2"}), {2s});
  reads.start_request();
  reads.add(request("a", {"GET", "3"}), {3s});
  const auto taken = reads.take_for_client("a");
  REQUIRE(taken.size() == 3);
  for (std::size_t n = 0; n < taken.size(); ++n)
    CHECK(taken[n].command[1] == std::to_string(n + 1));
  CHECK(reads.take_for_client("a").empty());
  CHECK_FALSE(reads.is_empty());
  CHECK(reads.take_timed_out({2s}).size() == 1);
  CHECK(reads.is_empty());
}
