#pragma once
// Draws the faults of a schedule.

#include "testkit/cluster/api/members.hpp"
#include "testkit/cluster/chaos/random_values.hpp"
#include "testkit/cluster/chaos/schedule.hpp"

#include <map>

namespace troupe::testkit::chaos {

using namespace std::chrono_literals;

// Separate RNG streams, so that a change to one part of the schedule leaves the others unchanged.
inline constexpr std::uint64_t setup_rng_stream = 201, fault_rng_stream = 202, request_rng_stream = 203,
                               clock_rng_stream = 204, snapshot_rng_stream = 205;

/// Returns from 1 to `max` of the replicas.
inline std::vector<replica_id> random_subset(random_source& rng, std::size_t replicas, std::size_t max) {
  auto all = first_replicas(replicas);
  for (const auto wanted = 1 + rng.below(max); all.size() > wanted;)
    all.erase(all.begin() + static_cast<std::ptrdiff_t>(rng.below(all.size())));
  return all;
}

/// A fault while it is drawn. It begins with a random time and length. Its kind picks the targets, and may
/// change the rest.
struct fault_draft {
  random_source& rng;
  const cluster_setup& setup;
  duration fault_phase;
  duration timeout = setup.raft.election_timeout_max;
  duration at = uniform(rng, 0s, fault_phase);
  duration length = std::min(uniform(rng, 1ms, rng.bernoulli(0.5) ? timeout : 4 * timeout), fault_phase - at);
  bool targets_leader = rng.bernoulli(0.5);
  std::vector<replica_id> targets{};

  void pick(std::size_t max = 1) { targets = random_subset(rng, setup.replicas, max); }
  /// Picks one target, or with this probability any number.
  void pick_several(double probability) { pick(rng.bernoulli(probability) ? setup.replicas : 1); }
  /// Picks one target, which the leader does not replace.
  void pick_fixed() {
    pick();
    targets_leader = false;
  }
  /// Makes it an event at up to `max` targets, and returns a random value.
  std::uint64_t pick_event(std::size_t max = 1) {
    pick(max);
    length = 0s;
    return rng.below(UINT64_MAX);
  }
};

/// Draws a fault of another kind, from which the caller takes its parameters.
template <class K>
K drawn(fault_draft& draft) {
  K kind;
  kind.draw(draft);
  return kind;
}

template <class Kind>
fault<Kind> random_fault(random_source& rng, const cluster_setup& setup, duration fault_phase, Kind kind) {
  fault_draft draft{rng, setup, fault_phase};
  if (rng.bernoulli(0.3)) // too short for the peers to detect
    draft.length = std::min(draft.length, uniform(rng, 1ms, draft.timeout / 10));
  const auto draw = [&](auto& any) {
    if constexpr (requires { any.draw(draft); })
      any.draw(draft);
    if constexpr (requires { any.steps; })
      any.steps = rng.bernoulli(0.5) ? 0 : 1 + rng.below(40);
  };
  std::visit(draw, kind);
  return {0, draft.at, draft.length, std::move(draft.targets), draft.targets_leader, false, std::move(kind)};
}

/// Gives half of the runs a fault of a minority that outlasts the fault phase.
void add_persistent_fault(random_source& rng, auto& plan, const schedule_options& options, auto choose_kind) {
  const auto minority = (plan.setup.replicas - 1) / 2;
  if (minority == 0 || rng.bernoulli(0.5))
    return;
  auto spec = random_fault(rng, plan.setup, plan.fault_phase, choose_kind(rng));
  spec.persistent = true;
  spec.length = plan.fault_phase - spec.at;
  spec.targets = random_subset(rng, plan.setup.replicas, minority);
  const auto persist = [](auto& any) {
    if constexpr (requires { any.persist(); })
      any.persist();
  };
  std::visit(persist, spec.kind);
  if (options.allows(name_of(spec)))
    plan.faults.push_back(std::move(spec));
}

/// Completes a plan that has its seed, its setup and a fault phase, except for the requests.
/// @param limit  of a source and a kind: the most faults of that kind in this run. It should vary between
///               runs (swarm testing): a run dominated by one kind finds bugs that an even mix hides
/// @param choose_persistent  of a source: the kind of the fault that outlasts the fault phase
void add_random_faults(auto& plan, const schedule_options& options, auto limit, auto choose_persistent) {
  using kind_type = decltype(plan.faults.front().kind);
  random_source clock_rng(plan.seed, clock_rng_stream), snapshot_rng(plan.seed, snapshot_rng_stream);
  for (std::size_t i = 0; i < plan.setup.replicas; ++i)
    plan.setup.clock_offsets.push_back(uniform(clock_rng, 0ms, 24h));
  plan.setup.router.snapshot_chunk_bytes = one_of<std::size_t>(snapshot_rng, {50, 500, 128 << 10});
  plan.setup.raft.max_cached_bytes = one_of<std::size_t>(snapshot_rng, {0, 4'000, 8 << 20});
  if (options.fault_phase > 0s)
    plan.fault_phase = options.fault_phase;

  std::map<std::uint64_t, std::vector<kind_type>> streams;
  for (const auto& kind : all_kinds<kind_type>())
    visit_kind(kind, [&]<class K>(const K&) {
      if constexpr (requires { K::rng_stream; })
        streams[K::rng_stream].push_back(kind);
      else if constexpr (requires { &K::draw; })
        streams[fault_rng_stream].push_back(kind);
    });
  for (const auto& [stream, kinds] : streams) {
    random_source rng(plan.seed, stream);
    for (const auto& kind : kinds)
      for (auto n = plan.setup.durable || !needs_disk(kind) ? rng.below(limit(rng, kind) + 1) : 0; n > 0;
           --n) {
        auto spec = random_fault(rng, plan.setup, plan.fault_phase, kind);
        // Faults that coincide or follow each other closely find the most bugs.
        if (!plan.faults.empty() && rng.bernoulli(0.3)) {
          const auto other_at = rng.pick(plan.faults).at;
          spec.at = std::min(other_at + uniform(rng, 0us, 20 * plan.setup.network.delay),
                             plan.fault_phase - spec.length);
        }
        if (options.allows(name_of(kind)))
          plan.faults.push_back(std::move(spec));
      }
    if (stream == fault_rng_stream)
      add_persistent_fault(rng, plan, options, choose_persistent);
  }
  sort_and_number(plan.faults);
}

} // namespace troupe::testkit::chaos
