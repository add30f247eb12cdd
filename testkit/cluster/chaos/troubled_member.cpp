#include "testkit/cluster/chaos/troubled_member.hpp"

#include "actors/node/node_runtime.hpp"
#include "protocol/request_entry.hpp"
#include "testkit/cluster/chaos/node_chaos.hpp"

#include <fmt/format.h>

namespace troupe::testkit::chaos {

namespace {

constexpr std::uint64_t trouble_rng_stream = 210;
constexpr duration trouble_phase = 25s;
constexpr duration max_wait = 5s;
/// A leader gives up a backlog on its own link only after `raft::options::max_commit_delay`, or twice that.
constexpr duration max_wait_behind_slow_link = 10s;
constexpr std::chrono::milliseconds max_time_error = 1s;

class trouble_planner {
 public:
  trouble_planner(random_source& rng, node_schedule& plan) : rng_(rng), plan_(plan) {}

  void choose_setup() {
    use_plain_cluster(plan_, rng_, 3);
    plan_.setup.router.snapshot_after_bytes =
        one_of<std::size_t>(rng_, {5'000, actors::default_snapshot_after_bytes});
    plan_.fault_phase = trouble_phase;
    plan_.troubled = {static_cast<std::uint16_t>(rng_.below(plan_.setup.replicas))};
  }

  void add_trouble() {
    if (rng_.bernoulli(0.5))
      add_fault(transfer_fault{}, began_at_ - 500ms, 0s);
    switch (rng_.below(6)) {
    case 0:
      add_lasting(slow_machine_fault{{.apply = uniform(rng_, 100ms, 400ms), .load = uniform(rng_, 0s, 10s)}});
      return add_burst(healthy_node(), {"SET", "burst", "v"});
    case 1:
      add_lasting(stall_fault{node_thread::router});
      return;
    case 2:
      add_lasting(slow_disk_fault{1h});
      return;
    case 3: // reads are slow wherever they run
      add_lasting(slow_machine_fault{{.read = uniform(rng_, 50ms, 150ms)}}).targets = first_replicas(3);
      return add_burst(plan_.troubled, {"GET", "burst"});
    case 4: {
      const auto bandwidth = uniform(rng_, std::uint64_t{20'000}, std::uint64_t{125'000});
      add_lasting(throttle_fault{link_scope::from_target, {bandwidth}});
      return add_burst(plan_.troubled, {"SET", "burst", std::string(bandwidth / 20, 'x')});
    }
    default: // it starts with a wrong date, which is corrected later
      const auto skew = one_of(rng_, {-1, 1}) * one_of<std::chrono::milliseconds>(rng_, {1min, 1h, 24h});
      add_fault(clock_jump_fault{skew}, began_at_, uniform(rng_, 2s, trouble_phase - began_at_));
      add_fault(crash_fault{}, began_at_, uniform(rng_, 1ms, 1s));
    }
  }

  /// Each has ended, and the cluster has had time to settle, before the next begins. No transfer goes to a
  /// hung disk: that holds up the writes until it times out, so a node never chooses such a successor.
  void add_leader_changes() {
    const bool has_hung_disk = std::ranges::any_of(plan_.faults, &node_fault::is<slow_disk_fault>);
    for (auto at = began_at_ + uniform(rng_, 1s, 3s); at < trouble_phase - 1s; at += uniform(rng_, 6s, 15s))
      if (rng_.bernoulli(0.5))
        add_fault(crash_fault{}, at, uniform(rng_, 1ms, 1s)).targets_leader = true;
      else if (rng_.bernoulli(0.3) && !has_hung_disk)
        add_fault(transfer_fault{}, at, 0s);
  }

  void add_small_clients() {
    for (duration at{0}; at < trouble_phase; at += uniform(rng_, 100ms, 500ms))
      add_request(at, healthy_node(),
                  rng_.bernoulli(0.3) ? command{"GET", "k"}
                                      : command{"SET", "k", fmt::format("v{}", plan_.requests.size())});
  }

 private:
  replica_id healthy_node() {
    return {static_cast<std::uint16_t>((plan_.troubled.value + 1 + rng_.below(2)) % 3)};
  }
  node_fault& add_fault(const node_fault_kind& kind, duration at, duration length) {
    return plan_.faults.emplace_back(
        node_fault{.at = at, .length = length, .targets = {plan_.troubled}, .kind = kind});
  }
  node_fault& add_lasting(const node_fault_kind& kind) {
    return add_fault(kind, began_at_, trouble_phase - began_at_);
  }
  void add_request(duration at, replica_id to, command cmd) {
    plan_.requests.push_back({0, at, first_client, to, std::move(cmd), {}});
  }
  void add_burst(replica_id to, const command& cmd) {
    const auto at = began_at_ + uniform(rng_, 0s, 1s);
    for (auto count = uniform(rng_, std::uint64_t{50}, std::uint64_t{250}); count > 0; --count)
      add_request(at, to, cmd);
  }

  random_source& rng_;
  node_schedule& plan_;
  duration began_at_ = uniform(rng_, 3s, 5s);
};

std::optional<std::string> find_slow_request(const node_cluster& cluster, const node_schedule& plan) {
  const bool has_slow_link = std::ranges::any_of(plan.faults, &node_fault::is<throttle_fault>);
  const auto limit = has_slow_link ? max_wait_behind_slow_link : max_wait;
  for (const auto& request : cluster.requests())
    if (request.last_target != plan.troubled && request.problem != node_cluster::node_has_crashed &&
        request.replied_at.value_or(never) > request.sent_at + limit)
      return fmt::format("one troubled member holds up no other: {} at {}, from {:.3f} s, took over {:g} s",
                         request.mid, to_string(request.last_target),
                         in_seconds(request.sent_at - actors::virtual_epoch), in_seconds(limit));
  return std::nullopt;
}

} // namespace

void use_plain_cluster(node_schedule& plan, random_source& rng, std::size_t nodes) {
  auto& setup = plan.setup;
  setup.replicas = nodes;
  setup.raft.max_uncommitted_entries = actors::node_raft_options().max_uncommitted_entries;
  setup.router = {};
  setup.clock_rates.clear();
  setup.clock_offsets.resize(std::min(setup.clock_offsets.size(), setup.replicas));
  setup.storage_latency = uniform(rng, 0ms, 2ms);
  setup.timeout = cluster_options{}.timeout;
  setup.max_call_time = cluster_options{}.max_call_time;
  plan.troubled = no_replica;
  plan.faults.clear();
  plan.requests.clear();
}

std::optional<std::string> find_wrong_time(const node_cluster& cluster) {
  const auto true_time = [&](instant at) { return cluster.true_wall_time().ms - (cluster.now() - at) / 1ms; };
  for (const auto& entry : cluster.executed_log()) {
    const auto write = entry ? decode_request(*entry) : std::nullopt;
    const auto* const request = write ? cluster.find_request(write->id.mid) : nullptr;
    if (request &&
        (entry->time.ms < true_time(request->sent_at) - max_time_error.count() ||
         entry->time.ms > true_time(request->replied_at.value_or(cluster.now())) + max_time_error.count()))
      return fmt::format("time ignores one wrong clock: the time of {} is off by {} ms", request->mid,
                         entry->time.ms - true_time(request->sent_at));
  }
  return std::nullopt;
}

void sometimes_trouble_one_member(node_schedule& plan) {
  random_source rng(plan.seed, trouble_rng_stream);
  if (!rng.bernoulli(0.25))
    return;
  trouble_planner planner(rng, plan);
  planner.choose_setup();
  planner.add_trouble();
  planner.add_leader_changes();
  planner.add_small_clients();
  sort_and_number(plan.faults);
  sort_and_number(plan.requests);
}

std::vector<std::string> check_progress(const node_cluster& cluster, const node_schedule& plan) {
  std::vector<std::string> violations;
  for (auto violation : {find_slow_request(cluster, plan), find_wrong_time(cluster)})
    if (violation)
      violations.push_back(std::move(*violation));
  if (const auto repeated = cluster.requests_queued_twice(); repeated > 0)
    violations.push_back(fmt::format(
        "nothing is sent again on its way: {} requests were queued behind a copy of themselves", repeated));
  return violations;
}

} // namespace troupe::testkit::chaos
