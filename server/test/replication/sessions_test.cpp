// Exactly-once ordered writes despite retransmission, and the ReadIndex queue.

#include "server/cluster/cluster_state.hpp"
#include "server/replication/admission_filter.hpp"
#include "server/replication/outbox.hpp"
#include "server/replication/read_queue.hpp"

#include <doctest/doctest.h>

namespace troupe::test::sessions_test {

using namespace std::chrono_literals;

namespace {

replication::pending_request request(std::uint64_t client, const command& cmd) {
  return {replication::requesters::client{{client, 1}}, 0, cluster::run_command{cmd}};
}
std::uint64_t sequence_of(const raft::entry_data& write) {
  return cluster::decode_header(write).value().id.sequence;
}
const command& command_of(const cluster::operation& op) { return std::get<cluster::run_command>(op).command; }

constexpr replication::outbox::window large_window{1'000, 1'000'000};

} // namespace

TEST_CASE("sessions: sequence numbers are assigned on forwarding, within the window") {
  replication::outbox outbox("s");
  for (const auto* value : {"1", "2", "3"})
    outbox.add(request(1, {"SET", "a", value}), {1s});
  const auto first = outbox.next_entries({2, 1'000});
  REQUIRE(first.size() == 2);
  CHECK(sequence_of(first[0]) == 1);
  CHECK(sequence_of(first[1]) == 2);
  CHECK(command_of(cluster::decode_payload(first[1]).value().operation) == command{"SET", "a", "2"});
  CHECK(outbox.next_entries({2, 1'000}).empty());
  CHECK(outbox.pop_front().sequence == 1);
  CHECK(sequence_of(outbox.next_entries({2, 1'000}).at(0)) == 3);
}

TEST_CASE("sessions: cheap writes share an entry, within the limits, and are retransmitted unchanged") {
  replication::outbox outbox("s");
  const auto add = [&](std::size_t count, std::size_t value_bytes, cluster::write_class kind) {
    for (std::size_t client = 0; client < count; ++client)
      outbox.add(request(client, {"SET", "k", std::string(value_bytes, 'v')}), {1s}, kind);
  };
  add(cluster::max_batch_writes + 3, 1, {.batch_weight = 1});
  add(1, 1, {.needs_trial = true});
  add(3, cluster::max_batch_bytes / 3, {.batch_weight = 1});
  add(1, cluster::max_batch_bytes, {.batch_weight = 1});
  add(3, 1, {.batch_weight = cluster::max_batch_writes / 2});
  const auto entries = outbox.next_entries(large_window);
  std::vector<std::size_t> sizes;
  std::uint64_t last_sequence = 0;
  for (const auto& entry : entries) {
    const auto writes = cluster::decode_writes(entry);
    sizes.push_back(writes.size());
    for (const auto& write : writes)
      CHECK(write.id.sequence == ++last_sequence);
  }
  CHECK(sizes == std::vector<std::size_t>{cluster::max_batch_writes, 3, 1, 2, 1, 1, 2, 1});
  CHECK((outbox.in_flight() == entries));
}

TEST_CASE("sessions: a batch ends at the window") {
  replication::outbox outbox("s");
  for (std::uint64_t client = 0; client < 5; ++client)
    outbox.add(request(client, {"INCR", "n"}), {1s}, {.batch_weight = 1});
  const auto entries = outbox.next_entries({3, 1'000});
  REQUIRE(entries.size() == 1);
  CHECK(cluster::decode_writes(entries[0]).size() == 3);
}

TEST_CASE("sessions: a forwarded write keeps its sequence number after a timeout") {
  replication::outbox outbox("s");
  outbox.add(request(1, {"INCR", "n"}), {1s});
  outbox.next_entries(large_window);
  outbox.add(request(1, {"INCR", "m"}), {2s});
  const auto timed_out = outbox.take_timed_out({3s});
  REQUIRE(timed_out.size() == 2);
  CHECK(timed_out[0].sequence == 1); // may still commit
  CHECK(timed_out[1].sequence == 0); // never forwarded
  CHECK(outbox.take_timed_out({3s}).empty());
  CHECK(outbox.in_flight().size() == 1);
  CHECK(outbox.last_write_of(replication::requesters::client{{1, 2}}) == nullptr);
  outbox.add(request(1, {"INCR", "l"}), {4s});
  CHECK(sequence_of(outbox.next_entries(large_window).at(0)) == 2);
}

TEST_CASE("sessions: a script is not sent to another leader after its client has timed out") {
  replication::outbox outbox("s");
  outbox.add(request(1, {"EVAL", "early", "0"}), {1s}, {.needs_trial = true});
  outbox.add(request(2, {"INCR", "n"}), {1s});
  outbox.add(request(3, {"EVAL", "late", "0"}), {3s}, {.needs_trial = true});
  outbox.next_entries(large_window);
  outbox.take_timed_out({2s});
  const auto is_replaced = [&](std::size_t position) {
    const auto payload = cluster::decode_payload(outbox.in_flight().at(position)).value();
    CHECK(payload.id.sequence == position + 1);
    CHECK(cluster::trace_id(payload.id) == request_id{"s/" + std::to_string(position + 1), "1"});
    return std::holds_alternative<cluster::script_effects>(payload.operation);
  };
  CHECK(outbox.on_leader_lost() == 1);
  CHECK((is_replaced(0) && !is_replaced(2)));
  CHECK(outbox.on_leader_lost() == 1);
  CHECK((is_replaced(2) && !is_replaced(1)));
}

TEST_CASE("sessions: the leader admits only the next write of each session") {
  cluster::cluster_state state({replica_id{1}});
  state.apply({{"s"}, 0, cluster::open_session{{1}, "alpha", "", 1}});
  REQUIRE(state.accept({"s", 1}));
  replication::admission_filter filter;
  const auto admit = [&](const std::string& session, std::uint64_t sequence) {
    return filter.admit({session, sequence}, state);
  };
  CHECK(admit("s", 1) == replication::admission_result::duplicate);
  CHECK(admit("s", 3) == replication::admission_result::gap);
  CHECK(admit("s", 2) == replication::admission_result::admitted);
  CHECK(admit("s", 2) == replication::admission_result::duplicate);
  CHECK(admit("s", 3) == replication::admission_result::admitted);
  filter.roll_back({"s", 2}); // Raft rejected write 2, which also invalidates write 3
  CHECK(admit("s", 3) == replication::admission_result::gap);
  CHECK(admit("s", 2) == replication::admission_result::admitted);
  CHECK(filter.admit({"s", 3}, state, 10) == replication::admission_result::admitted);
  CHECK(filter.admit({"s", 3}, state, 10) == replication::admission_result::duplicate);
  CHECK(admit("s", 13) == replication::admission_result::admitted);
  CHECK(admit("unknown", 1) == replication::admission_result::gap);
}

TEST_CASE("reads: a read index covers only earlier reads, and only once it is applied") {
  replication::read_queue reads(0);
  std::vector<std::uint64_t> served;
  const auto serve = [&](log_index applied) {
    served.clear();
    reads.serve(applied, [&](const replication::read_queue::read& read) {
      served.push_back(replication::client_of(read.request.from).value());
      return true;
    });
    return served;
  };
  using clients = std::vector<std::uint64_t>;
  reads.add(request(1, {"GET", "a"}), {1s});
  const auto first_id = reads.start_request();
  REQUIRE(first_id);
  reads.add(request(2, {"GET", "a"}), {2s});
  CHECK_FALSE(reads.start_request()); // one at a time
  CHECK(serve({10}) == clients{});
  reads.on_read_index(*first_id, {5});
  CHECK(serve({4}) == clients{});
  CHECK(serve({5}) == clients{1});
  const auto second_id = reads.start_request();
  REQUIRE(second_id);
  reads.abandon_request(); // leader change
  const auto retry_id = reads.start_request();
  reads.on_read_index(*second_id, {5}); // from the old leader
  CHECK(serve({10}) == clients{});
  reads.on_read_index(*retry_id, {6});
  CHECK(serve({10}) == clients{2});
  CHECK(reads.is_empty());
}

TEST_CASE("reads: a client's reads can be removed from every stage of the queue") {
  replication::read_queue reads(0);
  reads.add(request(1, {"GET", "1"}), {1s});
  reads.add(request(2, {"GET", "1"}), {1s});
  reads.on_read_index(*reads.start_request(), {5});
  reads.add(request(1, {"GET", "2"}), {2s});
  reads.start_request();
  reads.add(request(1, {"GET", "3"}), {3s});
  const auto taken = reads.take_for_client(1);
  REQUIRE(taken.size() == 3);
  for (std::size_t n = 0; n < taken.size(); ++n)
    CHECK(command_of(taken[n].operation)[1] == std::to_string(n + 1));
  CHECK(reads.take_for_client(1).empty());
  CHECK_FALSE(reads.is_empty());
  CHECK(reads.take_timed_out({2s}).size() == 1);
  CHECK(reads.is_empty());
}

TEST_CASE("admission: a session goes on if writes are applied after their admission was rolled back") {
  using replication::admission_result;
  cluster::cluster_state state(std::vector{replica_id{1}});
  state.apply({{"s", 0}, 0, cluster::open_session{{1}, "alpha", "", cluster::latest_cluster_version}});
  replication::admission_filter filter;
  REQUIRE(filter.admit({"s", 1}, state) == admission_result::admitted);
  REQUIRE(filter.admit({"s", 2}, state) == admission_result::admitted);
  filter.roll_back({"s", 2});
  REQUIRE(state.accept({"s", 1}));
  CHECK(filter.admit({"s", 3}, state) == admission_result::gap);
  REQUIRE(state.accept({"s", 2})); // from another copy
  CHECK(filter.admit({"s", 4}, state) == admission_result::gap);
  CHECK(filter.admit({"s", 3}, state) == admission_result::admitted);
  CHECK(filter.admit({"s", 3}, state) == admission_result::duplicate);
}

} // namespace troupe::test::sessions_test
