// The random setup and requests of a chaos run of the course replica, or of the node.

#include "actors/node/node_runtime.hpp"
#include "testkit/cluster/chaos/node_chaos.hpp"
#include "testkit/cluster/chaos/replica_chaos.hpp"
#include "testkit/cluster/chaos/troubled_member.hpp"
#include "testkit/cluster/clients/throwing_store.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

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

std::vector<planned_request> random_requests(random_source& rng, const auto& plan) {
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

/// Some requests come in bursts, so that a fault finds several writes of one node in flight. Some reads
/// throw.
std::vector<planned_request> random_node_requests(const node_schedule& plan) {
  random_source rng(plan.seed, request_rng_stream);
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

/// A node has neither links to clients, nor a thread for them. It can be asked for a transfer.
void adapt_to_nodes(random_source& rng, node_schedule& plan) {
  const auto adapt = [](auto& kind) {
    if constexpr (requires { kind.scope; })
      kind.scope = kind.scope == link_scope::clients ? link_scope::replicas : kind.scope;
    if constexpr (requires { kind.thread; })
      kind.thread = kind.thread == node_thread::clients ? node_thread::router : kind.thread;
  };
  for (auto& spec : plan.faults) {
    std::visit(adapt, spec.kind);
    if (spec.is<transfer_fault>() && plan.troubled == no_replica && rng.bernoulli(0.6))
      spec.kind = transfer_call_fault{{static_cast<std::uint16_t>(rng.below(plan.setup.replicas))}};
  }
}

} // namespace

replica_schedule generate_replica_schedule(std::uint64_t seed, const schedule_options& options,
                                           bool durable) {
  random_source setup_rng(seed, setup_rng_stream), request_rng(seed, request_rng_stream);
  replica_schedule plan{seed, random_cluster_setup(seed, setup_rng), uniform(setup_rng, 2s, 20s)};
  plan.setup.durable = durable;
  const auto limit = [](random_source& rng, const auto&) {
    return one_of<std::uint64_t>(rng, {0, 1, 3, 10, 30});
  };
  add_random_faults(plan, options, limit, any_persistent_kind<replica_fault_kind>);
  plan.requests = random_requests(request_rng, plan);
  return plan;
}

std::string replica_schedule::describe() const {
  const auto& options = setup.raft;
  return fmt::format(
      "{} replicas; {} faults and {} requests in {:.3f} s\n"
      "election timeout {:.3f} to {:.3f} s, heartbeat {:.3f} s, lease {:.3f} s, window {}, "
      "clock rates {} ppm\n"
      "network latency {} to {} us, storage latency {} us; max datagram {} bytes; snapshot after {} bytes",
      setup.replicas, faults.size(), requests.size(), in_seconds(fault_phase),
      in_seconds(options.election_timeout_min), in_seconds(options.election_timeout_max),
      in_seconds(options.heartbeat_interval), in_seconds(options.lease), options.max_inflight_messages,
      fmt::join(setup.clock_rates, " "), setup.network.delay.count() / 1000,
      (setup.network.delay + setup.network.jitter).count() / 1000, setup.storage_latency.count() / 1000,
      setup.transport.max_datagram_bytes, setup.router.snapshot_after_bytes);
}

std::string replica_schedule::describe(const planned_request& request) {
  const auto retry_after = request.retry.retry_after;
  return node_schedule::describe(request) +
         (retry_after > 0s ? fmt::format(", retry after {:.6f} s", in_seconds(retry_after)) : ", no retry");
}

node_schedule generate_node_schedule(std::uint64_t seed, const schedule_options& options, bool has_upgrades) {
  constexpr std::uint64_t caller_rng_stream = 273;
  random_source setup_rng(seed, setup_rng_stream), rng(seed, caller_rng_stream);
  node_schedule plan{seed, random_node_setup(seed, setup_rng), uniform(setup_rng, 2s, 20s)};
  const auto limit = [](random_source& any, const auto&) {
    return one_of<std::uint64_t>(any, {0, 0, 0, 1, 1, 3, 10});
  };
  add_random_faults(plan, options, limit, any_persistent_kind<node_fault_kind>);
  plan.requests = random_node_requests(plan);
  if (options.faults.empty() && options.fault_phase == 0s) {
    sometimes_trouble_one_member(plan);
    sometimes_sustain_load(plan);
  }
  adapt_to_nodes(rng, plan);
  const bool has_own_checks = plan.troubled != no_replica || plan.loaded != no_replica;
  if (has_upgrades && (options.faults.empty() ? !has_own_checks && rng.bernoulli(0.5)
                                              : options.allows(node_upgrade_fault::name))) {
    plan.setup.previous = {plan.setup.make_state, plan.setup.version++};
    add_upgrades(plan);
    if (rng.bernoulli(0.5))
      add_mistake(plan);
  }
  return plan;
}

std::string node_schedule::describe() const {
  return fmt::format(
      "{} nodes{}; {} faults and {} requests in {:.3f} s\n"
      "timeout {:g} s, longest call {:g} s, at most {} uncommitted entries, clock rates {} ppm\n"
      "network latency {} to {} us, storage latency {} us; snapshot after {} bytes",
      setup.replicas,
      troubled != no_replica ? ", of which " + to_string(troubled) + " is troubled"
      : loaded != no_replica ? ", of which " + to_string(loaded) + " is under load"
      : has_mistake          ? ", whose new program has a mistake"
                             : "",
      faults.size(), requests.size(), in_seconds(fault_phase), in_seconds(setup.timeout),
      in_seconds(setup.max_call_time), setup.raft.max_uncommitted_entries, fmt::join(setup.clock_rates, " "),
      setup.network.delay / 1us, (setup.network.delay + setup.network.jitter) / 1us,
      setup.storage_latency / 1us, setup.router.snapshot_after_bytes);
}

std::string node_schedule::describe(const planned_request& request) {
  return fmt::format("{} {}{}", to_string(request.client),
                     request.command.empty() ? "acts" : to_string(request.command),
                     request.to == no_replica ? "" : fmt::format(" at {}", to_string(request.to)));
}

} // namespace troupe::testkit::chaos
