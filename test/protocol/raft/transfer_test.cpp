// Snapshots and backlogs of entries over a link with latency and limited bandwidth, in virtual time.

#include "test/support/core_fixture.hpp"

namespace troupe::test::transfer_test {
namespace {

constexpr std::size_t chunk_bytes = 1'024;
constexpr std::size_t window_bytes = 32 * chunk_bytes;
constexpr std::size_t snapshot_bytes = 200 * chunk_bytes;

raft::options transfer_options() {
  return {.replication = raft::replication_mode::all_followers,
          .reliable_transport = true,
          .max_append_bytes = chunk_bytes,
          .max_inflight_bytes = window_bytes,
          .snapshot_rate = 1'000 * chunk_bytes};
}

/// Any misplaced chunk changes the result.
std::string numbered_data() {
  std::string data;
  for (int n = 0; data.size() < snapshot_bytes; ++n)
    data += std::to_string(n) + ' ';
  data.resize(snapshot_bytes);
  return data;
}

raft::stored_state state_with_snapshot() {
  auto state = make_stored_state(1, no_replica);
  state.snapshot = std::make_shared<raft::snapshot>(
      raft::snapshot{{4}, {1}, voters(3), raft::make_snapshot_data(numbered_data())});
  return state;
}

/// Each entry fills an append, and only the last one is in memory.
raft::stored_state state_with_evicted_entries(std::uint64_t count) {
  auto state = make_stored_state(1, no_replica);
  const auto source = std::make_shared<entry_store>();
  for (std::uint64_t index = 1; index <= count; ++index) {
    state.entries.push_back(make_log_entry(1, index, std::string(chunk_bytes * 3 / 8, 'v')));
    source->add(state.entries.back());
  }
  state.source = source;
  state.commit = {count};
  evict_committed(state);
  return state;
}

/// A new leader and an empty follower. The third replica is down, so the leader steps down unless the
/// follower responds in time.
class link_fixture {
 public:
  explicit link_fixture(const raft::options& opts = transfer_options(),
                        raft::stored_state state = state_with_snapshot())
      : leader(3, opts, std::move(state)) {
    leader.campaign();
    leader.receive(1, vote_reply{leader->term(), true, {}});
  }

  /// Returns false if the condition does not hold within `limit`.
  bool run_until(const std::function<bool()>& condition, duration limit) {
    const auto deadline = leader.now() + limit;
    transmit();
    while (!condition() && leader.now() < deadline && leader->as_leader())
      step();
    return condition();
  }
  void run_for(duration span) {
    run_until([] { return false; }, span);
  }
  bool catches_up_within(duration limit) {
    return run_until([this] { return follower->log().last_index() == leader->log().last_index(); }, limit);
  }
  void run_until_half_is_sent() {
    REQUIRE(run_until([this] { return sent_bytes >= snapshot_bytes / 2; }, 60s));
  }
  void drop_messages_in_flight() { arrivals_.clear(); }

  core_fixture leader, follower;
  duration round_trip = 200ms;
  duration time_per_chunk{0}; ///< the inverse of the bandwidth
  /// The further delay of each copy that arrives of a chunk with data.
  std::function<std::vector<duration>(const snapshot_chunk&)> copies_of;
  bool is_disk_full = false;  ///< the follower's responses wait
  bool is_third_up = false;   ///< the third replica acknowledges everything
  std::string installed;      ///< the follower's snapshot
  std::size_t sent_bytes = 0; ///< of chunks
  std::size_t max_messages_per_step = 0;

 private:
  void step() {
    if (!is_disk_full)
      for (auto& response : std::exchange(responses_, {}))
        arrivals_.emplace(leader.now() + round_trip / 2, raft::outgoing{id_of(0), std::move(response)});
    if (arrivals_.empty() || leader->next_deadline() < arrivals_.begin()->first) {
      leader.time_out();
      return transmit();
    }
    auto arrival = arrivals_.extract(arrivals_.begin());
    leader.advance(arrival.key() - leader.now());
    if (arrival.mapped().to == id_of(1))
      return deliver(std::move(arrival.mapped().message));
    leader.receive(arrival.mapped().to == id_of(0) ? 1 : 2, std::move(arrival.mapped().message));
    transmit();
  }
  void deliver(peer_message message) {
    const auto& effects = follower.receive(1, std::move(message));
    if (effects.install_snapshot)
      installed = effects.install_snapshot->data->read();
    for (const auto& response : effects.send_after_persist)
      responses_.push_back(response.message);
  }
  void transmit() {
    std::size_t messages = 0;
    for (auto& [to, message] : std::exchange(leader.effects.send_now, {})) {
      const auto* const append = std::get_if<append_request>(&message);
      if (to == id_of(1)) {
        transmit_to_follower(message);
        ++messages;
      } else if (append && is_third_up) {
        const append_accepted response{append->term, append->sequence, leader->log().last_index()};
        arrivals_.emplace(leader.now(), raft::outgoing{to, response});
      }
    }
    max_messages_per_step = std::max(max_messages_per_step, messages);
  }
  void transmit_to_follower(const peer_message& message) {
    const auto* const chunk = std::get_if<snapshot_chunk>(&message);
    const bool has_data = chunk && !chunk->data.empty();
    sent_bytes += has_data ? chunk->data.size() : 0;
    busy_until_ = std::max(busy_until_, leader.now()) + (has_data ? time_per_chunk : duration::zero());
    for (const auto delay : has_data&& copies_of ? copies_of(*chunk) : std::vector{duration::zero()})
      arrivals_.emplace(busy_until_ + round_trip / 2 + delay, raft::outgoing{id_of(1), message});
  }

  /// Addressed to replica 1: for the follower. To replica 0: its response. To replica 2: that one's response.
  std::multimap<instant, raft::outgoing> arrivals_;
  std::vector<peer_message> responses_;
  instant busy_until_;
};

} // namespace

TEST_CASE_FIXTURE(link_fixture, "transfer: a window of chunks is in flight, and each chunk is sent once") {
  SUBCASE("within the heartbeat interval") {}
  SUBCASE("when every response is late") { round_trip = 450ms; }
  CHECK(catches_up_within(16 * round_trip));
  CHECK((installed == numbered_data()));
  CHECK(sent_bytes == snapshot_bytes);
  CHECK(max_messages_per_step == 1);
}

TEST_CASE("transfer: a backlog of evicted entries uses the window too, a few appends in each step") {
  link_fixture link(transfer_options(), state_with_evicted_entries(200));
  SUBCASE("within the heartbeat interval") {}
  SUBCASE("when every response is late") { link.round_trip = 450ms; }
  CHECK(link.catches_up_within(16 * link.round_trip));
  CHECK(link.max_messages_per_step <= 3);
}

TEST_CASE("transfer: a lossy transport has one chunk in flight") {
  auto opts = transfer_options();
  opts.reliable_transport = false;
  link_fixture link(opts);
  link.run_for(20 * link.round_trip);
  CHECK(link.leader.progress_of(1).in_transit.acked > 0);
  CHECK(link.leader.progress_of(1).in_transit.sent <= 20 * chunk_bytes);
}

TEST_CASE_FIXTURE(link_fixture, "transfer: a slow link is kept busy, and the leader keeps its quorum") {
  time_per_chunk = 100ms; // a full window would queue for twice the election timeout
  SUBCASE("from the start") {}
  SUBCASE("also if one chunk takes long") { time_per_chunk = 400ms; }
  CHECK(catches_up_within(220 * time_per_chunk));
  CHECK(sent_bytes == snapshot_bytes);
}

TEST_CASE_FIXTURE(link_fixture, "transfer: the window shrinks when the link becomes slower") {
  is_third_up = true;
  run_until_half_is_sent();
  time_per_chunk = 100ms;
  REQUIRE(run_until([this] { return sent_bytes == snapshot_bytes; }, 60s));
  const auto& in_transit = leader.progress_of(1).in_transit;
  CHECK(in_transit.sent - in_transit.acked < window_bytes / 3);
}

TEST_CASE_FIXTURE(link_fixture, "transfer: one fault costs at most one window of retransmissions") {
  run_until_half_is_sent();
  const auto for_next_chunk = [this](const std::vector<duration>& delays) {
    copies_of = [delays, is_first = true](const snapshot_chunk&) mutable {
      return std::exchange(is_first, false) ? delays : std::vector{duration::zero()};
    };
  };
  std::size_t max_resent_bytes = window_bytes;
  SUBCASE("a lost chunk") { for_next_chunk({}); }
  SUBCASE("a chunk that is overtaken") { for_next_chunk({50ms}); }
  SUBCASE("a dropped connection") { drop_messages_in_flight(); }
  SUBCASE("duplicates of all chunks") {
    copies_of = [](const snapshot_chunk&) { return std::vector<duration>{0ms, 30ms}; };
    max_resent_bytes = 0;
  }
  CHECK(catches_up_within(20 * round_trip));
  CHECK((installed == numbered_data()));
  CHECK(sent_bytes <= snapshot_bytes + max_resent_bytes);
}

TEST_CASE_FIXTURE(link_fixture, "transfer: a follower with a full disk is sent one window, and resumes") {
  is_third_up = true;
  run_until_half_is_sent();
  is_disk_full = true;
  run_for(120s); // heartbeats replace all chunks among the messages in flight
  CHECK(sent_bytes <= leader.progress_of(1).in_transit.acked + window_bytes);
  CHECK(sent_bytes < snapshot_bytes);
  is_disk_full = false;
  CHECK(catches_up_within(20 * round_trip));
  CHECK((installed == numbered_data()));
  CHECK(sent_bytes == snapshot_bytes);
}

TEST_CASE_FIXTURE(link_fixture, "transfer: a follower that restarts gets the snapshot from its beginning") {
  run_until_half_is_sent();
  follower = core_fixture();
  CHECK(catches_up_within(20 * round_trip));
  CHECK((installed == numbered_data()));
  CHECK(sent_bytes <= snapshot_bytes * 3 / 2 + window_bytes);
}

TEST_CASE_FIXTURE(link_fixture, "transfer: a follower that is down is sent one chunk") {
  is_third_up = true;
  REQUIRE(run_until([this] { return sent_bytes > 0; }, 1s));
  drop_messages_in_flight();
  is_disk_full = true;
  run_for(120s);
  CHECK(leader->as_leader());
  CHECK(sent_bytes == chunk_bytes);
}

} // namespace troupe::test::transfer_test
