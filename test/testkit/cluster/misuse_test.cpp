#include "test/support/random_calls.hpp"
#include "testkit/cluster/machine_chaos.hpp"
#include "testkit/cluster/test_cluster.hpp"

#include <climits>

namespace troupe::test::misuse_test {

using namespace std::chrono_literals;
using testkit::test_cluster;
using testkit::usage_error;

namespace {

class replica_caller : public random_caller {
 public:
  explicit replica_caller(std::uint64_t seed) : random_caller(seed), cluster_(random_options()) {
    if (!is_odd())
      cluster_.elect(3s);
    add_time_and_clients(cluster_);
    add_faults(cluster_);
    add_reconfigurations(cluster_);
    add_links(cluster_.network());
    add_internals(cluster_.internals());
    TROUPE_RANDOM_CALL(cluster_, execute, any_command(), span());
    TROUPE_RANDOM_CALL(cluster_, submit, any_command(), is_odd() ? id() : replica_id{0xC001}, id(),
                       {span(), number()});
    TROUPE_RANDOM_CALL(cluster_, submit, any_command(), {0xC001}, is_odd() ? no_replica : id());
    TROUPE_RANDOM_CALL(cluster_, reset_connections, id());
    TROUPE_RANDOM_CALL(cluster_, status, id());
    TROUPE_RANDOM_CALL(cluster_, resend, number() - 1, id());
    TROUPE_RANDOM_CALL(cluster_, request, number() - 1);
    TROUPE_RANDOM_CALL(cluster_, value, id(), text());
    TROUPE_RANDOM_CALL(cluster_, term, id());
    TROUPE_RANDOM_CALL(cluster_, commit_index, id());
    TROUPE_RANDOM_CALL(cluster_, router, id());
    TROUPE_RANDOM_CALL(cluster_, restore_disk, id(), copy_);
    TROUPE_RANDOM_CALL(cluster_, deliver, id(), is_odd() ? text() : taken_, time_after(cluster_.now()));
    TROUPE_RANDOM_CALL(cluster_.network(), hold, rng_.bernoulli(0.4), rng_.bernoulli(0.5));
    add("copy_disk", [&] { copy_ = cluster_.copy_disk(id()); });
    add("take", [&] {
      const auto held = cluster_.network().held();
      taken_ = cluster_.network().take(held.empty() ? number() : rng_.pick(held).number).bytes;
    });
  }
  std::string finish() { return final_state(cluster_); }

 private:
  testkit::cluster_options random_options() {
    auto options = common_options<testkit::cluster_options>();
    options.wire = one_of({testkit::wire_format::node, testkit::wire_format::course_json});
    vary(options.timeout, span());
    vary(options.max_call_time, span());
    options.durable = rng_.bernoulli(0.7);
    options.router.snapshot_after_bytes = one_of<std::size_t>({0, 1, 1 << 20});
    vary(options.members, raft::configuration{some_ids(), some_ids()});
    vary(options.make_state, one_of<state_machine_factory>({nullptr, [] { return nullptr; }}));
    vary(options.wire, static_cast<testkit::wire_format>(rng_.below(3)));
    auto& raft = options.raft;
    vary(raft.max_timeout_scale, one_of({0, 16, INT_MAX}));
    vary(raft.reliable_transport, true);
    for (auto* const time :
         {&raft.election_timeout_min, &raft.election_timeout_max, &raft.heartbeat_interval,
          &raft.startup_delay, &raft.lease, &raft.promise_time, &raft.failover_stagger, &raft.stall_margin,
          &raft.commit_notice_delay, &raft.retry_min, &options.router.leader_contact_timeout})
      vary(*time, span());
    for (auto* const size :
         {&raft.max_append_bytes, &raft.max_inflight_messages, &raft.max_inflight_bytes,
          &raft.max_uncommitted_entries, &raft.max_uncommitted_bytes, &raft.max_cached_bytes,
          &raft.max_pending_reads, &raft.max_chunk_bytes, &raft.snapshot_rate, &options.router.max_parked,
          &options.router.max_parked_bytes, &options.router.snapshot_chunk_bytes})
      vary_size(*size);
    return options;
  }

  test_cluster cluster_;
  testkit::disk_copy copy_;
  std::string taken_;
};

/// A cluster that must still work at the end of the test.
struct misused_cluster : test_cluster {
  using test_cluster::test_cluster;
  ~misused_cluster() override {
    start_all();
    CHECK(put("k", "v"));
    CHECK(verify() == std::vector<std::string>());
  }
};

struct misused_course_cluster : misused_cluster {
  explicit misused_course_cluster(bool durable = false)
      : misused_cluster({.durable = durable, .wire = testkit::wire_format::course_json}) {}
};

} // namespace

TEST_CASE("misuse: random calls neither crash nor hang, and a refused one has no effect") {
  random_caller::check_seeds<replica_caller>(300);
}

TEST_CASE_FIXTURE(misused_course_cluster, "misuse: a disk fault without disks names the option") {
  const doctest::Contains option("set the option durable");
  CHECK_THROWS_WITH_AS(copy_disk({0}), option, usage_error);
  CHECK_THROWS_WITH_AS(flip_bit({0}, 1), option, usage_error);
  CHECK_THROWS_WITH_AS(zero_log_tail({0}), option, usage_error);
  CHECK_THROWS_WITH_AS(crash_in_write({0}, 1), option, usage_error);
  CHECK_THROWS_WITH_AS(shrink_disk({0}, 1), option, usage_error);
  CHECK_THROWS_WITH_AS(fail_reads({0}), option, usage_error);
}

TEST_CASE_FIXTURE(misused_cluster, "misuse: an unknown id is reported with the call and the valid ids") {
  CHECK_THROWS_WITH_AS(crash({7}), "crash: there is no replica 0007; the ids are 0000 to 0002", usage_error);
}

TEST_CASE("misuse: a fault that cannot happen is not skipped silently") {
  misused_course_cluster cluster(true);
  CHECK_THROWS_AS(cluster.crash_leader(), usage_error);
  CHECK_THROWS_WITH(cluster.transfer_leadership({0}, {1}),
                    "transfer_leadership: 0000 refuses: only a leader can transfer leadership");
  const auto leader = cluster.elect();
  CHECK_THROWS_WITH(cluster.reconfigure(leader, {{leader}, {}}), doctest::Contains("one voter at a time"));
  CHECK_THROWS_AS(cluster.isolate({}), usage_error);
  CHECK_THROWS_AS(cluster.isolate({testkit::first_client}), usage_error);
  CHECK_THROWS_AS(cluster.isolate(cluster.ids()), usage_error);
  CHECK_THROWS_AS(cluster.crash_in_write({0}, 0), usage_error);
  cluster.crash({0});
  CHECK_THROWS_AS(cluster.pause({0}), usage_error);
  CHECK_THROWS_AS(cluster.zero_log_tail({0}), usage_error);
  CHECK_THROWS_AS(cluster.restore_disk({0}, cluster.copy_disk({1})), usage_error);
  cluster.flip_bit({0}, 1);
  CHECK_THROWS_AS(cluster.flip_bit({0}, 2), usage_error);
}

TEST_CASE_FIXTURE(misused_cluster, "misuse: the exception of a callback or a hook reaches the test") {
  schedule_at(now() + 1ms, [] { throw std::runtime_error("mine"); });
  CHECK_THROWS_WITH(run_for(1s), "mine");
  internals().on_message([this](replica_id from, auto&&...) { crash(from); });
  CHECK_THROWS_WITH(elect(), doctest::Contains("crash: a hook or a state machine cannot call this"));
  internals().on_message(nullptr);
}

TEST_CASE_FIXTURE(misused_cluster, "misuse: a run without an end throws") {
  CHECK_THROWS_WITH(run_until(never), "run_until: virtual time ends after 365 days");
  const std::function<void()> again = [&] { schedule_at(now(), again); };
  again();
  CHECK_THROWS_WITH(run_for(1s), doctest::Contains("keep scheduling each other"));
}

TEST_CASE("misuse: a replica stays down if its state machine cannot be made") {
  bool is_broken = false;
  misused_cluster cluster(
      {.make_state = [&] { return is_broken ? nullptr : actors::make_key_value_store(); }});
  cluster.crash({0});
  is_broken = true;
  CHECK_THROWS_WITH(cluster.start({0}), "option make_state: the function returned null");
  CHECK_FALSE(cluster.running({0}));
  is_broken = false;
}

TEST_CASE("misuse: a state machine cannot control its cluster, and its exception is a violation") {
  static test_cluster* owner = nullptr;
  struct meddler : small_state_machine<meddler> {
    meddler() = default;
    bool is_read(const command&) const override { return true; }
    std::string read(const command&, wall_time) override { return owner->crash({0}), ""; }
    std::string apply(const command&, const apply_context&) override { return ""; }
    void save(std::string&) const { owner->crash({0}); }
    void load(snapshot_parser&) {}
  };
  test_cluster cluster({.make_state = [] { return std::make_unique<meddler>(); }});
  owner = &cluster;
  CHECK_THROWS_AS(cluster.value({0}, "k"), usage_error);
  CHECK(cluster.verify().at(0).starts_with("state machine does not throw: crash: "));
  CHECK(cluster.running({0}));
  owner = nullptr;
}

TEST_CASE("misuse: callbacks that run the cluster inside each other throw before the stack is full") {
  test_cluster cluster;
  const std::function<void()> again = [&] {
    cluster.schedule_at(cluster.now(), again);
    cluster.put("k", "v");
  };
  CHECK_THROWS_WITH(again(), doctest::Contains("put: too many callbacks"));
}

TEST_CASE("misuse: a command must fit the course's datagrams after escaping") {
  misused_course_cluster cluster;
  CHECK_THROWS_WITH(cluster.put("k", std::string(30'000, '\1')), doctest::Contains("put: request too large"));
}

TEST_CASE("misuse: run_chaos checks its options, and the helpers their arguments") {
  const auto make_state = actors::make_key_value_store;
  const auto get = [](random_source&) { return command{"GET", "k"}; };
  CHECK_THROWS_AS(testkit::run_chaos({}), usage_error);
  CHECK_THROWS_AS(testkit::run_chaos({.make_state = make_state, .make_command = get, .runs = 0}),
                  usage_error);
  CHECK_THROWS_AS(testkit::run_chaos({.make_state = make_state, .make_command = get, .keep = "what"}),
                  usage_error);
  CHECK_THROWS_AS(testkit::run_chaos({[] { return nullptr; }, get}), usage_error);
  CHECK_THROWS_AS(testkit::run_chaos({make_state, [](random_source&) { return command(); }}), usage_error);
  CHECK_THROWS_AS(random_source(1, 1).below(0), std::invalid_argument);
  CHECK_THROWS_AS(command{"GET"}[1], std::out_of_range);
}

TEST_CASE_FIXTURE(misused_course_cluster, "cluster: a held reply can be delivered to its client") {
  elect();
  network().hold(true);
  const auto& pending = request(submit({"SET", "k", "v"}));
  for (int hop = 0; hop < 10; ++hop, run_for(10us))
    for (const auto& message : network().held())
      deliver(message.to, network().take(message.number).bytes, now());
  CHECK(pending.reply.has_value());
  network().hold(false);
}

TEST_CASE_FIXTURE(misused_cluster, "cluster: a jump of a clock does not make the simulation ever slower") {
  advance_clock(elect(), 1ms);
  run_for(60s);
  const auto first_minute = steps();
  run_for(60s);
  CHECK(steps() - first_minute < first_minute * 3 / 2);
}

} // namespace troupe::test::misuse_test
