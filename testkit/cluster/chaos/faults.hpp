#pragma once
// The kinds of faults that several programs have. fault.hpp describes their members.
//
// The order of the random draws decides which run a seed gives. So some kinds draw values that they ignore.

#include "testkit/cluster/chaos/fault_generator.hpp"
#include "testkit/cluster/chaos/fault_injector.hpp"

namespace troupe::testkit::chaos {

using replica_list = std::vector<replica_id>;

// ---- processes

/// The targets restart from their storage. On a disk, some lose power in a write, or again in their recovery.
struct crash_fault {
  static constexpr std::string_view name = "crash";
  std::size_t steps = 0;

  std::string describe(const std::string& targets) const { return "crash " + targets; }
  void draw(fault_draft& draft) { draft.pick_several(0.1); }
  void persist() { steps = 0; }
  void hit(const injected_fault& fault, replica_id id) const {
    auto& cluster = fault.cluster;
    if (!fault.setup.durable || fault.number % 2 != 0)
      return cluster.crash(id);
    cluster.crash_in_write(id, 1 + fault.number / 2 % 7);
    const auto& target = cluster.internals().at(id);
    cluster.schedule_at(cluster.now() + 50ms, [&fault, &target, id, incarnation = target.incarnation()] {
      if (fault.is_active && target.incarnation() == incarnation) // the disk has stayed idle
        fault.cluster.crash(id);
    });
  }
  void affect(conditions::machine& machine) const { machine.is_stopped = true; }
  void release(const injected_fault& fault, replica_id id) const {
    fault.cluster.crash(id); // in case the delayed crash has not triggered
    if (fault.setup.durable && fault.number % 3 == 0) {
      fault.cluster.crash_in_write(id, 1 + fault.number / 3 % 9);
      fault.cluster.start(id);
      fault.cluster.crash(id);
    }
    fault.cluster.start(id);
  }
};

/// Like SIGSTOP and SIGCONT.
struct pause_fault {
  static constexpr std::string_view name = "pause";
  std::size_t steps = 0;

  std::string describe(const std::string& targets) const { return "pause " + targets; }
  void draw(fault_draft& draft) { draft.pick_several(0.1); }
  void persist() { steps = 0; }
  void hit(const injected_fault& fault, replica_id id) const {
    if (fault.cluster.running(id))
      fault.cluster.pause(id);
  }
  void affect(conditions::machine& machine) const { machine.is_stopped = true; }
  void release(const injected_fault& fault, replica_id id) const { fault.cluster.resume(id); }
};

struct stall_fault {
  static constexpr std::string_view name = "stall";
  node_thread thread = node_thread::router;
  std::size_t steps = 0;

  std::string describe(const std::string& targets) const {
    return fmt::format("stall the {} thread of {}",
                       std::array{"client", "router", "Raft"}.at(static_cast<std::size_t>(thread)), targets);
  }
  void draw(fault_draft& draft) {
    draft.pick();
    thread = one_of(draft.rng, {node_thread::clients, node_thread::router, node_thread::raft});
  }
  void hit(const injected_fault& fault, replica_id id) const {
    if (fault.cluster.running(id))
      fault.cluster.internals().at(id).stall(thread);
  }
  void release(const injected_fault& fault, replica_id id) const {
    fault.cluster.internals().at(id).end_stall(thread);
  }
};

// ---- the network

/// Drops the messages between the targets and some others in one direction.
struct one_way_fault {
  static constexpr std::string_view name = "one-way";
  bool inbound = false;  ///< to the targets instead of from them
  replica_list others{}; ///< empty: all remaining replicas

  std::string describe(const std::string& targets) const {
    const auto rest = describe_targets(others);
    return inbound ? fmt::format("drop messages to {}{}{}", targets, rest.empty() ? "" : " from ", rest)
                   : fmt::format("drop messages to {} from {}", rest.empty() ? "all others" : rest, targets);
  }
  void draw(fault_draft& draft) {
    const auto max = std::max<std::size_t>(1, draft.setup.replicas - 1);
    inbound = draft.rng.bernoulli(0.5);
    draft.pick(max);
    others = draft.rng.bernoulli(0.5) ? random_subset(draft.rng, draft.setup.replicas, max) : replica_list();
  }
  void persist() { others.clear(); }
  void apply(const replica_list& targets, conditions& now) const { now.cut(targets, others, inbound); }
};

/// Likewise in both directions.
struct partition_fault {
  static constexpr std::string_view name = "partition";
  replica_list others{};

  std::string describe(const std::string& targets) const {
    return "partition " + targets + (others.empty() ? "" : " from " + describe_targets(others));
  }
  void draw(fault_draft& draft) { others = drawn<one_way_fault>(draft).others; }
  void persist() { others.clear(); }
  void apply(const replica_list& targets, conditions& now) const {
    for (const bool inbound : {false, true})
      now.cut(targets, others, inbound);
  }
};

/// Degrades some links. The `Effect` says how.
template <class Effect>
struct link_fault {
  static constexpr std::string_view name = Effect::name;
  link_scope scope = link_scope::replicas;
  Effect effect{};

  std::string describe(const std::string& targets) const {
    return effect.describe() + (scope == link_scope::replicas  ? " between all replicas"
                                : scope == link_scope::clients ? " between replicas and clients"
                                                               : " on links from " + targets);
  }
  void draw(fault_draft& draft) {
    using enum link_scope;
    scope = one_of(draft.rng, {replicas, replicas, clients, from_target});
    draft.pick();
    effect = Effect::from({uniform(draft.rng, 0.01, draft.rng.bernoulli(0.2) ? 1.0 : 0.5),
                           uniform(draft.rng, 1ms, 2 * draft.timeout), 2'000 + draft.rng.below(198'001)});
  }
  void apply(const replica_list& targets, conditions& now) const {
    effect.degrade(now.links(scope, targets.front()));
  }
};

/// The random values from which an effect takes its own.
struct link_draw {
  double probability;
  duration latency;
  std::uint64_t bandwidth;
};

struct message_loss {
  static constexpr std::string_view name = "loss";
  double probability = 0;
  static message_loss from(const link_draw& values) { return {values.probability}; }
  std::string describe() const { return fmt::format("drop {:.1f} %", 100 * probability); }
  void degrade(link_quality& link) const { link.loss = std::max(link.loss, probability); }
};

struct duplication {
  static constexpr std::string_view name = "duplicate";
  double probability = 0;
  static duplication from(const link_draw& values) { return {values.probability}; }
  std::string describe() const { return fmt::format("duplicate {:.1f} %", 100 * probability); }
  void degrade(link_quality& link) const { link.duplicate = std::max(link.duplicate, probability); }
};

/// These reorder messages.
struct latency_spikes {
  static constexpr std::string_view name = "delay";
  double probability = 0;
  duration latency{0};
  static latency_spikes from(const link_draw& values) { return {values.probability, values.latency}; }
  std::string describe() const {
    return fmt::format("delay {:.1f} % by up to {:.6f} s", 100 * probability, in_seconds(latency));
  }
  void degrade(link_quality& link) const {
    link.spike_probability = std::max(link.spike_probability, probability);
    link.max_spike = std::max(link.max_spike, latency);
  }
};

struct bandwidth_limit {
  static constexpr std::string_view name = "throttle";
  std::uint64_t bandwidth = 0; ///< bytes per second
  static bandwidth_limit from(const link_draw& values) { return {values.bandwidth}; }
  std::string describe() const { return fmt::format("throttle to {} bytes/s", bandwidth); }
  void degrade(link_quality& link) const {
    link.bandwidth = link.bandwidth == 0 ? bandwidth : std::min(link.bandwidth, bandwidth);
  }
};

using loss_fault = link_fault<message_loss>;
using duplicate_fault = link_fault<duplication>;
using delay_fault = link_fault<latency_spikes>;
using throttle_fault = link_fault<bandwidth_limit>;

struct reconnect_fault {
  static constexpr std::string_view name = "reconnect";

  std::string describe(const std::string& targets) const {
    return "reset the peer connections of " + targets;
  }
  void draw(fault_draft& draft) { draft.pick_event(); }
  void inject(const injected_fault& fault, auto& nodes) const { nodes.reset_connections(fault); }
};

/// Open peer connections accept bytes and discard them. New ones work.
struct silence_fault {
  static constexpr std::string_view name = "silence";
  static constexpr std::uint64_t rng_stream = 271;
  bool inbound = false;

  std::string describe(const std::string& targets) const {
    return fmt::format("silence the open connections {} {}", inbound ? "to" : "from", targets);
  }
  void draw(fault_draft& draft) {
    draft.pick();
    draft.pick_several(0.3);
    draft.length = 0s;
    inbound = draft.rng.bernoulli(0.5);
  }
  void inject(const injected_fault& fault, auto& nodes) const {
    for (const auto id : fault.targets)
      nodes.silence_connections(id, inbound);
  }
};

// ---- disks

struct slow_disk_fault {
  static constexpr std::string_view name = "slow-disk";
  duration latency{0};

  std::string describe(const std::string& targets) const {
    return fmt::format("set storage latency of {} to {:.6f} s", targets, in_seconds(latency));
  }
  void draw(fault_draft& draft) {
    draft.pick_several(0.2);
    latency = uniform(draft.rng, 1ms, draft.rng.bernoulli(0.3) ? 4 * draft.timeout : draft.timeout / 4);
  }
  void persist() { latency = 1h; }
  void affect(conditions::machine& machine) const {
    machine.storage_latency = std::max(machine.storage_latency, latency);
  }
};

/// A write fails. Some targets then meet a read error or a flipped bit when they restart.
struct disk_error_fault {
  static constexpr std::string_view name = "disk-error";
  static constexpr bool needs_disk = true;
  std::size_t operation = 1;
  std::optional<std::uint64_t> bit{}; ///< selects the damage; empty: none

  std::string describe(const std::string& targets) const {
    return fmt::format("disk of {} fails at operation {}", targets, operation);
  }
  void draw(fault_draft& draft) {
    draft.pick_several(0.1);
    operation = 1 + draft.rng.below(30);
    bit = draft.rng.below(UINT64_MAX);
  }
  void hit(const injected_fault& fault, replica_id id) const { fault.cluster.fail_write(id, operation); }
  void release(const injected_fault& fault, replica_id id) const {
    auto& cluster = fault.cluster;
    cluster.clear_disk_faults(id);
    cluster.crash(id); // in case the write error has not triggered
    if (fault.number % 3 == 0) {
      cluster.fail_reads(id);
      cluster.start(id);
      if (cluster.running(id))
        cluster.internals().add_violation(
            fmt::format("unreadable log prevents startup: {} is running", to_string(id)));
      cluster.clear_disk_faults(id);
    } else if (fault.number % 3 == 1 && bit) {
      cluster.internals().at(id).try_flip_bit(*bit);
    }
    cluster.start(id);
  }
};

struct small_disk_fault {
  static constexpr std::string_view name = "small-disk";
  static constexpr std::uint64_t rng_stream = 207;
  static constexpr bool needs_disk = true;
  std::size_t free_segments = 0;

  std::string describe(const std::string& targets) const {
    return fmt::format("leave {} segments free on the disk of {}", free_segments, targets);
  }
  void draw(fault_draft& draft) {
    draft.pick();
    if (draft.rng.bernoulli(0.5)) { // all nodes store the same data, so their disks tend to fill together
      draft.targets = first_replicas(draft.setup.replicas);
      draft.targets_leader = false;
    }
    free_segments = draft.rng.below(1 + one_of<std::uint64_t>(draft.rng, {0, 2, 16}));
    if (draft.rng.bernoulli(0.3)) // long enough for the free space to be used up
      draft.length = uniform(draft.rng, draft.length, draft.fault_phase - draft.at);
  }
  void hit(const injected_fault& fault, replica_id id) const { fault.cluster.shrink_disk(id, free_segments); }
  void affect(conditions::machine& machine) const { machine.has_small_disk = true; }
};

// ---- wall clocks

struct clock_jump_fault {
  static constexpr std::string_view name = "clock-jump";
  std::chrono::milliseconds skew{0}; ///< how far ahead

  std::string describe(const std::string& targets) const {
    return fmt::format("skew the wall clock of {} by {:.3f} s", targets, in_seconds(skew));
  }
  /// Returns a time of up to a quarter of the fault's length.
  duration draw(fault_draft& draft, bool may_begin_the_run = false) {
    draft.pick();
    draft.pick_several(0.5);
    const auto limit = one_of<duration>(draft.rng, {2s, 30s, 48h});
    skew = std::chrono::floor<std::chrono::milliseconds>(uniform(draft.rng, -limit, limit));
    draft.at = may_begin_the_run && draft.rng.bernoulli(0.3) ? 0s : draft.at;
    draft.length = uniform(draft.rng, 0s, draft.fault_phase - draft.at);
    return uniform(draft.rng, 0s, draft.length / 4);
  }
  void affect(conditions::machine& machine) const { machine.skew += skew; }
};

struct startup_clock_fault {
  static constexpr std::string_view name = "startup-clock";
  clock_jump_fault jump{};
  duration downtime{0};

  std::string describe(const std::string& targets) const {
    return fmt::format("restart all after {:.6f} s, with the wall clock of {} skewed by {:.3f} s",
                       in_seconds(downtime), targets, in_seconds(jump.skew));
  }
  void draw(fault_draft& draft) { downtime = jump.draw(draft, true); }
  void inject(const injected_fault& fault) const {
    for (const auto id : fault.cluster.ids())
      fault.cluster.crash(id);
    fault.cluster.schedule_at(fault.cluster.now() + downtime, [&fault] { fault.cluster.start_all(); });
  }
  void affect(conditions::machine& machine) const { jump.affect(machine); }
};

// ---- leadership and membership

/// Tells Raft directly, even if the target is not fit to lead.
struct transfer_fault {
  static constexpr std::string_view name = "transfer";

  std::string describe(const std::string& targets) const { return "transfer leadership to " + targets; }
  void draw(fault_draft& draft) {
    draft.pick_fixed();
    draft.length = 0s;
  }
  void inject(const injected_fault& fault) const {
    if (const auto leader = fault.cluster.leader(); leader && !fault.cluster.paused(*leader))
      fault.cluster.internals().try_transfer_leadership(*leader, fault.target());
  }
};

/// Lets the leader propose a configuration.
struct membership_fault {
  static constexpr std::string_view name = "membership";
  static constexpr std::uint64_t rng_stream = 206;
  member_role role = member_role::voter; ///< the targets' new one

  std::string describe(const std::string& targets) const {
    const auto who = targets.starts_with(the_leader) ? "itself" : targets;
    return role == member_role::none ? "the leader removes " + who
                                     : fmt::format("the leader makes {} a {}", who,
                                                   role == member_role::voter ? "voter" : "learner");
  }
  void draw(fault_draft& draft) {
    using enum member_role;
    draft.length = 0s;
    draft.pick(draft.rng.bernoulli(0.1) ? 2 : 1);
    draft.targets_leader = draft.rng.bernoulli(0.2);
    role = one_of(draft.rng, {voter, voter, learner, none});
  }
  void inject(const injected_fault& fault) const {
    auto& cluster = fault.cluster;
    if (const auto leader = cluster.leader(); leader && !cluster.paused(*leader))
      cluster.internals().try_reconfigure(*leader, with_role(cluster.members(*leader), fault.targets, role));
  }
};

/// The kinds that every program has, with its further faults of links, and then its other ones. Kinds that
/// share a stream are drawn in this order.
template <class... Links>
struct common_faults {
  template <class... Own>
  using with = std::variant<crash_fault, pause_fault, partition_fault, one_way_fault, loss_fault, Links...,
                            delay_fault, throttle_fault, transfer_fault, slow_disk_fault, disk_error_fault,
                            small_disk_fault, Own...>;
};

/// Chooses a common kind that can outlast the fault phase.
template <class Kind>
Kind any_persistent_kind(random_source& rng) {
  return one_of<Kind>(rng,
                      {crash_fault{}, pause_fault{}, partition_fault{}, one_way_fault{}, slow_disk_fault{}});
}

} // namespace troupe::testkit::chaos
