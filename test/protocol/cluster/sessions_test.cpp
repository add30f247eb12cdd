// Exactly-once ordered writes despite retransmission, and the ReadIndex queue.

#include "protocol/cluster/admission.hpp"
#include "protocol/cluster/cluster_state.hpp"
#include "protocol/cluster/numbered.hpp"
#include "protocol/cluster/outbox.hpp"
#include "protocol/cluster/read_queue.hpp"

#include "store/keyspace.hpp"

#include <doctest/doctest.h>

#include <memory>

using namespace troupe;
using namespace std::chrono_literals;

namespace {

/// Applies each command immediately, as the next log entry.
class applied_log {
 public:
  std::string write(const std::string& session, const command& c) {
    const request_id id{session + "/1", "1"};
    return state.apply(c, {++index_, {1}, {}, id});
  }
  std::string open(const std::string& session, const std::string& replaced) {
    return write(session, {".open", "0001", "alpha", replaced, "1"});
  }

  nodes::cluster_state state{std::make_unique<kv::keyspace>(), {{1}, {2}}};

 private:
  log_index index_;
};

client_request request(const std::string& client, const command& c) { return {{client, "1"}, c}; }

constexpr nodes::outbox::window wide{1'000, 1'000'000};

} // namespace

TEST_CASE("sessions: a write applies only if it has the next sequence number") {
  applied_log log;
  CHECK(log.open("s", "") == "+OK\r\n");
  const command incr{"INCR", "n"};
  CHECK(log.write("s", nodes::with_number(2, incr)).empty()); // gap
  CHECK(log.write("s", nodes::with_number(1, incr)) == ":1\r\n");
  CHECK(log.write("s", nodes::with_number(1, incr)).empty()); // duplicate
  CHECK(log.write("s", nodes::with_number(2, incr)) == ":2\r\n");
  CHECK(log.write("other", nodes::with_number(3, incr)).empty());
}

TEST_CASE("sessions: a new session opens only by replacing the current one") {
  applied_log log;
  log.open("old", "");
  CHECK(log.open("new", "old") == "+OK\r\n");
  CHECK(log.write("old", nodes::with_number(1, {"INCR", "n"})).empty());
  CHECK(log.open("old", "").empty()); // delayed duplicate
  CHECK(log.open("newer", "old").empty());
  CHECK(log.write("new", nodes::with_number(1, {"INCR", "n"})) == ":1\r\n");
}

TEST_CASE("sessions: sequence numbers survive a snapshot") {
  applied_log log;
  log.open("s", "");
  log.write("s", nodes::with_number(1, {"SET", "a", "1"}));
  log.write(
      "s", nodes::with_number(2, {".join", "beta", "10.0.0.2:16379", "0001", "10.0.0.1:16379", "0002", "1"}));
  std::string text;
  log.state.begin_saving();
  log.write("s", nodes::with_number(3, {"SET", "a", "2"})); // not in the snapshot
  while (!log.state.save_some(text, 10)) {
  }
  applied_log copy;
  const auto reader = copy.state.make_reader();
  for (std::size_t n = 0; n < text.size(); ++n)
    REQUIRE(reader->read(std::string_view(text).substr(0, n), false) == std::nullopt);
  REQUIRE(reader->read(text, true) == std::nullopt);
  copy.state.install(*reader);
  CHECK(copy.state.members().size() == 3);
  CHECK(copy.state.find("beta")->address == "10.0.0.2:16379");
  CHECK(copy.write("s", nodes::with_number(2, {"SET", "a", "3"})).empty());
  CHECK(copy.write("s", nodes::with_number(3, {"SET", "a", "2"})) == "+OK\r\n");
  CHECK(copy.state.digest() == log.state.digest());
  for (const std::size_t cut : {std::size_t{0}, std::size_t{12}, text.size() - 1})
    CHECK(copy.state.make_reader()->read(std::string_view(text).substr(0, cut), true).has_value());
}

TEST_CASE("sessions: sequence numbers are assigned on forwarding, within the window") {
  nodes::outbox box;
  for (const auto* value : {"1", "2", "3"})
    box.add(request("c", {"SET", "a", value}), {1s});
  const auto first = box.next({2, 1'000});
  REQUIRE(first.size() == 2);
  CHECK(nodes::number_of(first[0].command) == 1);
  CHECK(nodes::number_of(first[1].command) == 2);
  CHECK(nodes::without_number(first[1].command) == command{"SET", "a", "2"});
  CHECK(box.next({2, 1'000}).empty());
  CHECK(box.take_first().number == 1);
  CHECK(nodes::number_of(box.next({2, 1'000}).at(0).command) == 3);
}

TEST_CASE("sessions: a forwarded write keeps its sequence number after a timeout") {
  nodes::outbox box;
  box.add(request("c", {"INCR", "n"}), {1s});
  box.next(wide);
  box.add(request("c", {"INCR", "m"}), {2s});
  const auto given_up = box.give_up({3s});
  REQUIRE(given_up.size() == 2);
  CHECK(given_up[0].number == 1); // may still commit
  CHECK(given_up[1].number == 0); // never forwarded
  CHECK(box.give_up({3s}).empty());
  CHECK(box.all_again().size() == 1);
  CHECK(box.last_of("c") == nullptr);
  box.add(request("c", {"INCR", "l"}), {4s});
  CHECK(nodes::number_of(box.next(wide).at(0).command) == 2);
}

TEST_CASE("sessions: the leader admits only the next write of each session") {
  applied_log log;
  log.open("s", "");
  log.write("s", nodes::with_number(1, {"INCR", "n"}));
  nodes::admission gate;
  gate.begin();
  const auto judge = [&](const std::string& session, std::uint64_t number) {
    return gate.judge({{session + "/1", "1"}, nodes::with_number(number, {"INCR", "n"})}, log.state);
  };
  CHECK(judge("s", 1) == nodes::admittance::known);
  CHECK(judge("s", 3) == nodes::admittance::gap);
  CHECK(judge("s", 2) == nodes::admittance::next);
  CHECK(judge("s", 2) == nodes::admittance::known);
  CHECK(judge("s", 3) == nodes::admittance::next);
  gate.take_back("s", 2); // Raft rejected write 2, which also invalidates write 3
  CHECK(judge("s", 3) == nodes::admittance::gap);
  CHECK(judge("s", 2) == nodes::admittance::next);
  CHECK(judge("unknown", 1) == nodes::admittance::gap);
}

TEST_CASE("reads: a read index covers only earlier reads, and only once it is applied") {
  nodes::read_queue reads(0);
  std::vector<std::string> served;
  const auto serve = [&](log_index applied) {
    served.clear();
    reads.serve(applied, [&](const client_request& r) {
      served.push_back(r.id.client);
      return true;
    });
    return served;
  };
  using names = std::vector<std::string>;
  reads.add(request("early", {"GET", "a"}), {1s});
  const auto question = reads.ask();
  REQUIRE(question);
  reads.add(request("late", {"GET", "a"}), {2s});
  CHECK_FALSE(reads.ask()); // one at a time
  CHECK(serve({10}) == names{});
  reads.note_answer(*question, {5});
  CHECK(serve({4}) == names{});
  CHECK(serve({5}) == names{"early"});
  const auto next = reads.ask();
  REQUIRE(next);
  reads.ask_again(); // leader change
  const auto again = reads.ask();
  reads.note_answer(*next, {5}); // from the old leader
  CHECK(serve({10}) == names{});
  reads.note_answer(*again, {6});
  CHECK(serve({10}) == names{"late"});
  CHECK(reads.is_empty());
}

TEST_CASE("reads: a client's reads can be removed from every stage of the queue") {
  nodes::read_queue reads(0);
  reads.add(request("a", {"GET", "1"}), {1s});
  reads.add(request("b", {"GET", "1"}), {1s});
  reads.note_answer(*reads.ask(), {5});
  reads.add(request("a", {"GET", "2"}), {2s});
  reads.ask();
  reads.add(request("a", {"GET", "3"}), {3s});
  const auto taken = reads.take_of("a");
  REQUIRE(taken.size() == 3);
  for (std::size_t n = 0; n < taken.size(); ++n)
    CHECK(taken[n].command[1] == std::to_string(n + 1));
  CHECK(reads.take_of("a").empty());
  CHECK_FALSE(reads.is_empty());
  CHECK(reads.give_up({2s}).size() == 1);
  CHECK(reads.is_empty());
}
