// The Raft actor: effect ordering, persistence before responses, and timers.

#include "actors/raft.hpp"
#include "actors/trace/recorder.hpp"
#include "protocol/invariant.hpp"
#include "test/support/actor_fixture.hpp"
#include "testkit/trace/reader.hpp"

#include <algorithm>
#include <functional>
#include <stdexcept>

namespace troupe::test::raft_test {

using namespace troupe::actors;

namespace {

raft_setup make_raft_setup(const raft::options& opts = {}) {
  return {self, {{self, other, third}, {}}, opts, {}};
}

/// Storage writes complete only when the test completes them.
struct raft_fixture : actor_fixture {
  explicit raft_fixture(raft_setup setup = make_raft_setup(),
                        const std::function<void(actors::host&)>& customize = {}) {
    spawn<raft_runner>(&replica_handles::raft, std::move(setup), make_host(customize));
    tell(handles().raft, start{});
  }
  actors::host make_host(const std::function<void(actors::host&)>& customize) {
    auto env = host();
    if (customize)
      customize(env);
    return env;
  }

  const raft::core& core() const { return actors::implementation_of<raft_runner>(handles().raft).core(); }

  template <class Message>
  void receive(replica_id from, Message message) {
    tell(handles().raft, raft::received{from, std::move(message)});
  }
  /// Completes all writes sent to the log store.
  void complete_writes() {
    for (const auto& pending : take<actors::write>()) {
      const auto last = pending.update.entries.empty() ? nullptr : pending.update.entries.back();
      tell(handles().raft,
           write_done{pending.number, last ? last->index : log_index{}, last ? last->term : term_number{}});
    }
  }
  /// Takes the outgoing peer messages, and returns those of one type.
  template <class Message>
  std::vector<Message> take_sent() {
    std::vector<Message> list;
    for (const auto& batch : take<outbound>())
      for (const auto& message : batch.messages)
        if (const auto* match = std::get_if<Message>(&message.message))
          list.push_back(*match);
    return list;
  }
  void win_election() {
    advance(1700ms); // the startup delay plus the longest random wait
    receive(other, pre_vote_reply{{}, {1}, true});
    complete_writes();
    receive(other, vote_reply{{1}, true, {}});
    REQUIRE(core().role() == raft::role_kind::leader);
  }
  /// Becomes leader, commits the no-op and discards the captured messages.
  void become_leader() {
    win_election();
    complete_writes();
    const auto last = take_sent<append_request>().back();
    receive(other, append_accepted{{1}, {last.sequence.value}, {1}});
    receive(third, append_accepted{{1}, {last.sequence.value}, {1}});
    REQUIRE(core().commit_index() == log_index{1});
    take_all();
  }
  raft::propose proposal(const std::string& bytes) { return {{raft::entry_data(bytes)}}; }
};

append_request heartbeat(std::uint64_t sequence) { return {{1}, {sequence}, {}, {}, {}, {}}; }

append_request single_entry_append(std::uint64_t sequence) {
  auto message = heartbeat(sequence);
  message.entries.push_back(std::make_shared<raft::entry>(raft::entry{{1}, {1}, raft::no_op{}}));
  return message;
}

} // namespace

TEST_CASE("raft: publishes its role at startup and sends nothing during the startup delay") {
  raft_fixture fixture;
  CHECK(fixture.take<role_changed>().size() == 2); // to the network and to the router
  CHECK(fixture.take_all().empty());
  fixture.advance(999ms);
  CHECK(fixture.take_all().empty());
}

TEST_CASE("raft: campaigns when the election timeout expires") {
  raft_fixture fixture;
  fixture.take_all();
  // Advance in small steps, to stop before the requests are retransmitted.
  std::size_t requests = 0;
  for (auto waited = 0ms; requests == 0 && waited < 1600ms; waited += 10ms) {
    fixture.advance(10ms);
    requests = fixture.take_sent<pre_vote_request>().size();
  }
  CHECK(requests == 2);
}

// ---- proposals

TEST_CASE("raft: queued proposals are batched into one append") {
  raft_fixture fixture;
  fixture.become_leader();
  fixture.flush_path();
  fixture.tell(fixture.handles().raft, fixture.proposal("1"), fixture.proposal("2"), fixture.proposal("3"));
  // A single flush travels the request path.
  CHECK(fixture.flush_path() == std::vector<std::string_view>{"network", "router"});
  const auto out = fixture.take_one<outbound>();
  REQUIRE(out.messages.size() == 1);
  CHECK(std::get<append_request>(out.messages.front().message).entries.size() == 3);
  const auto results = fixture.take_one<proposal_outcomes>().list;
  REQUIRE(results.size() == 3);
  for (std::uint64_t i = 0; i < 3; ++i) {
    CHECK(results[i].index == log_index{2 + i});
    CHECK(results[i].reason == raft::reject_reason::none);
  }
  CHECK(fixture.take_one<actors::write>().update.entries.size() == 3);
}

TEST_CASE("raft: the router sees a commit before any peer does") {
  raft::options opts;
  opts.max_inflight_messages = 1;
  raft_fixture fixture(make_raft_setup(opts));
  fixture.become_leader();
  for (const auto* mid : {"1", "2", "3"})
    fixture.tell(fixture.handles().raft, fixture.proposal(mid));
  fixture.complete_writes();
  const auto first = fixture.take_sent<append_request>().front();
  fixture.take_all();
  fixture.receive(other, append_accepted{{1}, first.sequence, {2}});
  const auto captured = fixture.take_all();
  const auto position_of = [&](auto predicate) {
    return std::find_if(captured.begin(), captured.end(), predicate) - captured.begin();
  };
  const auto router_position =
      position_of([](const auto& message) { return std::holds_alternative<committed>(message); });
  const auto peer_position = position_of([](const auto& message) {
    const auto* out = std::get_if<outbound>(&message);
    return out && std::get<append_request>(out->messages.front().message).commit == log_index{2};
  });
  CHECK(static_cast<std::size_t>(peer_position) < captured.size());
  CHECK(router_position < peer_position);
}

TEST_CASE("raft: a proposal waits for a flush only if more requests are queued") {
  raft_fixture fixture;
  fixture.become_leader();
  fixture.flush_path();
  fixture.tell(fixture.handles().raft, fixture.proposal("1"));
  CHECK(fixture.flush_path().empty());
  CHECK(fixture.take_sent<append_request>().size() == 1);
  const std::vector<std::string_view> full_path{"network", "router"};
  fixture.set_mailbox_depth(actor_kind::network, 1);
  fixture.tell(fixture.handles().raft, fixture.proposal("2"));
  CHECK(fixture.flush_path() == full_path);
  fixture.set_mailbox_depth(actor_kind::network, 0);
  fixture.set_mailbox_depth(actor_kind::router, 1);
  fixture.tell(fixture.handles().raft, fixture.proposal("3"));
  CHECK(fixture.flush_path() == full_path);
  fixture.set_mailbox_depth(actor_kind::router, 0);
  fixture.tell(fixture.handles().raft, fixture.proposal("4"));
  CHECK(fixture.flush_path().empty());
  CHECK(fixture.take_sent<append_request>().size() == 3);
}

TEST_CASE("raft: appends are sent before the local write of the same step") {
  raft_fixture fixture;
  fixture.become_leader();
  fixture.take_all();
  fixture.tell(fixture.handles().raft, fixture.proposal("1"));
  const auto captured = fixture.take_all();
  const auto first = [&]<class Message>(const Message*) {
    return std::find_if(captured.begin(), captured.end(),
                        [](const auto& message) { return std::holds_alternative<Message>(message); });
  };
  REQUIRE(first(static_cast<actors::write*>(nullptr)) != captured.end());
  CHECK(first(static_cast<outbound*>(nullptr)) < first(static_cast<actors::write*>(nullptr)));
}

TEST_CASE("raft: a later proposal gets its own append") {
  raft_fixture fixture;
  fixture.become_leader();
  fixture.tell(fixture.handles().raft, fixture.proposal("1"));
  fixture.tell(fixture.handles().raft, fixture.proposal("2"));
  CHECK(fixture.take_sent<append_request>().size() == 2);
}

TEST_CASE("raft: a router on another thread is not woken for accepted proposals") {
  auto setup = make_raft_setup();
  setup.policy = std::make_shared<actors::threaded_leader_policy>();
  raft_fixture fixture(std::move(setup));
  fixture.become_leader();
  fixture.tell(fixture.handles().raft, fixture.proposal("1"), fixture.proposal("2"));
  auto captured = fixture.take_all();
  const auto is_for_router = [](const auto& message) {
    return std::holds_alternative<proposal_outcomes>(message) || std::holds_alternative<committed>(message);
  };
  CHECK(std::none_of(captured.begin(), captured.end(), is_for_router));
  const auto sent = std::find_if(captured.begin(), captured.end(), [](const auto& message) {
    return std::holds_alternative<outbound>(message);
  });
  REQUIRE(sent != captured.end());
  const auto append = std::get<append_request>(std::get<outbound>(*sent).messages.front().message);
  CHECK(append.entries.size() == 2);

  // The outcomes are delivered with the next commit.
  fixture.receive(other, append_accepted{{1}, append.sequence, {3}});
  fixture.receive(third, append_accepted{{1}, append.sequence, {3}});
  captured = fixture.take_all();
  const auto first = std::find_if(captured.begin(), captured.end(), is_for_router);
  REQUIRE(first != captured.end());
  REQUIRE(std::holds_alternative<proposal_outcomes>(*first));
  CHECK(std::get<proposal_outcomes>(*first).list.size() == 2);
  CHECK(std::holds_alternative<committed>(*std::next(first)));

  // A rejection is delivered immediately.
  fixture.tell(fixture.handles().raft, raft::transfer_leadership{other});
  fixture.take_all();
  fixture.tell(fixture.handles().raft, fixture.proposal("3"));
  CHECK(fixture.take_one<proposal_outcomes>().list.front().reason == raft::reject_reason::transferring);
}

TEST_CASE("raft: every proposal gets an outcome, even on a follower") {
  raft_fixture fixture;
  fixture.tell(fixture.handles().raft, fixture.proposal("1"), fixture.proposal("2"));
  const auto results = fixture.take_one<proposal_outcomes>().list;
  REQUIRE(results.size() == 2);
  CHECK(results[0].reason == raft::reject_reason::not_leader);
  CHECK(results[1].reason == raft::reject_reason::not_leader);
}

TEST_CASE("raft: a leader hint from a peer is passed to the router") {
  raft_fixture fixture;
  fixture.advance(1700ms);
  fixture.advance(1700ms);
  fixture.take_all();
  fixture.receive(third, pre_vote_reply{{}, {1}, false, other});
  const auto contact = fixture.take_one<leader_contact>();
  CHECK(contact.leader == other);
  CHECK(contact.is_indirect);
}

// ---- durability

TEST_CASE("raft: a vote is sent only after it is persisted") {
  raft_fixture fixture;
  fixture.take_all();
  fixture.receive(other, vote_request{{1}, {}, {}, false});
  CHECK(fixture.take_sent<vote_reply>().empty());
  fixture.complete_writes();
  const auto replies = fixture.take_sent<vote_reply>();
  REQUIRE(replies.size() == 1);
  CHECK(replies.front().granted);
}

TEST_CASE("raft: vote requests are sent only after the candidate's own vote is persisted") {
  raft_fixture fixture;
  fixture.advance(1700ms);
  fixture.receive(other, pre_vote_reply{{}, {1}, true});
  CHECK(fixture.take_sent<vote_request>().empty());
  fixture.complete_writes();
  CHECK(fixture.take_sent<vote_request>().size() == 2);
}

TEST_CASE("raft: appends are acknowledged in order after they are persisted") {
  raft_fixture fixture;
  fixture.receive(other, single_entry_append(1));
  fixture.receive(other,
                  single_entry_append(2)); // a duplicate causes no write, but its entry is not durable yet
  CHECK(fixture.take_sent<append_accepted>().empty());
  fixture.complete_writes();
  const auto replies = fixture.take_sent<append_accepted>();
  REQUIRE(replies.size() == 2);
  CHECK(replies[0].sequence == sequence_number{1});
  CHECK(replies[1].sequence == sequence_number{2});
  CHECK(replies[1].match == log_index{1});
}

TEST_CASE("raft: a completed write does not release messages that wait for a later write") {
  raft_fixture fixture;
  fixture.receive(other, single_entry_append(1));
  auto next = single_entry_append(2);
  next.previous_index = {1};
  next.previous_term = {1};
  next.entries = {std::make_shared<raft::entry>(raft::entry{{1}, {2}, raft::no_op{}})};
  fixture.receive(other, next);
  const auto writes = fixture.take<actors::write>();
  REQUIRE(writes.size() == 2);
  fixture.tell(fixture.handles().raft, write_done{writes[0].number, {1}, {1}});
  CHECK(fixture.take_sent<append_accepted>().size() == 1);
  fixture.tell(fixture.handles().raft, write_done{writes[1].number, {2}, {1}});
  CHECK(fixture.take_sent<append_accepted>().size() == 1);
}

TEST_CASE("raft: a pre-vote response does not wait for storage") {
  raft_fixture fixture;
  fixture.receive(other, single_entry_append(1)); // the write stays pending
  fixture.take_all();
  fixture.advance(5s); // leader stickiness expires
  fixture.take_all();
  fixture.receive(third, pre_vote_request{{9}, {5}, {1}});
  CHECK(fixture.take_sent<pre_vote_reply>().size() == 1);
}

TEST_CASE("raft: a leader replicates in parallel with its own write and counts itself only afterwards") {
  raft_fixture fixture;
  fixture.become_leader();
  fixture.tell(fixture.handles().raft, fixture.proposal("1"));
  const auto appends = fixture.take_sent<append_request>();
  REQUIRE(appends.size() == 1);
  const auto writes = fixture.take<actors::write>();
  fixture.receive(other, append_accepted{{1}, appends[0].sequence, {2}});
  CHECK(fixture.none_sent<committed>());
  fixture.tell(fixture.handles().raft, write_done{writes.front().number, {2}, {1}});
  CHECK(fixture.take_one<committed>().entries.size() == 1);
}

// ---- notifications

TEST_CASE("raft: the network actor learns of a new leader before its first append") {
  raft_fixture fixture;
  fixture.take_all();
  fixture.win_election();
  const auto captured = fixture.take_all_for("network");
  const auto is_role_change = [](const actor_message& message) {
    const auto* changed = std::get_if<role_changed>(&message);
    return changed && changed->soft_state.leader == self;
  };
  const auto is_append = [](const actor_message& message) {
    const auto* out = std::get_if<outbound>(&message);
    return out && std::holds_alternative<append_request>(out->messages.front().message);
  };
  const auto role_change = std::find_if(captured.begin(), captured.end(), is_role_change);
  const auto append = std::find_if(captured.begin(), captured.end(), is_append);
  REQUIRE(role_change != captured.end());
  REQUIRE(append != captured.end());
  CHECK(role_change < append);
}

TEST_CASE("raft: the leader's router is told to reply for committed entries") {
  raft_fixture fixture;
  fixture.become_leader();
  fixture.tell(fixture.handles().raft, fixture.proposal("1"));
  const auto append = fixture.take_sent<append_request>().front();
  fixture.complete_writes();
  fixture.receive(other, append_accepted{{1}, append.sequence, {2}});
  const auto batch = fixture.take_one<committed>();
  CHECK(batch.should_reply);
  CHECK(batch.entries.front()->index == log_index{2});
}

TEST_CASE("raft: a follower's router is told not to reply for committed entries") {
  raft_fixture fixture;
  auto message = single_entry_append(1);
  message.commit = {1};
  fixture.receive(other, message);
  CHECK_FALSE(fixture.take_one<committed>().should_reply);
}

TEST_CASE("raft: locate_leader reports the next leader contact once") {
  raft_fixture fixture;
  fixture.receive(other, heartbeat(1));
  fixture.take_all();
  fixture.advance(100ms);
  fixture.tell(fixture.handles().raft, locate_leader{fixture.now()});
  CHECK(fixture.none_sent<leader_contact>());
  fixture.advance(1ms);
  fixture.receive(other, heartbeat(2));
  CHECK(fixture.take_one<leader_contact>().leader == other);
  fixture.advance(1ms);
  fixture.receive(other, heartbeat(3));
  CHECK(fixture.none_sent<leader_contact>());
  SUBCASE("immediately if the contact has already happened") {
    fixture.tell(fixture.handles().raft, locate_leader{fixture.now() - 10ms});
    CHECK(fixture.take_one<leader_contact>().leader == other);
  }
}

TEST_CASE("raft: a leadership transfer revokes the lease before sending timeout_now") {
  raft_fixture fixture;
  fixture.become_leader();
  fixture.tell(fixture.handles().raft, read_requests{{1}});
  CHECK(fixture.take_one<reads_ready>().list.at(0).until > fixture.now());
  fixture.take_all();
  fixture.tell(fixture.handles().raft, raft::transfer_leadership{other});
  const auto captured = fixture.take_all();
  REQUIRE(captured.size() == 2);
  CHECK(std::holds_alternative<lease_expired>(captured[0]));
  const auto& sent = std::get<outbound>(captured[1]).messages;
  CHECK(std::holds_alternative<timeout_now>(sent.back().message));
}

TEST_CASE("raft: only the first rejected input is logged") {
  raft_fixture fixture;
  fixture.log_lines.clear();
  fixture.tell(fixture.handles().raft, raft::transfer_leadership{other}, raft::transfer_leadership{other});
  CHECK(fixture.log_lines.size() == 1);
}

// ---- timers

TEST_CASE("raft: postponed deadlines do not accumulate timers") {
  raft_fixture fixture;
  std::size_t max_timers = 0;
  for (std::uint64_t i = 1; i <= 10'000; ++i) {
    fixture.receive(other, heartbeat(i));
    fixture.advance(1ms);
    max_timers = std::max(max_timers, fixture.timers());
  }
  CHECK(max_timers <= 8); // a random deadline occasionally precedes all armed timers
  CHECK(fixture.core().role() == raft::role_kind::follower);
  fixture.complete_writes();
  fixture.take_all();
  fixture.advance(1700ms);
  CHECK(fixture.take_sent<pre_vote_request>().size() >= 2);
}

TEST_CASE("raft: the timer count stays bounded when deadlines move in both directions") {
  raft_fixture fixture;
  fixture.become_leader();
  std::size_t max_timers = 0;
  for (int i = 0; i < 10'000; ++i) {
    fixture.tell(fixture.handles().raft, fixture.proposal(std::to_string(i)));
    fixture.complete_writes();
    for (const auto& batch : fixture.take<outbound>())
      for (const auto& message : batch.messages)
        if (const auto* append = std::get_if<append_request>(&message.message))
          fixture.receive(
              message.to,
              append_accepted{{1}, append->sequence, append->previous_index + append->entries.size()});
    fixture.complete_writes();
    fixture.advance(1ms);
    max_timers = std::max(max_timers, fixture.timers());
    fixture.take_all();
  }
  CHECK(fixture.core().commit_index().value == 10'001);
  CHECK(max_timers <= 4);
}

TEST_CASE("raft: timers keep firing after two of them fire out of order") {
  struct : node_clock {
    instant to_local(instant time) const override { return time; }
    instant from_local(instant local_time) const override { return local_time + delay; }
    duration delay{};
  } clock;
  raft_fixture fixture(make_raft_setup(), [&](actors::host& env) { env.clock = &clock; });
  REQUIRE(fixture.timers() == 1);
  clock.delay = 2s; // simulates a process pause between two clock readings
  for (std::uint64_t i = 1; fixture.timers() == 1; ++i) {
    REQUIRE(i <= 1'000);
    fixture.receive(other, heartbeat(i)); // until a random deadline precedes the first timer
  }
  clock.delay = {};
  fixture.complete_writes();
  fixture.advance(4s); // both timers fire
  fixture.take_all();
  fixture.advance(4s);
  CHECK(fixture.take_sent<pre_vote_request>().size() >= 2);
}

TEST_CASE("raft: an idle leader sends only periodic heartbeats") {
  raft_fixture fixture;
  fixture.become_leader();
  std::vector<std::size_t> appends;
  for (int second = 0; second < 5; ++second) {
    std::size_t count = 0;
    for (int i = 0; i < 100; ++i) {
      fixture.advance(10ms);
      for (const auto& append : fixture.take_sent<append_request>()) {
        ++count;
        fixture.receive(other, append_accepted{{1}, append.sequence, {1}});
        fixture.receive(third, append_accepted{{1}, append.sequence, {1}});
      }
    }
    appends.push_back(count);
  }
  for (const auto n : appends)
    CHECK(n <= 6); // two followers, every 400 ms
  CHECK(fixture.core().role() == raft::role_kind::leader);
}

// ---- failures and tracing

TEST_CASE("raft: an invariant violation stops the replica once and suppresses further output") {
  raft_fixture fixture;
  fixture.win_election();
  fixture.take_all();
  // The core requires a monotonic clock.
  fixture.rewind_clock(1ms);
  fixture.tell(fixture.handles().raft, fixture.proposal("1"), read_requests{{1}}, start{},
               raft::received{other, vote_request{{7}, {9}, {1}, true}});
  REQUIRE(fixture.stop_reasons.size() == 1);
  CHECK(fixture.stop_reasons.front().find("invariant violation: clock moved backwards") == 0);
  fixture.advance(10s);
  for (const auto& message : fixture.take_all()) {
    CHECK_FALSE(std::holds_alternative<outbound>(message));
    CHECK_FALSE(std::holds_alternative<actors::write>(message));
    CHECK_FALSE(std::holds_alternative<committed>(message));
  }
  CHECK(fixture.stop_reasons.size() == 1);
}

TEST_CASE("raft: a message whose handler throws is still traced") {
  trace::ring_sink ring(1U << 20U);
  trace::recorder recorder(ring);
  raft_fixture fixture(make_raft_setup(), [&](actors::host& env) {
    env.recorder = &recorder;
    env.log = [](actors::log_level, const std::string& line) {
      if (line.find("term 7") != line.npos)
        throw std::runtime_error("logger failed");
    };
  });
  fixture.win_election();
  fixture.receive(other, vote_request{{7}, {9}, {1}, true});
  REQUIRE(fixture.stop_reasons == std::vector<std::string>{"raft: logger failed"});
  const auto records = trace::read(format(trace::header{}) + trace::print(ring.records())).records;
  CHECK(records.back().type == "received");
  CHECK(records.back().content.contains("vote_request"));
}

TEST_CASE("raft: tracing can start and stop with messages queued, and each trace has the full state") {
  trace::recorder recorder;
  raft_fixture fixture(make_raft_setup(), [&](actors::host& env) { env.recorder = &recorder; });
  fixture.win_election();
  std::vector<std::vector<trace::trace_record>> recordings;
  for (int n = 0; n < 2; ++n) {
    trace::memory_sink buffer(1U << 20U, [] {});
    fixture.post(fixture.handles().raft, read_requests{{1}});
    recorder.begin(buffer, "0000", fixture.now());
    fixture.post(fixture.handles().raft, read_requests{{2}}, read_requests{{3}});
    fixture.run();
    fixture.post(fixture.handles().raft, read_requests{{4}});
    recorder.stop();
    fixture.run();
    fixture.advance(1s); // fires the timers armed during the recording
    REQUIRE(buffer.chunks().size() == 1);
    const auto text = format(trace::header{}) + trace::print(buffer.chunks().front());
    recordings.push_back(trace::read(text).records);
  }
  for (const auto& records : recordings) {
    REQUIRE(records.size() == 3);
    CHECK(records[0].event == "begin");
    CHECK(records[1].content == R"({"ids":[2],"forwarded":[]})");
    CHECK(trace::parse(records[1].raft)["role"].text == "leader");
    CHECK(records[2].content == R"({"ids":[3],"forwarded":[]})");
    CHECK(records[2].raft.empty());
  }
  CHECK(recordings[1][1].id > recordings[0][2].id);
  CHECK(fixture.take<outbound>().size() > 0); // the actor is still running
  CHECK(fixture.stop_reasons.empty());
}

TEST_CASE("raft: inconsistent stored state is rejected at startup") {
  actor_fixture fixture;
  raft_setup setup = make_raft_setup();
  setup.recovered.entries.push_back(std::make_shared<raft::entry>(raft::entry{{3}, {1}, raft::no_op{}}));
  CHECK_THROWS_AS(fixture.spawn<raft_runner>(&replica_handles::raft, std::move(setup), fixture.host()),
                  invariant_violation);
}

} // namespace troupe::test::raft_test
