#include "testkit/cluster/chaos/schedule.hpp"

#include "testkit/cluster/chaos/random_values.hpp"
#include "testkit/cluster/command_generator.hpp"
#include "testkit/cluster/server/server_chaos.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

// Separate RNG streams, so that a change to one part of the schedule leaves the others unchanged.
constexpr std::uint64_t setup_rng_stream = 201;
constexpr std::uint64_t fault_rng_stream = 202;
constexpr std::uint64_t request_rng_stream = 203;
constexpr std::uint64_t clock_rng_stream = 204;
constexpr std::uint64_t snapshot_rng_stream = 205;
constexpr std::uint64_t membership_rng_stream = 206;

// ---- cluster options

raft::options random_raft_options(store::random_source& rng) {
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
std::vector<std::int64_t> random_clock_rates(store::random_source& rng, const raft::options& options,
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

cluster_options random_cluster_options(std::uint64_t seed, store::random_source& rng) {
  cluster_options options;
  options.seed = seed;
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

// ---- faults

std::vector<replica_id> random_subset(store::random_source& rng, std::size_t replicas, std::size_t max) {
  std::vector<replica_id> all;
  for (std::size_t i = 0; i < replicas; ++i)
    all.push_back({static_cast<std::uint16_t>(i)});
  const auto wanted = 1 + rng.below(max);
  while (all.size() > wanted)
    all.erase(all.begin() + static_cast<std::ptrdiff_t>(rng.below(all.size())));
  return all;
}

std::chrono::milliseconds random_skew(store::random_source& rng) {
  const auto limit = one_of<duration>(rng, {2s, 30s, 48h});
  return std::chrono::floor<std::chrono::milliseconds>(uniform(rng, -limit, limit));
}

void set_server_fault_parameters(store::random_source& rng, fault& spec, const schedule& plan) {
  const auto replicas = plan.setup.replicas;
  spec.targets = random_subset(rng, replicas, 1);
  switch (spec.kind) {
  case fault_kind::stall:
    spec.thread = one_of(rng, {node_thread::clients, node_thread::router, node_thread::raft});
    spec.steps = rng.bernoulli(0.5) ? 0 : uniform(rng, std::uint64_t{1}, std::uint64_t{40});
    break;
  case fault_kind::clock_jump:
  case fault_kind::startup_clock:
    spec.targets = random_subset(rng, replicas, rng.bernoulli(0.5) ? replicas : 1);
    spec.skew = random_skew(rng);
    spec.at = spec.kind == fault_kind::startup_clock && rng.bernoulli(0.3) ? 0s : spec.at;
    spec.length = uniform(rng, 0s, plan.fault_phase - spec.at);
    spec.latency = uniform(rng, 0s, spec.length / 4);
    break;
  case fault_kind::slow_fsync:
    spec.targets_leader = false;
    spec.latency =
        uniform(rng, plan.setup.raft.election_timeout_min / 2, 2 * plan.setup.raft.election_timeout_min);
    break;
  case fault_kind::rollback:
    spec.targets_leader = false;
    break;
  default:
    spec.length = duration(0);
    spec.bit = rng.below(UINT64_MAX);
    break;
  }
}

fault random_fault(store::random_source& rng, fault_kind kind, const schedule& plan) {
  const auto replicas = plan.setup.replicas;
  const auto timeout = plan.setup.raft.election_timeout_max;
  fault spec;
  spec.kind = kind;
  spec.at = uniform(rng, duration(0), plan.fault_phase);
  spec.length = std::min<duration>(uniform(rng, 1ms, rng.bernoulli(0.5) ? timeout : 4 * timeout),
                                   plan.fault_phase - spec.at);
  spec.targets_leader = rng.bernoulli(0.5);
  if (rng.bernoulli(0.3)) // too short for the peers to detect
    spec.length = std::min(spec.length, uniform(rng, 1ms, timeout / 10));
  switch (kind) {
  case fault_kind::crash:
  case fault_kind::pause:
    spec.targets = random_subset(rng, replicas, rng.bernoulli(0.1) ? replicas : 1);
    spec.steps = rng.bernoulli(0.5) ? 0 : uniform(rng, std::uint64_t{1}, std::uint64_t{40});
    break;
  case fault_kind::slow_disk:
    spec.targets = random_subset(rng, replicas, rng.bernoulli(0.2) ? replicas : 1);
    spec.latency = uniform(rng, 1ms, rng.bernoulli(0.3) ? 4 * timeout : timeout / 4);
    break;
  case fault_kind::partition:
  case fault_kind::one_way:
    spec.inbound = rng.bernoulli(0.5);
    spec.targets = random_subset(rng, replicas, std::max<std::size_t>(1, replicas - 1));
    if (rng.bernoulli(0.5))
      spec.others = random_subset(rng, replicas, std::max<std::size_t>(1, replicas - 1));
    break;
  case fault_kind::loss:
  case fault_kind::duplicate:
  case fault_kind::delay:
  case fault_kind::throttle:
    spec.scope = one_of(
        rng, {link_scope::replicas, link_scope::replicas, link_scope::clients, link_scope::from_target});
    spec.targets = random_subset(rng, replicas, 1);
    spec.probability = uniform(rng, 0.01, rng.bernoulli(0.2) ? 1.0 : 0.5);
    spec.latency = uniform(rng, 1ms, 2 * timeout);
    spec.bandwidth = uniform(rng, std::uint64_t{2'000}, std::uint64_t{200'000});
    break;
  case fault_kind::transfer:
    spec.length = duration(0);
    spec.targets = random_subset(rng, replicas, 1);
    spec.targets_leader = false;
    break;
  case fault_kind::disk_error:
    spec.targets = random_subset(rng, replicas, rng.bernoulli(0.1) ? replicas : 1);
    spec.steps = uniform(rng, std::uint64_t{1}, std::uint64_t{30});
    spec.bit = rng.below(UINT64_MAX);
    break;
  case fault_kind::membership:
    spec.length = duration(0);
    spec.targets = random_subset(rng, replicas, rng.bernoulli(0.1) ? 2 : 1);
    spec.targets_leader = rng.bernoulli(0.2);
    spec.role =
        one_of(rng, {member_role::voter, member_role::voter, member_role::learner, member_role::none});
    if (plan.server && spec.role == member_role::voter) // a server's leader promotes learners by itself
      spec.role = one_of(rng, {member_role::learner, member_role::none});
    break;
  default:
    set_server_fault_parameters(rng, spec, plan);
    break;
  }
  return spec;
}

/// Generates a fault that outlasts the fault phase.
std::optional<fault> random_persistent_fault(store::random_source& rng, const schedule& plan) {
  const auto minority = (plan.setup.replicas - 1) / 2;
  if (minority == 0 || rng.bernoulli(0.5))
    return std::nullopt;
  const auto kind = plan.server && rng.bernoulli(0.4)
                        ? one_of(rng, {fault_kind::slow_fsync, fault_kind::clock_jump})
                        : one_of(rng, {fault_kind::crash, fault_kind::pause, fault_kind::partition,
                                       fault_kind::one_way, fault_kind::slow_disk});
  auto spec = random_fault(rng, kind, plan);
  spec.persistent = true;
  spec.length = plan.fault_phase - spec.at;
  spec.steps = 0;
  spec.targets = random_subset(rng, plan.setup.replicas, minority);
  spec.others.clear();
  if (kind == fault_kind::slow_disk)
    spec.latency = 1h;
  return spec;
}

/// The maximum number of faults of one kind in this run. It varies between runs (swarm testing): a run
/// dominated by one kind finds bugs that an even mix hides.
std::uint64_t random_fault_limit(store::random_source& rng, fault_kind kind, const schedule& plan) {
  if (!plan.server)
    return one_of<std::uint64_t>(rng, {0, 1, 3, 10, 30});
  // Servers have more kinds of faults. At the same rates they would rarely be available.
  switch (kind) {
  case fault_kind::slow_fsync:
    return 0; // always persistent
  case fault_kind::startup_clock:
  case fault_kind::rollback:
    return one_of<std::uint64_t>(rng, {0, 0, 1});
  case fault_kind::upgrade:
    return plan.server->version == store::latest_command_version ? 0 : 4 * plan.setup.replicas;
  case fault_kind::crash:
  case fault_kind::partition:
  case fault_kind::one_way:
    return one_of<std::uint64_t>(rng, {0, 0, 1, 3, 10});
  default:
    return one_of<std::uint64_t>(rng, {0, 0, 0, 1, 4});
  }
}

void add_faults_of_kind(store::random_source& rng, fault_kind kind, const schedule& plan,
                        const schedule_options& options, std::vector<fault>& all) {
  const auto count = rng.below(random_fault_limit(rng, kind, plan) + 1);
  for (std::uint64_t n = 0; n < count; ++n) {
    auto spec = random_fault(rng, kind, plan);
    // Faults that coincide or follow each other closely find the most bugs.
    if (!all.empty() && rng.bernoulli(0.3)) {
      const auto other_at = all[rng.below(all.size())].at;
      spec.at = std::min(other_at + uniform(rng, 0us, 20 * plan.setup.network.delay),
                         plan.fault_phase - spec.length);
    }
    if (options.faults.empty() || options.faults.contains(kind))
      all.push_back(spec);
  }
}

std::vector<fault> random_faults(store::random_source& rng, store::random_source& membership_rng,
                                 const schedule& plan, const schedule_options& options) {
  std::vector<fault> all;
  for (std::size_t i = 0; i < fault_kind_count; ++i)
    if (const auto kind = static_cast<fault_kind>(i);
        kind != fault_kind::membership && (kind != fault_kind::disk_error || plan.setup.durable) &&
        (plan.server || !is_server_only(kind)))
      add_faults_of_kind(rng, kind, plan, options, all);
  if (auto spec = random_persistent_fault(rng, plan);
      spec && (options.faults.empty() || options.faults.contains(spec->kind)))
    all.push_back(std::move(*spec));
  add_faults_of_kind(membership_rng, fault_kind::membership, plan, options, all);
  std::stable_sort(all.begin(), all.end(), [](const fault& a, const fault& b) { return a.at < b.at; });
  for (std::size_t i = 0; i < all.size(); ++i)
    all[i].number = i;
  return all;
}

// ---- requests

struct request_mix {
  std::uint64_t clients = 1;
  std::uint64_t keys = 1;
  std::size_t value_bytes = 0; ///< minimum size
  double read_fraction = 0.5;
};

command random_command(store::random_source& rng, const request_mix& mix, std::size_t number,
                       std::vector<std::string>& written) {
  if (rng.bernoulli(0.1)) {
    const auto args = command_generator(rng.below(UINT64_MAX)).generate(*rng.pick(replayable_commands()));
    return command(std::vector<std::string_view>(args.begin(), args.end()));
  }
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
    return {"SET", key, value, "IFEQ", expected, "GET"};
  }
  case 3:
  case 4:
    return {"APPEND", key, fmt::format("+{}", number)};
  default:
    written.push_back(value);
    return {"SET", key, value};
  }
}

std::vector<planned_request> random_requests(store::random_source& rng, const schedule& plan) {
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

} // namespace

schedule generate_schedule(std::uint64_t seed, const schedule_options& options) {
  store::random_source setup_rng(seed, setup_rng_stream);
  store::random_source fault_rng(seed, fault_rng_stream);
  store::random_source request_rng(seed, request_rng_stream);
  store::random_source membership_rng(seed, membership_rng_stream);
  schedule plan;
  plan.seed = seed;
  if (options.server)
    set_random_server_setup(setup_rng, plan);
  else
    plan.setup = random_cluster_options(seed, setup_rng);
  plan.setup.durable = options.durable || options.server;
  store::random_source clock_rng(seed, clock_rng_stream);
  for (std::size_t i = 0; i < plan.setup.replicas; ++i)
    plan.setup.clock_offsets.push_back(uniform(clock_rng, 0ms, 24h));
  store::random_source snapshot_rng(seed, snapshot_rng_stream);
  plan.setup.router.snapshot_chunk_bytes = one_of<std::size_t>(snapshot_rng, {50, 500, 128 << 10});
  plan.setup.raft.max_cached_bytes = one_of<std::size_t>(snapshot_rng, {0, 4'000, 8 << 20});
  plan.fault_phase = uniform(setup_rng, 2s, options.server ? 12s : 20s);
  if (options.fault_phase > duration(0))
    plan.fault_phase = options.fault_phase;
  plan.faults = random_faults(fault_rng, membership_rng, plan, options);
  plan.requests =
      options.server ? random_server_requests(request_rng, plan) : random_requests(request_rng, plan);
  return plan;
}

} // namespace troupe::testkit::chaos
