// Until a node has applied the entry that opens its session, it does nothing else that needs memory.

#include "server/router/core.hpp"
#include "server/test/store/keyspace_fixture.hpp"

#include <doctest/doctest.h>

#include <deque>

namespace troupe::test::catch_up {

namespace {

using namespace std::chrono_literals;

constexpr replica_id own_id{1}, other_id{2};

/// One of two nodes, whose log begins with the sessions of their previous runs.
class restarted_node {
 public:
  explicit restarted_node(actors::startup_work startup = {},
                          std::uint32_t peer_version = store::latest_cluster_version)
      : node({.self = {own_id, "alpha", ""},
              .session = "new",
              .initial_members = {own_id, other_id},
              .hooks = {.on_applying = std::bind_front(&restarted_node::on_applying, this)},
              .script = std::make_shared<actors::running_script>(),
              .startup = startup},
             host_, {.clock = [this] { return now; }}) {
    run(actors::start{});
    add_session(own_id, "old", "");
    add_session(other_id, "peer", "", peer_version);
  }

  void add(cluster::operation write, std::string session = "") {
    uncommitted_.entries.push_back(std::make_shared<raft::entry>(raft::entry{
        {1}, ++last_index_, cluster::encode_payload({{std::move(session)}, 0, std::move(write)})}));
  }
  void add_write() { add(cluster::run_command{to_command("INCR k")}); }
  void add_checksum(bool takes_snapshot = false) {
    add(cluster::by_node(cluster::request_checksum{takes_snapshot}));
  }
  void add_session(replica_id member, std::string session, std::string replaces,
                   std::uint32_t version = store::latest_cluster_version) {
    add(cluster::open_session{member, member == own_id ? "alpha" : "beta", std::move(replaces), version},
        std::move(session));
  }
  void add_own_session() { add_session(own_id, "new", "old"); }
  /// The entries that have been added since the last call.
  actors::committed take_commit() { return std::exchange(uncommitted_, {}); }

  router::effects step(router::input input) {
    auto effects = node.step(now, std::move(input));
    REQUIRE_MESSAGE(!effects.fatal_error, effects.fatal_error.value_or(""));
    for (auto& write : effects.snapshot_parts)
      mailbox_.emplace_back(actors::snapshot_written{storage_.write(std::move(write.part))});
    if (const auto status = effects.responses ? effects.responses->status : effects.status)
      is_loading = status->loading.has_value();
    has_been_loading |= is_loading;
    if (effects.responses)
      for (const auto& response : effects.responses->responses)
        if (const auto* const reply = std::get_if<resp::store_reply>(&response))
          replies.push_back(reply->bytes);
    proposals += effects.proposals.requests.size();
    return effects;
  }
  /// Takes a step, and all that follow from it.
  void run(router::input input) {
    for (mailbox_.push_back(std::move(input)); !mailbox_.empty(); mailbox_.pop_front())
      if (step(std::move(mailbox_.front())).next_step_at <= now && mailbox_.size() == 1)
        mailbox_.emplace_back(router::next_step{now});
  }
  void wait(duration time) {
    now = now + time;
    run(router::tick{now});
  }

  std::uint64_t applied() const { return node.state().applied().value; }
  std::uint64_t last_snapshot() const { return node.state().snapshots().last_snapshot().index.value; }
  bool has_view() const { return !node.state().keyspace().state().shared.views.empty(); }

  instant now{1s};
  duration time_per_entry{0};
  int entries_beside_view = 0;
  std::vector<std::uint64_t> checksums; ///< the index of each that has been computed before an entry
  std::size_t proposals = 0;
  std::vector<std::string> replies;
  bool is_loading = false, has_been_loading = false;

 private:
  void on_applying(const raft::entry* entry, std::size_t, bool) {
    if (entry == nullptr)
      return;
    now = now + time_per_entry;
    entries_beside_view += has_view() ? 1 : 0;
    if (const auto index = node.state().last_checksum().index.value;
        index > 0 && !std::ranges::count(checksums, index))
      checksums.push_back(index);
  }

  actors::host host_{.log = [](actors::log_level, const std::string&) {},
                     .fatal = nullptr,
                     .wall_clock = [] { return wall_time{1'700'000'000'000}; }};
  log_index last_index_;
  actors::committed uncommitted_;
  raft::memory_stager storage_;
  std::deque<router::input> mailbox_;

 public:
  router::core node;
};

} // namespace

TEST_SUITE_BEGIN("router: catching up");

TEST_CASE("a node replays entries of version 6") {
  restarted_node alpha({}, 6);
  alpha.add_write();
  alpha.add_session(other_id, "upgraded", "peer");
  alpha.add_own_session();
  alpha.run(alpha.take_commit());
  CHECK(alpha.applied() == 5);
  CHECK(alpha.node.state().cluster().version() == cluster::latest_cluster_version);
}

TEST_CASE("a member is refused for the version of its running process, and not for that of an earlier one") {
  restarted_node alpha({}, cluster::oldest_cluster_version);
  alpha.add_own_session();
  alpha.run(alpha.take_commit());
  REQUIRE(alpha.applied() == 3);
  cluster::status_report report;
  report.applied = report.stored = log_index{3};
  std::string expected;
  SUBCASE("it runs 0.7.0") { expected = cluster::outdated_peer_error("beta"); }
  SUBCASE("it has yet to open its session") { report.is_catching_up.value = true; }
  SUBCASE("this node has yet to apply that session") { report.applied = log_index{4}; }
  SUBCASE("it has opened its session, and now reloads its data") { report.stored = log_index{4}; }
  SUBCASE("it has been upgraded") {
    alpha.add_session(other_id, "upgraded", "peer");
    alpha.run(alpha.take_commit());
  }
  alpha.run(cluster::notice_received{other_id, "", report});
  alpha.now = alpha.now + 1s;
  const auto effects = alpha.step(router::tick{alpha.now});
  std::string reasons;
  for (const auto& sent : effects.notices)
    if (const auto* const refusal = std::get_if<cluster::peer_refusal>(&sent.notice))
      reasons += refusal->reason;
  CHECK(reasons == expected);
}

TEST_CASE("a node stops at a write or a snapshot of version 5") {
  restarted_node alpha({}, 5);
  router::effects effects;
  SUBCASE("a write") {
    alpha.add_write();
    effects = alpha.node.step(alpha.now, alpha.take_commit());
    CHECK(alpha.applied() == 2);
  }
  SUBCASE("a snapshot") {
    store::replicated_store old({own_id});
    const cluster::log_payload opened{{"old"}, 0, cluster::open_session{own_id, "alpha", "", 5}};
    old.apply({{1}, {1}, cluster::encode_payload(opened)}, &opened, {});
    const raft::snapshot sent{{9}, {1}, {{own_id}, {}}, raft::make_snapshot_data(serialize(old))};
    effects = alpha.step(
        actors::install_snapshot{.snapshot = std::make_shared<raft::snapshot>(sent), .is_from_leader = true});
    for (; !effects.fatal_error && alpha.node.state().loading(); alpha.now = alpha.now + 1ms)
      effects = alpha.node.step(alpha.now, router::next_step{alpha.now});
  }
  CHECK(effects.fatal_error.value_or("") == cluster::outdated_data_error(5));
}

TEST_CASE("a restart pauses for the last checksum, and skips the earlier ones") {
  for (const bool takes_snapshot : {false, true})
    for (const std::uint64_t stored_commit : {8U, 2U}) {
      CAPTURE(takes_snapshot);
      CAPTURE(stored_commit);
      restarted_node alpha({.commit = {stored_commit}, .last_checksum = {7}});
      for (int round = 0; round < 3; ++round) {
        alpha.add_checksum(takes_snapshot);
        alpha.add_write();
      }
      alpha.run(alpha.take_commit());
      CHECK(alpha.applied() == 8);
      CHECK(alpha.entries_beside_view == 0);
      CHECK(alpha.checksums == std::vector<std::uint64_t>{7});

      alpha.add_own_session();
      alpha.run(alpha.take_commit());
      alpha.add_checksum(takes_snapshot);
      alpha.add_write();
      alpha.run(alpha.take_commit());
      CHECK(alpha.entries_beside_view == 1);
    }
}

TEST_CASE("a node that catches up skips the checksums before the one that a peer has reported") {
  restarted_node alpha;
  alpha.run(cluster::notice_received{other_id, "", state_checksum{3, {4}, 0}});
  alpha.add_checksum();
  alpha.add_checksum();
  alpha.add_write();
  alpha.run(alpha.take_commit());
  CHECK(alpha.checksums == std::vector<std::uint64_t>{4});
}

TEST_CASE("a snapshot that is needed before the session pauses applying") {
  restarted_node alpha;
  alpha.run(alpha.take_commit());
  alpha.step(resp::request_batch{{}, {resp::snapshot_request{}}});
  REQUIRE(alpha.has_view());
  alpha.add_write();
  alpha.run(alpha.take_commit());
  CHECK(alpha.applied() == 3);
  CHECK(alpha.last_snapshot() == 2);
  CHECK(alpha.entries_beside_view == 0);
}

TEST_CASE("a replay frees deleted data before the next entry") {
  restarted_node alpha;
  alpha.add(cluster::run_command{to_command("SETRANGE big 99999999 x")});
  alpha.add(cluster::run_command{to_command("DEL big")});
  alpha.add_write();
  alpha.step(alpha.take_commit());
  REQUIRE(alpha.node.state().has_deleted_data());
  CHECK(alpha.applied() == 4);
  alpha.run(router::next_step{alpha.now});
  CHECK(alpha.applied() == 5);
}

TEST_CASE("a backup opens no view before the session") {
  restarted_node alpha;
  alpha.run(alpha.take_commit());
  alpha.run(actors::role_changed{{raft::role_kind::follower, {1}, other_id}});
  const auto effects =
      alpha.step(resp::request_batch{{}, {resp::export_request{.key = {1, 1}, .is_backup = true}}});
  for (const auto& sent : effects.to_peers)
    if (const auto* const request = std::get_if<cluster::read_index_request>(&sent.message))
      alpha.step(cluster::from_peer{other_id, cluster::read_index_response{request->id, {2}}});
  CHECK(!alpha.has_view());
}

TEST_CASE("a leader proposes no write of another node before it has a session") {
  restarted_node alpha;
  alpha.run(alpha.take_commit());
  alpha.run(actors::role_changed{{raft::role_kind::leader, {1}, own_id}});
  for (int second = 0; second < 5 && !alpha.node.replicator().leader.is_ready(); ++second)
    alpha.wait(1s); // for the clocks of a majority
  REQUIRE(alpha.node.replicator().leader.is_ready());
  const auto write = cluster::encode_payload({{"peer", 1}, 0, cluster::run_command{to_command("INCR k")}});
  const auto proposes = [&](std::uint64_t round) {
    return alpha.step(cluster::from_peer{other_id, cluster::forward_request{round, {write}}})
        .proposals.requests.size();
  };
  CHECK(proposes(1) == 0);
  alpha.add_own_session();
  alpha.run(alpha.take_commit());
  CHECK(proposes(2) == 1);
}

TEST_CASE("a slow replay yields, and reports that it is loading until there is nothing to apply") {
  restarted_node alpha({.commit = {22}});
  alpha.time_per_entry = 300ms;
  for (int write = 0; write < 20; ++write)
    alpha.add_write();
  CHECK(alpha.step(alpha.take_commit()).next_step_at == alpha.now);
  CHECK(alpha.applied() == 1);
  alpha.step(router::next_step{alpha.now});
  CHECK(alpha.is_loading);
  alpha.run(router::next_step{alpha.now});
  CHECK(alpha.applied() == 22);

  SUBCASE("without a quorum, clients must learn that the cluster is down") { alpha.wait(1s); }
  SUBCASE("with one, the session ends it") {
    alpha.add_own_session();
    alpha.run(alpha.take_commit());
  }
  CHECK(!alpha.is_loading);
}

TEST_CASE("a read that arrives during a replay sees all of it, and no LOADING follows its reply") {
  restarted_node alpha({.commit = {22}});
  alpha.run(actors::role_changed{{raft::role_kind::follower, {1}, other_id}});
  const cluster::store_request read{{1, 1}, 0, cluster::run_command{to_command("GET k")}};
  for (const auto& sent : alpha.step(resp::request_batch{{}, {read}}).to_peers)
    if (const auto* const request = std::get_if<cluster::read_index_request>(&sent.message))
      alpha.step(cluster::from_peer{other_id, cluster::read_index_response{request->id, {22}}});
  alpha.time_per_entry = 100ms;
  for (int write = 0; write < 20; ++write)
    alpha.add_write();
  alpha.run(alpha.take_commit());
  REQUIRE(alpha.applied() == 22);
  REQUIRE(alpha.is_loading);
  CHECK(alpha.replies.empty());
  alpha.add_own_session();
  alpha.run(alpha.take_commit());
  CHECK(!alpha.is_loading);
  CHECK(alpha.replies == std::vector<std::string>{"$2\r\n20\r\n"});
}

TEST_CASE("slow entries make a snapshot due, and do not starve it") {
  restarted_node alpha;
  for (int key = 0; key < 100; ++key) // the snapshot takes hundreds of steps
    alpha.add(cluster::run_command{to_command({"SET", std::to_string(key), std::string(50'000, 'v')})});
  alpha.add_own_session();
  alpha.run(alpha.take_commit());
  alpha.time_per_entry = 1s;
  for (int write = 0; write < 40; ++write)
    alpha.add_write();
  const auto first_slow = alpha.applied();
  alpha.run(alpha.take_commit());
  CHECK(alpha.applied() == first_slow + 40);
  CHECK(alpha.applied() - alpha.last_snapshot() <= 12);
  CHECK(!alpha.has_been_loading);
}

TEST_SUITE_END();

} // namespace troupe::test::catch_up
