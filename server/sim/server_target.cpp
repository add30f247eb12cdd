// The faults of a server chaos run, and its description.

#include "server/sim/server_chaos.hpp"

#include <array>

namespace troupe::testkit::chaos {

/// Servers have more kinds of faults than replicas. At the same rates they would rarely be available.
void add_server_faults(server_schedule& plan, const schedule_options& options) {
  const auto& settings = plan.settings;
  const auto limit = [&](random_source& rng, const server_fault_kind& kind) -> std::uint64_t {
    const auto name = name_of(kind);
    if (name == slow_fsync_fault::name)
      return 0;
    if (name == startup_clock_fault::name || name == server_rollback_fault::name)
      return one_of<std::uint64_t>(rng, {0, 0, 1});
    // Only the founding delay protects a cluster whose listed nodes are all empty.
    const bool has_unlisted = settings.listed_nodes > 0 && settings.listed_nodes < plan.setup.replicas;
    if (name == unmount_fault::name)
      return has_unlisted ? 1 : one_of<std::uint64_t>(rng, {0, 0, 0, 1});
    if (name == server_upgrade_fault::name)
      return settings.version == settings.upgraded_version ? 0 : 4 * plan.setup.replicas;
    if (name == crash_fault::name || name == partition_fault::name || name == one_way_fault::name)
      return one_of<std::uint64_t>(rng, {0, 0, 1, 3, 10});
    return one_of<std::uint64_t>(rng, {0, 0, 0, 1, 4});
  };
  add_random_faults(plan, options, limit, [](random_source& rng) {
    return rng.bernoulli(0.4) ? one_of<server_fault_kind>(rng, {slow_fsync_fault{}, clock_jump_fault{}})
                              : any_persistent_kind<server_fault_kind>(rng);
  });
  for (auto& spec : plan.faults)
    if (auto* const error = std::get_if<disk_error_fault>(&spec.kind))
      error->bit.reset(); // a corrupt server would rejoin, which needs a majority
}

server_schedule generate_server_schedule(std::uint64_t seed, const schedule_options& options,
                                         const std::string& read_consistency) {
  random_source setup_rng(seed, setup_rng_stream), request_rng(seed, request_rng_stream);
  server_schedule plan{seed, read_consistency};
  set_random_server_setup(setup_rng, plan);
  add_server_faults(plan, options);
  plan.requests = random_server_requests(request_rng, plan);
  return plan;
}

std::string server_schedule::describe() const {
  constexpr std::array<std::string_view, 4> origins{"members from the start", "founded",
                                                    "grown from a lone node", "restored from a backup"};
  const auto start = fmt::format("{}, {} listed", origins.at(static_cast<std::size_t>(settings.origin)),
                                 listed_node_count(settings, setup.replicas));
  return fmt::format(
      "{} servers ({}); {} faults and {} requests in {:.3f} s\n"
      "election timeout {:.3f} s, heartbeat {:.3f} s, request timeout {:.3f} s, maxmemory {}, {} reads\n"
      "network latency {} to {} us, storage latency {} us; snapshot after {} bytes{}{}{}",
      setup.replicas, start, faults.size(), requests.size(), in_seconds(fault_phase),
      in_seconds(settings.timeouts.election), in_seconds(settings.timeouts.heartbeat),
      in_seconds(settings.timeouts.request), settings.max_memory, to_string(settings.read_consistency),
      setup.network.delay.count() / 1000, (setup.network.delay + setup.network.jitter).count() / 1000,
      setup.storage_latency.count() / 1000, settings.snapshot_after_bytes,
      settings.scripts_take_time ? "; scripts take time" : "",
      settings.memory_faults.length > 0s ? "; memory runs short" : "",
      settings.preferred_leaders.empty() ? "" : "; preferred leaders");
}

} // namespace troupe::testkit::chaos
