// A program sees, steers, backs up and restores its cluster of nodes.

#include "actors/disk/metadata_file.hpp"
#include "actors/node/applier/backup.hpp"
#include "actors/node/directory/stored_state.hpp"
#include "journal.hpp" // of docs/examples
#include "protocol/request_entry.hpp"
#include "test/support/process.hpp"
#include "testkit/cluster/api/typed_fixture.hpp"
#include "testkit/cluster/doctest_fixture.hpp"
#include "testkit/cluster/node/node_cluster.hpp"

#include <filesystem>

namespace troupe::test::node_operations_test {

using namespace std::chrono_literals;
using testkit::first_client;

namespace {

struct nodes : testkit::cluster_fixture<3> {
  explicit nodes(testkit::cluster_options options = {}) : cluster_fixture(std::move(options)) { run_for(1s); }
  replica_id follower(std::size_t nth = 0) {
    auto others = ids();
    std::erase(others, elect());
    return others.at(nth);
  }
  member_status seen(replica_id at, replica_id member) { return status(at).members.at(to_string(member)); }
  static std::string text_of(const reply& result) {
    return fmt::format("{}: {}", to_string(result.outcome), result.value);
  }
  std::string transfer(replica_id at, replica_id to) {
    return text_of(transfer_leadership(at, to_string(to)));
  }
  temp_directory directory;
};

constexpr auto make_journal = make_typed_machine<journal>;

/// Reads the state in the sample of the first format of backups.
struct last_text : small_state_machine<last_text> {
  bool is_read(const command&) const override { return false; }
  std::string read(const command&, wall_time) override { return {}; }
  std::string apply(const command& cmd, const apply_context&) override { return text = cmd[0]; }
  void save(std::string& out) const { write_text(out, text); }
  void load(snapshot_parser& in) { text = in.text(); }
  std::string text;
};

std::string get_from(state_machine& state, const std::string& key) { return state.read({"GET", key}, {}); }

} // namespace

TEST_CASE_FIXTURE(nodes, "node operations: every status shows a dead, a silent and a lagging member") {
  const auto lead = elect(), victim = follower(0), other = follower(1);
  put("k", "v");
  run_for(1s);
  for (const auto id : ids()) {
    CHECK(status(id).term == term(lead).value);
    CHECK(status(id).commit_index == commit_index(lead).value);
    CHECK(status(id).applied_index == commit_index(lead).value);
    CHECK(seen(id, victim) ==
          member_status{seen(id, victim).address, node_role::voter, true, commit_index(lead).value, 1});
  }
  const auto before = commit_index(lead).value;
  bool is_reachable = false;
  SUBCASE("dead") { crash(victim); }
  SUBCASE("silent") { pause(victim); }
  SUBCASE("lagging") {
    set_call_times(victim, {.apply = 3s});
    is_reachable = true;
  }
  submit({"SET", "k", "w"}, first_client, lead);
  run_for(2s);
  for (const auto id : {lead, other}) {
    CHECK(seen(id, victim).is_reachable == is_reachable);
    CHECK(seen(id, victim).applied_index == before);
    CHECK(seen(id, other).applied_index > before);
  }
  start(victim);
  resume(victim);
  run_for(3s);
  CHECK(seen(other, victim).is_reachable);
  CHECK(seen(other, victim).applied_index == commit_index(lead).value);
}

TEST_CASE_FIXTURE(nodes, "node operations: on_status tells of a new leader, and of no write") {
  const auto watched = follower();
  std::vector<node_status> calls;
  on_status([&](replica_id id, const node_status& current) {
    if (id == watched)
      calls.push_back(current);
  });
  put("k", "v");
  run_for(1s);
  calls.clear();
  put("k", "w");
  run_for(1s);
  CHECK(calls.empty());
  const auto old = crash_leader();
  run_for(1s);
  REQUIRE(!calls.empty());
  CHECK(std::ranges::is_sorted(calls, {}, &node_status::term));
  CHECK(calls.back().leader == to_string(elect()));
  CHECK(!calls.back().members.at(to_string(old)).is_reachable);
  on_status(nullptr);
}

TEST_CASE_FIXTURE(nodes, "node operations: any node can move the leadership, and no write fails") {
  for (const auto at : ids())
    for (const auto to : ids()) {
      const auto& write = request(submit({"SET", "k", "v"}));
      CHECK(transfer(at, to) == "ok: the leader is " + to_string(to));
      CHECK(elect() == to);
      run_for(100ms);
      CHECK(write.outcome == outcome::ok);
    }
  const auto slow = follower(0), fit = follower(1);
  set_call_times(slow, {.apply = 5s});
  put("k", "v");
  run_for(2s);
  CHECK(text_of(transfer_leadership(slow)) == "ok: the leader is " + to_string(fit));
  run_for(5s);
}

TEST_CASE_FIXTURE(nodes, "node operations: a pause does not make the first refusal of a transfer final") {
  const auto lead = elect(), starting = follower();
  crash(starting);
  run_for(2s);
  start(starting);
  for (const auto id : ids()) {
    schedule_at(now() + 1ms, [this, id] { pause(id); });
    schedule_at(now() + 1s, [this, id] { resume(id); });
  }
  CHECK(transfer(lead, starting) == "ok: the leader is " + to_string(starting));
}

TEST_CASE_FIXTURE(nodes, "node operations: a transfer to the wrong member is refused, and changes nothing") {
  const auto lead = elect(), victim = follower(0), other = follower(1);
  const auto before = term(lead);
  auto target = to_string(victim), reason = std::string();
  SUBCASE("unknown") { target = "nobody", reason = "no member is named \"nobody\""; }
  SUBCASE("dead") {
    crash(victim);
    reason = "the leader cannot reach " + target;
  }
  SUBCASE("unfit") {
    set_call_times(victim, {.apply = 8s});
    put("k", "v");
    reason = target + " is not fit to lead";
  }
  SUBCASE("a learner") {
    target = to_string(add_node());
    reason = target + " is a learner";
  }
  run_for(2s);
  for (const auto at : {lead, other})
    CHECK_MESSAGE(text_of(transfer_leadership(at, target)).starts_with("no_effect: " + reason),
                  text_of(transfer_leadership(at, target)));
  CHECK(term(lead) == before);
  run_for(8s);
}

TEST_CASE("node operations: a cluster of one has nobody to transfer to, and backs up alone") {
  testkit::test_cluster cluster({.replicas = 1});
  const auto only = cluster.elect();
  CHECK(cluster.transfer_leadership(only).value == "no other member can lead: there is none");
  CHECK(cluster.transfer_leadership(only, "0000").outcome == outcome::ok);
  const temp_directory directory;
  CHECK(cluster.backup(only, directory / "backup").outcome == outcome::ok);
  CHECK(cluster.verify().empty());
}

TEST_CASE_FIXTURE(nodes, "node operations: without a quorum, only a stale state can be had") {
  put("k", "v");
  run_for(1s);
  const auto alone = follower();
  isolate({alone});
  run_for(5s);
  int calls = 0;
  const auto look = [&](const state_machine&, log_index index) {
    calls += index == commit_index(alone) ? 1 : 100;
  };
  const auto& blocked = request(submit({"GET", "k"}, first_client, alone));
  CHECK(with_state(alone, look, freshness::stale).outcome == outcome::ok);
  CHECK(!blocked.outcome);
  CHECK(text_of(with_state(alone, look)) == "no_effect: timed out: this node knows no leader");
  CHECK(text_of(backup(alone, directory / "backup")) == "no_effect: timed out: this node knows no leader");
  CHECK(text_of(transfer_leadership(alone)) == "no_effect: timed out: this node knows no leader");
  CHECK(std::filesystem::is_empty(directory / ""));
  heal();
  run_for(5s);
  CHECK(calls == 1);
}

TEST_CASE_FIXTURE(nodes, "node operations: with_state and a backup wait for a follower that lags") {
  const auto slow = follower();
  set_call_times(slow, {.apply = 300ms});
  for (const auto* const value : {"1", "2", "3"})
    submit({"SET", "k", value}, first_client, elect());
  run_for(50ms);
  SUBCASE("with_state") {
    const auto committed = commit_index(slow);
    log_index index;
    CHECK(with_state(slow, [&](const state_machine&, log_index applied) { index = applied; }).outcome ==
          outcome::ok);
    CHECK(index == committed);
  }
  SUBCASE("a backup") {
    CHECK(backup(slow, directory / "backup").outcome == outcome::ok);
    CHECK(get_from(*load_backup(directory / "backup").state, "k") == "3");
  }
  CHECK(text_of(with_state(slow, [](auto&, auto) { throw std::runtime_error("oops"); })) ==
        "no_effect: the function has thrown: oops");
  CHECK(put("k", "4"));
}

TEST_CASE("node operations: a backup in parts stops no write, and survives a failover and a snapshot from "
          "the leader") {
  nodes cluster({.router = {.snapshot_after_bytes = 10'000}});
  for (int key = 0; key < 300; ++key)
    cluster.put(std::to_string(key), std::string(20'000, 'x'));
  const auto at = cluster.follower();
  const auto call = testkit::nodes_of(cluster).begin_backup(at);
  cluster.run_until([&] { return !call->backup.empty(); }, cluster.now() + 1s);
  const auto first_index = cluster.commit_index(at);
  bool is_restarted = false;
  SUBCASE("writes") {
    CHECK(cluster.put("0", "changed"));
    CHECK(cluster.backup(at, cluster.directory / "second").value == actors::backup_is_running);
  }
  SUBCASE("a failover") { cluster.crash_leader(); }
  SUBCASE("a snapshot") {
    cluster.pause(at);
    cluster.isolate({at});
    cluster.run_for(10s);
    for (int key = 0; key < 900; ++key)
      cluster.put(std::to_string(key % 300), std::string(20'000, 'y'));
    cluster.heal();
    cluster.resume(at);
    cluster.internals().at(at).stall(testkit::node_thread::router);
    cluster.run_for(10s);
    cluster.resume(at);
    is_restarted = true;
  }
  CHECK(!call->reply);
  const auto result = testkit::nodes_of(cluster).await(call).reply.value();
  CHECK(result.outcome == outcome::ok);
  CHECK(result.value.ends_with(std::to_string(first_index.value)) != is_restarted);
}

TEST_CASE("node operations: a restored cluster continues the index, the term and the time") {
  const temp_directory directory;
  auto loaded = std::make_shared<loaded_state>();
  {
    nodes old;
    old.run_for(1min);
    old.transfer_leadership(old.follower());
    old.put("k", "v");
    SUBCASE("from a backup") {
      old.backup(old.follower(), directory / "backup");
      *loaded = old.load_backup(directory / "backup");
    }
    SUBCASE("from a directory") { *loaded = old.load_directory(old.crash_leader()); }
  }
  const auto term = loaded->term, index = loaded->index;
  const auto time = loaded->time;
  testkit::test_cluster cluster({.restored = loaded});
  const replica_id first{0};
  CHECK(cluster.run_until([&] { return cluster.status(first).problem.contains("is on one disk only"); },
                          cluster.now() + 5s));
  cluster.run_for(5s);
  CHECK(cluster.status(first).problem == "");
  CHECK(cluster.members(first).voters.size() == 3);
  cluster.crash(first);
  CHECK(cluster.get("k") == "v");
  CHECK(cluster.put("k", "w"));
  cluster.backup(cluster.elect(), directory / "later");
  const auto later = cluster.load_backup(directory / "later");
  CHECK((later.term > term && later.index > index && later.time > time));
  CHECK(cluster.verify() == std::vector<std::string>());
}

TEST_CASE("node operations: the writes of a restored cluster wait for a second voter") {
  for (const std::size_t size : {3, 5}) {
    CAPTURE(size);
    testkit::test_cluster cluster(
        {.replicas = size,
         .restored = std::make_shared<loaded_state>(loaded_state{actors::make_key_value_store()})});
    const replica_id first{0};
    cluster.isolate({first});
    cluster.run_for(5s);
    CHECK_FALSE(cluster.put("k", "early"));
    cluster.heal();
    CHECK(cluster.put("l", "v"));
    cluster.crash(first);
    CHECK(cluster.get("k") == "");
    CHECK(cluster.get("l") == "v");
    CHECK(cluster.verify() == std::vector<std::string>());
  }
}

TEST_CASE(
    "node operations: the wrong date of a restored cluster's first member does not count, while it loads") {
  testkit::test_cluster cluster(
      {.restored = std::make_shared<loaded_state>(loaded_state{actors::make_key_value_store()})});
  cluster.run_for(5s);
  cluster.put("k", "v");
  for (const auto id : cluster.ids()) {
    cluster.crash(id);
    cluster.set_call_times(id, {.load = 3s});
  }
  cluster.set_clock_skew({0}, 24h);
  cluster.start_all();
  CHECK(cluster.put("k", "w"));
  CHECK(cluster.internals().committed().back()->time <= cluster.true_wall_time());
}

TEST_CASE("node operations: a restored cluster takes no date from one clock") {
  for (const std::size_t size : {2, 3})
    for (const auto skew : {0h, 24h}) {
      CAPTURE(size);
      CAPTURE(skew.count());
      testkit::test_cluster cluster({.replicas = size,
                                     .restored = std::make_shared<loaded_state>(
                                         loaded_state{actors::make_key_value_store(), 1, 1, {1}})});
      const auto check_date = [&] {
        CHECK(cluster.put("k", "v"));
        const auto lag_ms = cluster.true_wall_time().ms - cluster.internals().committed().back()->time.ms;
        CHECK(lag_ms >= -10);
        CHECK((lag_ms < 1'000) == (size == 3 || skew == 0h)); // two clocks that differ give no date
      };
      cluster.set_clock_skew({0}, skew);
      cluster.isolate({replica_id{0}});
      cluster.run_for(5s);
      CHECK(cluster.with_state({0}, [](const auto&, auto) {}).outcome == outcome::ok);
      cluster.heal();
      cluster.run_for(5s);
      check_date();
      for (const auto id : cluster.ids())
        cluster.crash(id);
      cluster.run_for(1min);
      cluster.start_all();
      check_date();
    }
}

TEST_CASE("node operations: a snapshot and a backup whose view is abandoned begin again") {
  struct fickle final : state_machine {
    struct view final : snapshot_writer {
      bool write_chunk(std::string& out, std::size_t) override {
        CHECK(!is_abandoned());
        out += 'x';
        return ++parts == 3;
      }
      bool is_abandoned() const override { return is_doomed && parts > 0; }
      bool is_doomed = false;
      int parts = 0;
    };
    struct parser final : raft::snapshot_reader {
      std::optional<std::string> read(std::string_view, bool) override { return std::nullopt; }
    };
    bool is_read(const command&) const override { return false; }
    std::string apply(const command&, const apply_context&) override { return ""; }
    std::string read(const command&, wall_time) override { return ""; }
    std::unique_ptr<snapshot_writer> take_snapshot() override {
      auto next = std::make_unique<view>();
      next->is_doomed = std::exchange(dooms_next, false);
      return next;
    }
    std::unique_ptr<raft::snapshot_reader> make_snapshot_reader() const override {
      return std::make_unique<parser>();
    }
    void load_snapshot(raft::snapshot_reader&) override {}
    bool dooms_next = false;
  };
  nodes cluster(
      {.router = {.snapshot_after_bytes = 10'000}, .make_state = [] { return std::make_unique<fickle>(); }});
  const auto at = cluster.follower();
  auto& dooms_next = dynamic_cast<fickle&>(cluster.state(at)).dooms_next = true;
  cluster.execute({"WRITE", std::string(10'000, 'x')});
  cluster.run_for(1s);
  CHECK((!std::exchange(dooms_next, true) && cluster.status(at).snapshot_index > 0));
  CHECK(cluster.backup(at, cluster.directory / "backup").outcome == outcome::ok);
}

TEST_CASE("node operations: verify blames a read of the time of day on the state machine") {
  struct calendar : small_state_machine<calendar> {
    bool is_read(const command& cmd) const override { return cmd[0] == "TODAY"; }
    std::string read(const command&, wall_time) override { return std::to_string(*day); }
    std::string apply(const command&, const apply_context&) override { return ""; }
    void save(std::string&) const {}
    void load(snapshot_parser&) {}
    int* day = nullptr;
  };
  int day = 1;
  testkit::test_cluster cluster({.make_state = [&day] {
    auto state = std::make_unique<calendar>();
    state->day = &day;
    return state;
  }});
  cluster.execute({"TODAY"});
  cluster.execute({"WRITE"});
  ++day;
  CHECK(cluster.verify().at(0).starts_with("deterministic state machine: TODAY returned \"1\""));
}

TEST_CASE("node operations: the log tells by name who has gone, returned, joined and left, and is quiet "
          "otherwise") {
  nodes cluster;
  const auto lead = cluster.elect(), other = cluster.follower(0), victim = cluster.follower(1);
  std::map<replica_id, std::string> logs;
  cluster.internals().on_log(
      [&](replica_id id, actors::log_level, const std::string& line) { logs[id] += line + '\n'; });
  const auto expect = [&](replica_id id, const std::string& line) {
    cluster.run_for(3s);
    CHECK_MESSAGE(logs[id].find(line) != std::string::npos, line, " in ", logs[id]);
  };
  cluster.put("k", "v");
  cluster.run_for(1min);
  CHECK(logs.empty());
  const auto name = to_string(victim);
  cluster.pause(victim);
  expect(other, name + " is connected, but has fallen silent");
  cluster.resume(victim);
  expect(other, name + " is reachable again");
  expect(victim, "this node was paused, or got no CPU, for 2.");
  cluster.crash(victim);
  cluster.wipe(victim);
  cluster.start(victim);
  expect(other, name + " has joined at");
  expect(other, name + " has become a voter");
  cluster.pause(lead);
  cluster.run_for(3s);
  cluster.resume(lead);
  cluster.run_for(3s);
  CHECK(logs[lead].find("no majority has responded") == std::string::npos);
  cluster.remove_member(other, victim);
  expect(other, name + " has left the cluster");
  cluster.internals().on_log(nullptr);
}

TEST_CASE("node operations: after a power loss in a restore, no node starts until it has been repeated") {
  const actors::node_identity identity{"test", "a", {{"a", "127.0.0.1:1"}}};
  const auto restore_into = [&](disk::file_system& files) {
    loaded_state loaded{make_journal(), 3, 7};
    loaded.state->apply(encode_command<journal>(add_line{"line"}), {{}, {}, {}, {}});
    actors::write_restored_directory(files, identity, make_journal, std::move(loaded),
                                     testkit::small_segments);
  };
  struct power_loss {};
  std::size_t refused = 0;
  for (std::uint64_t trial = 0; trial < 400; ++trial) {
    testkit::virtual_disk files(random_source(trial, 0));
    files.interrupt(1 + trial % 80, [] { throw power_loss(); });
    try {
      restore_into(files);
    } catch (const power_loss&) { // NOLINT(bugprone-empty-catch)
    }
    files.lose_power();
    const auto marker = disk::read_metadata<actors::node_file>(files);
    if (marker && marker->is_restore_unfinished()) {
      CHECK_THROWS_WITH(actors::founding(files, identity), doctest::Contains("Call restore again"));
      ++refused;
    }
    if (!marker || marker->is_restore_unfinished()) {
      files.create("notes", 0);
      CHECK_THROWS_WITH(restore_into(files), doctest::Contains("notes: exists"));
      files.remove("notes");
      restore_into(files);
    }
    const auto loaded = actors::load_stored_state(files, "test", make_journal);
    CHECK((loaded.term == 3 && loaded.index == 7 && state_of<journal>(*loaded.state).lines.size() == 1));
    CHECK_THROWS_WITH(restore_into(files), doctest::Contains("a restore needs an empty directory"));
  }
  CHECK(refused > 20);
}

TEST_CASE("node operations: a backup of the first format is read, unless any byte is wrong or missing") {
  using namespace std::string_literals;
  const auto bytes =
      "troupe-node-backup 1\n\x07journal\x03\x07\x09\x04line"s + "\x3f\xb3\xfa\xa6\x14\x22\xd6\x18"s;
  const auto load = [](const std::string& contents, std::string_view application = "journal") {
    testkit::virtual_disk files(random_source(0, 0));
    files.open_new("file")->write(0, contents);
    return actors::read_backup(*files.open("file"), "file", application,
                               [] { return std::make_unique<last_text>(); });
  };
  const auto loaded = load(bytes);
  CHECK((loaded.term == 3 && loaded.index == 7 && loaded.time.ms == 9));
  CHECK(dynamic_cast<last_text&>(*loaded.state).text == "line");
  CHECK_THROWS_WITH(load(bytes, "bank"), "file: belongs to the application journal, not bank");
  for (std::size_t n = 0; n < bytes.size(); ++n) {
    const auto* const error = n < 19 ? "file: is not the backup of a node" : "file: is truncated or damaged";
    auto damaged = bytes;
    damaged[n] ^= 4;
    CHECK_THROWS_WITH(load(damaged), error);
    CHECK_THROWS_WITH(load(bytes.substr(0, n)), error);
  }
}

TEST_CASE("node operations: a watcher learns that a snapshot has replaced the state") {
  testkit::cluster_fixture<3, 1, testkit::typed_cluster<journal>> cluster(
      {.router = {.snapshot_after_bytes = 1'000}});
  const auto leader = cluster.elect();
  const auto late = leader == cluster.ids()[0] ? cluster.ids()[1] : cluster.ids()[0];
  cluster.run_for(1s);
  cluster.isolate({late});
  cluster.run_for(10s);
  for (int line = 0; line < 300; ++line)
    REQUIRE(cluster.execute(add_line{"line"}));
  std::size_t lines = 0;
  const auto& watcher = cluster.state(late).watcher;
  watcher->on_all = [&](const auto& all) { lines = all.size(); };
  watcher->on_line = [&](const auto&) { lines += lines > 0 ? 1 : 0; };
  cluster.heal();
  cluster.run_for(10s);
  CHECK(lines == 300);
  CHECK(cluster.status(late).snapshot_index > 0);
  *watcher = {};
}

/// Each node runs the job of the example whenever it believes that it leads, and may be paused between its
/// look at the status and its submission.
TEST_CASE("node operations: the job of a deposed leader has no effect, in 1,000 seeds") {
  std::size_t added = 0, deposed = 0;
  for (std::uint64_t seed = 1; seed <= 1'000; ++seed) {
    CAPTURE(seed);
    testkit::typed_cluster<journal> cluster({.seed = seed});
    random_source rng(seed, 0);
    std::map<term_number, replica_id> leaders;
    cluster.internals().on_step([&](replica_id id, const raft::effects& step) {
      if (step.soft_state && step.soft_state->role == raft::role_kind::leader)
        leaders[step.soft_state->term] = id;
    });
    std::function<void(replica_id)> do_job = [&](replica_id id) {
      const auto job = job_of(to_string(id), cluster.status(id));
      cluster.schedule_at(cluster.now() + 300ms + rng.below(300) * 1ms, [&, id, job] {
        if (job && !cluster.paused(id))
          cluster.submit(*job, first_client, id);
        do_job(id);
      });
    };
    std::ranges::for_each(cluster.ids(), do_job);
    for (int fault = 0; fault < 2; ++fault) {
      const auto victim = cluster.elect();
      cluster.run_for(rng.below(700) * 1ms);
      rng.bernoulli(0.5) ? cluster.isolate({victim}) : cluster.pause(victim);
      cluster.run_for(rng.below(3'000) * 1ms);
      cluster.heal();
      cluster.resume(victim);
    }
    cluster.run_for(2s);
    for (const auto& entry : testkit::nodes_of(cluster).executed_log())
      if (const auto write = decode_request(*entry))
        if (const auto& job = *testkit::nodes_of(cluster).find_request(write->id.mid); job.reply) {
          const bool is_added =
              decode_reply<journal, add_as_leader>(job.command, testkit::reply_of(job).value()).value() ==
              job_result::added;
          ++(is_added ? added : deposed);
          REQUIRE((!is_added || leaders.at(entry->term) == job.last_target));
        }
    REQUIRE(cluster.violations().empty());
  }
  CHECK(added > 1'000);
  CHECK(deposed > 100);
}

} // namespace troupe::test::node_operations_test
