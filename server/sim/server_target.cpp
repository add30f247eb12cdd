#include "server/sim/shards/sharded_chaos.hpp"
#include "testkit/cluster/chaos/random_values.hpp"

#include <fmt/format.h>

#include <array>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

constexpr std::array<std::string_view, 24> workload_names{
    "pipeline",      "local commands", "counter",     "lock",      "read and write", "watch",
    "stale reads",   "scripts",        "slow script", "produce",   "consume",        "wait forever",
    "pause clients", "publish",        "subscribe",   "cache",     "slow reader",    "oversized command",
    "permissions",   "revocation",     "repeat",      "read back", "job queue",      "disconnect"};
static_assert(workload_names.size() == static_cast<std::size_t>(workload_kind::disconnect) + 1);

std::string abbreviate(const command& request) {
  constexpr std::size_t max_bytes = 1'000, shown_bytes = 40;
  const auto text = to_string(request);
  return text.size() <= max_bytes ? text
                                  : fmt::format("{}... ({} bytes)", text.substr(0, shown_bytes), text.size());
}

class redis_server final : public target {
 public:
  bool is_server() const override { return true; }

  schedule generate(std::uint64_t seed, const schedule_options& options) const override {
    return options.shards > 0 ? generate_sharded_schedule(seed, options) : target::generate(seed, options);
  }
  void choose_setup(random_source& rng, schedule& plan) const override {
    set_random_server_setup(rng, plan);
    plan.setup.durable = true;
    plan.request_timeout = settings_of(plan).timeouts.request;
    plan.fault_phase = uniform(rng, 2s, 12s);
    if (settings_of(plan).origin == cluster_origin::founding)
      plan.fault_phase += settings_of(plan).founding_delay;
    constexpr std::uint64_t memory_rng_stream = 353;
    if (random_source choice(plan.seed, memory_rng_stream); choice.bernoulli(0.3))
      std::any_cast<server_settings&>(plan.settings).memory_faults = {
          plan.fault_phase, one_of<duration>(choice, {5ms, 200ms, 2'000ms}), choice.below(UINT32_MAX)};
  }
  /// Servers have more kinds of faults than replicas. At the same rates they would rarely be available.
  std::uint64_t choose_fault_limit(random_source& rng, fault_kind kind, const schedule& plan) const override {
    switch (kind) {
    case fault_kind::slow_fsync:
      return 0; // always persistent
    case fault_kind::startup_clock:
    case fault_kind::rollback:
      return one_of<std::uint64_t>(rng, {0, 0, 1});
    case fault_kind::unmount: // only the founding delay protects a cluster whose listed nodes are all empty
      if (settings_of(plan).listed_nodes > 0 && settings_of(plan).listed_nodes < plan.setup.replicas)
        return 1;
      return one_of<std::uint64_t>(rng, {0, 0, 0, 1});
    case fault_kind::upgrade:
      return settings_of(plan).version == settings_of(plan).upgraded_version ? 0 : 4 * plan.setup.replicas;
    case fault_kind::crash:
    case fault_kind::partition:
    case fault_kind::one_way:
      return one_of<std::uint64_t>(rng, {0, 0, 1, 3, 10});
    default:
      return one_of<std::uint64_t>(rng, {0, 0, 0, 1, 4});
    }
  }
  std::vector<planned_request> choose_requests(random_source& rng, const schedule& plan) const override {
    return random_server_requests(rng, plan);
  }

  run_result run(const schedule& plan, const event_logger& logger, trace::recorder* recorder) const override {
    return run_one_cluster(plan, logger, recorder, make_server_driver);
  }
  std::string describe(const schedule& plan) const override {
    const auto& server = settings_of(plan);
    constexpr std::array<std::string_view, 4> origins{"members from the start", "founded",
                                                      "grown from a lone node", "restored from a backup"};
    const auto start = fmt::format("{}, {} listed", origins.at(static_cast<std::size_t>(server.origin)),
                                   listed_node_count(server, plan.setup.replicas));
    return fmt::format(
        "{} servers ({}); {} faults and {} requests in {:.3f} s\n"
        "election timeout {:.3f} s, heartbeat {:.3f} s, request timeout {:.3f} s, maxmemory {}, {} reads\n"
        "network latency {} to {} us, storage latency {} us; snapshot after {} bytes{}{}{}",
        plan.setup.replicas, start, plan.faults.size(), plan.requests.size(), in_seconds(plan.fault_phase),
        in_seconds(server.timeouts.election), in_seconds(server.timeouts.heartbeat),
        in_seconds(server.timeouts.request), server.max_memory, to_string(server.read_consistency),
        plan.setup.network.delay.count() / 1000,
        (plan.setup.network.delay + plan.setup.network.jitter).count() / 1000,
        plan.setup.storage_latency.count() / 1000, server.snapshot_after_bytes,
        server.scripts_take_time ? "; scripts take time" : "",
        server.memory_faults.length > 0s ? "; memory runs short" : "",
        server.preferred_leaders.empty() ? "" : "; preferred leaders");
  }
  std::string describe(const planned_request& request) const override {
    const auto& workload = workload_of(request);
    auto text = fmt::format("{} on {}", workload_names.at(static_cast<std::size_t>(workload.kind)),
                            to_string(request.to));
    for (const auto& next : workload.pipeline)
      text += fmt::format("{} {}", &next == &workload.pipeline.front() ? ':' : ';', abbreviate(next));
    return text;
  }
};

} // namespace

const target& server_target() {
  static const redis_server instance;
  return instance;
}

} // namespace troupe::testkit::chaos
