// The random setup and requests of a chaos run of the course replica, or of the node.

#include "actors/node/node_runtime.hpp"
#include "testkit/cluster/chaos/mistakes.hpp"
#include "testkit/cluster/chaos/random_values.hpp"
#include "testkit/cluster/chaos/sustained_load.hpp"
#include "testkit/cluster/chaos/target.hpp"
#include "testkit/cluster/chaos/troubled_member.hpp"
#include "testkit/cluster/chaos/upgrades.hpp"
#include "testkit/cluster/clients/throwing_store.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

// ---- cluster options

raft::options random_raft_options(random_source& rng) {
  raft::options options;
  options.election_timeout_min = uniform(rng, 100ms, 2s);
  options.election_timeout_max = options.election_timeout_min +
                                 uniform(rng, options.election_timeout_min / 8, options.election_timeout_min);
  options.heartbeat_interval = options.election_timeout_min /
                               static_cast<std::int64_t>(uniform(rng, std::uint64_t{2}, std::uint64_t{8}));
  options.startup_delay = uniform(rng, 0ms, options.election_timeout_min);
  options.lease = rng.bernoulli(0.2) ? 0ms
                                     : uniform(rng, options.election_timeout_min / 2,
                                               options.election_timeout_min * 95 / 100);
  options.retry_min = std::min<duration>(uniform(rng, 1ms, 50ms), options.heartbeat_interval);
  options.commit_notice_delay = rng.bernoulli(0.3) ? 0ms : uniform(rng, 5ms, 200ms);
  options.max_inflight_messages = one_of<std::size_t>(rng, {1, 2, 4, 64});
  options.max_uncommitted_entries = one_of<std::size_t>(rng, {4, 64, 16'384});
  return options;
}

/// Keeps the relative drift within the margin between the lease and the minimum election timeout.
std::vector<std::int64_t> random_clock_rates(random_source& rng, const raft::options& options,
                                             std::size_t replicas) {
  constexpr double max_drift = 0.1;
  const double lease_fraction = options.lease.count() == 0
                                    ? 0.8
                                    : static_cast<double>(options.lease.count()) /
                                          static_cast<double>(options.election_timeout_min.count());
  const double drift = std::min(max_drift, 0.99 * (1 - lease_fraction) / (1 + lease_fraction));
  std::vector<std::int64_t> rates;
  for (std::size_t i = 0; i < replicas; ++i)
    rates.push_back(static_cast<std::int64_t>(1e6 * uniform(rng, 1 - drift, 1 + drift)));
  return rates;
}

cluster_setup random_cluster_setup(std::uint64_t seed, random_source& rng) {
  cluster_setup options;
  options.seed = seed;
  options.wire = wire_format::course_json;
  options.sends_any_command = true;
  options.replicas = rng.bernoulli(0.85) ? one_of<std::size_t>(rng, {2, 3, 3, 3, 4, 5, 5, 5, 7})
                                         : uniform(rng, std::uint64_t{1}, std::uint64_t{9});
  options.raft = random_raft_options(rng);
  options.clock_rates = random_clock_rates(rng, options.raft, options.replicas);
  options.network.delay = uniform(rng, 10us, options.raft.election_timeout_min / 40);
  options.network.jitter = uniform(rng, 0us, 2 * options.network.delay);
  options.client_network = options.network;
  options.transport.max_datagram_bytes = one_of<std::size_t>(rng, {4'096, 16'384, 65'507});
  options.router.snapshot_after_bytes = one_of<std::size_t>(rng, {0, 1'000, 5'000, 50'000});
  options.router.leader_contact_timeout = options.raft.heartbeat_interval;
  options.storage_latency =
      rng.bernoulli(0.3) ? 0us : uniform(rng, 1us, options.raft.election_timeout_min / 20);
  return options;
}

// ---- requests

struct request_mix {
  std::uint64_t clients = 1;
  std::uint64_t keys = 1;
  std::size_t value_bytes = 0; ///< minimum size
  double read_fraction = 0.5;
};

command random_command(random_source& rng, const request_mix& mix, std::size_t number,
                       std::vector<std::string>& written) {
  const auto key = fmt::format("k{}", rng.below(mix.keys));
  if (rng.bernoulli(mix.read_fraction))
    return {"GET", key};
  // Values are unique, so that each read identifies its write.
  auto value = fmt::format("v{}", number);
  value.resize(std::max(value.size(), mix.value_bytes), '.');
  switch (rng.below(8)) {
  case 0:
    return {"DEL", key};
  case 1:
  case 2: {
    const auto expected =
        written.empty() || rng.bernoulli(0.1)
            ? "never written"
            : written[written.size() - 1 - rng.below(std::min<std::size_t>(written.size(), 5))];
    written.push_back(value);
    return {"CAS", key, expected, value};
  }
  case 3:
  case 4:
    return {"APPEND", key, fmt::format("+{}", number)};
  default:
    written.push_back(value);
    return {"SET", key, value};
  }
}

std::vector<planned_request> random_requests(random_source& rng, const schedule& plan) {
  const request_mix mix{uniform(rng, std::uint64_t{1}, std::uint64_t{12}),
                        uniform(rng, std::uint64_t{1}, std::uint64_t{4}),
                        rng.bernoulli(0.2) ? std::size_t{300} : 0,
                        // With few writes, many replicas are up to date and can win an election.
                        rng.bernoulli(0.25) ? 0.95 : uniform(rng, 0.1, 0.8)};
  const auto count = uniform(rng, std::uint64_t{20}, std::uint64_t{400});
  const auto retry_interval =
      uniform(rng, plan.setup.raft.election_timeout_min / 2, 3 * plan.setup.raft.election_timeout_max);
  const double no_retry_fraction = one_of(rng, {0.0, 0.2, 0.5});
  std::vector<duration> times;
  for (std::uint64_t i = 0; i < count; ++i)
    times.push_back(uniform(rng, duration(0), plan.fault_phase));
  std::sort(times.begin(), times.end());
  std::vector<planned_request> all;
  std::vector<std::string> written;
  for (std::size_t i = 0; i < times.size(); ++i) {
    planned_request request;
    request.number = i;
    request.at = times[i];
    request.client = {static_cast<std::uint16_t>(first_client.value + rng.below(mix.clients))};
    request.to = rng.bernoulli(0.8) ? no_replica
                                    : replica_id{static_cast<std::uint16_t>(rng.below(plan.setup.replicas))};
    request.command = random_command(rng, mix, i, written);
    request.retry.retry_after =
        rng.bernoulli(no_retry_fraction) ? 0ms : uniform(rng, retry_interval / 2, retry_interval);
    all.push_back(std::move(request));
  }
  return all;
}

class course_replica final : public target {
 public:
  bool is_server() const override { return false; }

  void choose_setup(random_source& rng, schedule& plan) const override {
    plan.setup = random_cluster_setup(plan.seed, rng);
    plan.fault_phase = uniform(rng, 2s, 20s);
  }
  std::uint64_t choose_fault_limit(random_source& rng, fault_kind, const schedule&) const override {
    return one_of<std::uint64_t>(rng, {0, 1, 3, 10, 30});
  }
  std::vector<planned_request> choose_requests(random_source& rng, const schedule& plan) const override {
    return random_requests(rng, plan);
  }

  run_result run(const schedule& plan, const event_logger& logger, trace::recorder* recorder) const override {
    return run_one_cluster(plan, logger, recorder, make_replica_driver);
  }
  std::string describe(const schedule& plan) const override {
    const auto& options = plan.setup.raft;
    return fmt::format(
        "{} replicas; {} faults and {} requests in {:.3f} s\n"
        "election timeout {:.3f} to {:.3f} s, heartbeat {:.3f} s, lease {:.3f} s, window {}, "
        "clock rates {} ppm\n"
        "network latency {} to {} us, storage latency {} us; max datagram {} bytes; snapshot after {} bytes",
        plan.setup.replicas, plan.faults.size(), plan.requests.size(), in_seconds(plan.fault_phase),
        in_seconds(options.election_timeout_min), in_seconds(options.election_timeout_max),
        in_seconds(options.heartbeat_interval), in_seconds(options.lease), options.max_inflight_messages,
        fmt::join(plan.setup.clock_rates, " "), plan.setup.network.delay.count() / 1000,
        (plan.setup.network.delay + plan.setup.network.jitter).count() / 1000,
        plan.setup.storage_latency.count() / 1000, plan.setup.transport.max_datagram_bytes,
        plan.setup.router.snapshot_after_bytes);
  }
  std::string describe(const planned_request& request) const override {
    return fmt::format("{} {}{}{}", to_string(request.client), to_string(request.command),
                       request.to == no_replica ? "" : fmt::format(" at {}", to_string(request.to)),
                       request.retry.retry_after > duration(0)
                           ? fmt::format(", retry after {:.6f} s", in_seconds(request.retry.retry_after))
                           : ", no retry");
  }
};

/// The Raft options are those of a real node. Only some limits are lower, so that a short run reaches them.
cluster_setup random_node_setup(std::uint64_t seed, random_source& rng) {
  cluster_setup options;
  options.seed = seed;
  options.replicas = one_of<std::size_t>(rng, {1, 2, 3, 3, 3, 3, 4, 5, 5, 7});
  options.durable = true;
  options.make_state = [] { return std::make_unique<throwing_store>(); };
  options.raft = actors::node_raft_options();
  options.raft.max_uncommitted_entries =
      one_of<std::size_t>(rng, {4, 64, options.raft.max_uncommitted_entries});
  options.clock_rates = random_clock_rates(rng, options.raft, options.replicas);
  options.network.delay = uniform(rng, 10us, rng.bernoulli(0.5) ? 1ms : 20ms);
  options.network.jitter = uniform(rng, 0us, 2 * options.network.delay);
  options.router.snapshot_after_bytes =
      one_of<std::size_t>(rng, {1'000, 5'000, 50'000, options.router.snapshot_after_bytes});
  options.storage_latency = rng.bernoulli(0.3) ? 0us : uniform(rng, 1us, 40ms);
  options.timeout = one_of<duration>(rng, {1s, 3s, options.timeout});
  options.max_call_time = one_of<duration>(rng, {100ms, options.max_call_time});
  return options;
}

constexpr std::uint64_t caller_rng_stream = 273;

class key_value_node final : public target {
 public:
  bool is_server() const override { return false; }
  bool has_fault(fault_kind kind) const override {
    using enum fault_kind;
    return kind == stall || kind == reconnect || kind == silence || kind == clock_jump ||
           kind == startup_clock || kind == rollback || kind == upgrade ||
           (!is_server_only(kind) && kind != duplicate);
  }

  schedule generate(std::uint64_t seed, const schedule_options& options) const override {
    auto plan = target::generate(seed, options);
    if (options.faults.empty() && options.fault_phase == duration(0)) {
      sometimes_trouble_one_member(plan);
      sometimes_sustain_load(plan);
    }
    random_source rng(seed, caller_rng_stream);
    for (auto& spec : plan.faults) { // a node has neither links to clients, nor a thread for them
      spec.scope = spec.scope == link_scope::clients ? link_scope::replicas : spec.scope;
      spec.thread = spec.thread == node_thread::clients ? node_thread::router : spec.thread;
      spec.is_of_node = true;
      if (spec.kind == fault_kind::transfer && plan.troubled == no_replica && rng.bernoulli(0.6))
        spec.others = {{static_cast<std::uint16_t>(rng.below(plan.setup.replicas))}};
    }
    const bool has_own_checks = plan.troubled != no_replica || plan.loaded != no_replica;
    if (options.has_upgrades && (options.faults.empty() ? !has_own_checks && rng.bernoulli(0.5)
                                                        : options.faults.contains(fault_kind::upgrade))) {
      plan.setup.previous = {plan.setup.make_state, plan.setup.version++};
      add_upgrades(plan);
      if (rng.bernoulli(0.5))
        add_mistake(plan);
    }
    return plan;
  }
  void choose_setup(random_source& rng, schedule& plan) const override {
    plan.setup = random_node_setup(plan.seed, rng);
    plan.request_timeout = plan.setup.timeout;
    plan.fault_phase = uniform(rng, 2s, 20s);
  }
  std::uint64_t choose_fault_limit(random_source& rng, fault_kind, const schedule&) const override {
    return one_of<std::uint64_t>(rng, {0, 0, 0, 1, 1, 3, 10});
  }
  /// Some requests come in bursts, so that a fault finds several writes of one node in flight. Some reads
  /// throw.
  std::vector<planned_request> choose_requests(random_source& rng, const schedule& plan) const override {
    auto requests = random_requests(rng, plan);
    const double burst_probability = one_of(rng, {0.0, 0.5, 0.9});
    for (std::size_t i = 0; i < requests.size(); ++i) {
      requests[i].retry = {};
      if (i > 0 && rng.bernoulli(burst_probability))
        requests[i].at =
            std::min(requests[i].at, requests[i - 1].at + uniform(rng, 0us, plan.setup.network.delay));
    }
    for (auto& request : requests)
      if (request.command[0] == "GET" && rng.bernoulli(0.05))
        request.command = {throwing_store::throwing_read};
    return requests;
  }

  run_result run(const schedule& plan, const event_logger& logger, trace::recorder* recorder) const override {
    return run_one_cluster(plan, logger, recorder, make_node_driver);
  }
  std::string describe(const schedule& plan) const override {
    const auto& setup = plan.setup;
    return fmt::format(
        "{} nodes{}; {} faults and {} requests in {:.3f} s\n"
        "timeout {:g} s, longest call {:g} s, at most {} uncommitted entries, clock rates {} ppm\n"
        "network latency {} to {} us, storage latency {} us; snapshot after {} bytes",
        setup.replicas,
        plan.troubled != no_replica ? ", of which " + to_string(plan.troubled) + " is troubled"
        : plan.loaded != no_replica ? ", of which " + to_string(plan.loaded) + " is under load"
        : plan.has_mistake          ? ", whose new program has a mistake"
                                    : "",
        plan.faults.size(), plan.requests.size(), in_seconds(plan.fault_phase), in_seconds(setup.timeout),
        in_seconds(setup.max_call_time), setup.raft.max_uncommitted_entries,
        fmt::join(setup.clock_rates, " "), setup.network.delay / 1us,
        (setup.network.delay + setup.network.jitter) / 1us, setup.storage_latency / 1us,
        setup.router.snapshot_after_bytes);
  }
  std::string describe(const planned_request& request) const override {
    return fmt::format("{} {}{}", to_string(request.client), to_string(request.command),
                       request.to == no_replica ? "" : fmt::format(" at {}", to_string(request.to)));
  }
};

} // namespace

const target& node_target() {
  static const key_value_node instance;
  return instance;
}

const target& replica_target() {
  static const course_replica instance;
  return instance;
}

} // namespace troupe::testkit::chaos
