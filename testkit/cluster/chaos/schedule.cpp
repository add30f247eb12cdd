#include "testkit/cluster/chaos/schedule.hpp"

#include "testkit/cluster/chaos/random_values.hpp"
#include "testkit/cluster/chaos/target.hpp"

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
constexpr std::uint64_t space_rng_stream = 207;
constexpr std::uint64_t copy_rng_stream = 270;
constexpr std::uint64_t silence_rng_stream = 271;
constexpr std::uint64_t rollback_rng_stream = 278;

// ---- faults

std::vector<replica_id> random_subset(random_source& rng, std::size_t replicas, std::size_t max) {
  std::vector<replica_id> all;
  for (std::size_t i = 0; i < replicas; ++i)
    all.push_back({static_cast<std::uint16_t>(i)});
  const auto wanted = 1 + rng.below(max);
  while (all.size() > wanted)
    all.erase(all.begin() + static_cast<std::ptrdiff_t>(rng.below(all.size())));
  return all;
}

std::chrono::milliseconds random_skew(random_source& rng) {
  const auto limit = one_of<duration>(rng, {2s, 30s, 48h});
  return std::chrono::floor<std::chrono::milliseconds>(uniform(rng, -limit, limit));
}

void set_server_fault_parameters(random_source& rng, fault& spec, const schedule& plan) {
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
  case fault_kind::unmount:
    spec.targets_leader = false;
    break;
  case fault_kind::silence:
    spec.targets = random_subset(rng, replicas, rng.bernoulli(0.3) ? replicas : 1);
    spec.inbound = rng.bernoulli(0.5);
    spec.length = duration(0);
    break;
  case fault_kind::copy:
    spec.targets = random_subset(rng, replicas, replicas);
    [[fallthrough]];
  default:
    spec.length = duration(0);
    spec.bit = rng.below(UINT64_MAX);
    break;
  }
}

fault random_fault(random_source& rng, fault_kind kind, const schedule& plan) {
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
  case fault_kind::slow_machine:
    spec.targets = random_subset(rng, replicas, rng.bernoulli(0.2) ? replicas : 1);
    for (auto* const time : {&spec.times.apply, &spec.times.read, &spec.times.load})
      *time = uniform(rng, 0ms, one_of<duration>(rng, {10ms, 300ms, 3s}));
    break;
  case fault_kind::transfer:
  case fault_kind::backup:
    spec.length = duration(0);
    spec.targets = random_subset(rng, replicas, 1);
    spec.targets_leader = false;
    break;
  case fault_kind::disk_error:
    spec.targets = random_subset(rng, replicas, rng.bernoulli(0.1) ? replicas : 1);
    spec.steps = uniform(rng, std::uint64_t{1}, std::uint64_t{30});
    spec.bit = rng.below(UINT64_MAX);
    break;
  case fault_kind::small_disk:
    spec.targets = random_subset(rng, replicas, 1);
    if (rng.bernoulli(0.5)) { // all nodes store the same data, so their disks tend to fill together
      spec.targets.clear();
      for (std::size_t i = 0; i < replicas; ++i)
        spec.targets.push_back({static_cast<std::uint16_t>(i)});
      spec.targets_leader = false;
    }
    spec.free_segments = rng.below(1 + one_of<std::uint64_t>(rng, {0, 2, 16}));
    if (rng.bernoulli(0.3)) // long enough for the free space to be used up
      spec.length = uniform(rng, spec.length, plan.fault_phase - spec.at);
    break;
  case fault_kind::membership:
    spec.length = duration(0);
    spec.targets = random_subset(rng, replicas, rng.bernoulli(0.1) ? 2 : 1);
    spec.targets_leader = rng.bernoulli(0.2);
    spec.role =
        one_of(rng, {member_role::voter, member_role::voter, member_role::learner, member_role::none});
    if (plan.target->is_server() &&
        spec.role == member_role::voter) // a server's leader promotes learners by itself
      spec.role = one_of(rng, {member_role::learner, member_role::none});
    break;
  default:
    set_server_fault_parameters(rng, spec, plan);
    break;
  }
  return spec;
}

/// Generates a fault that outlasts the fault phase.
std::optional<fault> random_persistent_fault(random_source& rng, const schedule& plan) {
  const auto minority = (plan.setup.replicas - 1) / 2;
  if (minority == 0 || rng.bernoulli(0.5))
    return std::nullopt;
  const auto kind = plan.target->is_server() && rng.bernoulli(0.4)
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

void add_faults_of_kind(random_source& rng, fault_kind kind, const schedule& plan,
                        const schedule_options& options, std::vector<fault>& all) {
  const auto count = rng.below(plan.target->choose_fault_limit(rng, kind, plan) + 1);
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

std::vector<fault> random_faults(random_source& rng, random_source& membership_rng, const schedule& plan,
                                 const schedule_options& options) {
  std::vector<fault> all;
  for (std::size_t i = 0; i < fault_kind_count; ++i)
    if (const auto kind = static_cast<fault_kind>(i);
        kind != fault_kind::membership && kind != fault_kind::small_disk && kind != fault_kind::copy &&
        kind != fault_kind::silence && (kind != fault_kind::disk_error || plan.setup.durable) &&
        ((kind != fault_kind::upgrade && kind != fault_kind::rollback) || plan.target->is_server()) &&
        plan.target->has_fault(kind))
      add_faults_of_kind(rng, kind, plan, options, all);
  if (auto spec = random_persistent_fault(rng, plan);
      spec && (options.faults.empty() || options.faults.contains(spec->kind)))
    all.push_back(std::move(*spec));
  if (plan.target->has_fault(fault_kind::membership))
    add_faults_of_kind(membership_rng, fault_kind::membership, plan, options, all);
  if (random_source space_rng(plan.seed, space_rng_stream); plan.setup.durable)
    add_faults_of_kind(space_rng, fault_kind::small_disk, plan, options, all);
  if (random_source copy_rng(plan.seed, copy_rng_stream); plan.target->is_server())
    add_faults_of_kind(copy_rng, fault_kind::copy, plan, options, all);
  if (random_source silence_rng(plan.seed, silence_rng_stream); plan.target->has_fault(fault_kind::silence))
    add_faults_of_kind(silence_rng, fault_kind::silence, plan, options, all);
  if (random_source rollback_rng(plan.seed, rollback_rng_stream);
      !plan.target->is_server() && plan.target->has_fault(fault_kind::rollback))
    add_faults_of_kind(rollback_rng, fault_kind::rollback, plan, options, all);
  std::stable_sort(all.begin(), all.end(), [](const fault& a, const fault& b) { return a.at < b.at; });
  for (std::size_t i = 0; i < all.size(); ++i)
    all[i].number = i;
  return all;
}

} // namespace

schedule generate_schedule(std::uint64_t seed, const schedule_options& options) {
  return options.target->generate(seed, options);
}

schedule target::generate(std::uint64_t seed, const schedule_options& options) const {
  random_source setup_rng(seed, setup_rng_stream);
  random_source fault_rng(seed, fault_rng_stream);
  random_source request_rng(seed, request_rng_stream);
  random_source membership_rng(seed, membership_rng_stream);
  schedule plan;
  plan.seed = seed;
  plan.target = this;
  plan.read_consistency = options.read_consistency;
  choose_setup(setup_rng, plan);
  plan.setup.durable = plan.setup.durable || options.durable;
  random_source clock_rng(seed, clock_rng_stream);
  for (std::size_t i = 0; i < plan.setup.replicas; ++i)
    plan.setup.clock_offsets.push_back(uniform(clock_rng, 0ms, 24h));
  random_source snapshot_rng(seed, snapshot_rng_stream);
  plan.setup.router.snapshot_chunk_bytes = one_of<std::size_t>(snapshot_rng, {50, 500, 128 << 10});
  plan.setup.raft.max_cached_bytes = one_of<std::size_t>(snapshot_rng, {0, 4'000, 8 << 20});
  if (options.fault_phase > duration(0))
    plan.fault_phase = options.fault_phase;
  plan.faults = random_faults(fault_rng, membership_rng, plan, options);
  plan.requests = choose_requests(request_rng, plan);
  return plan;
}

} // namespace troupe::testkit::chaos
