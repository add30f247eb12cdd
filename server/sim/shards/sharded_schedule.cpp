// The random setup, faults and requests of a sharded chaos run.

#include "server/sim/shards/sharded_chaos.hpp"
#include "testkit/cluster/chaos/random_values.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t sharded_setup_rng_stream = 404;
constexpr std::uint64_t sharded_fault_rng_stream = 405;
constexpr std::uint64_t sharded_request_rng_stream = 406;
constexpr duration max_fault_phase = 7s; ///< by default

/// Generates the setup and faults of one shard, and runs and describes the schedule of all.
class shard_target final : public target {
 public:
  bool is_server() const override { return true; }

  void choose_setup(random_source& rng, schedule& plan) const override {
    server_target().choose_setup(rng, plan);
    auto& settings = std::any_cast<server_settings&>(plan.settings);
    // Only `upgrade` faults raise it, so an old shard may stay old, or have nodes of both versions.
    settings.upgraded_version = rng.bernoulli(0.4) ? next_cluster_version : settings.version;
    if (settings.origin == cluster_origin::growth) // a shard always has `--initial-cluster`
      settings.origin = cluster_origin::founding;
    settings.max_memory = rng.bernoulli(0.1) ? 2'000 + rng.below(10'000) : 0;
    settings.max_request_memory = 0;
    settings.scripts_take_time = false;
    settings.max_script_time_ms = 0;
    settings.slot_chunk_bytes = one_of<std::size_t>(rng, {200, 1'000, 1'000, 256 << 10});
    settings.wall_clock_offset = one_of<std::chrono::milliseconds>(rng, {0ms, 300ms, 1h, -1h});
    settings.advertises_hosts = rng.bernoulli(0.5);
  }
  std::uint64_t choose_fault_limit(random_source& rng, fault_kind kind, const schedule& plan) const override {
    return server_target().choose_fault_limit(rng, kind, plan);
  }
  std::vector<planned_request> choose_requests(random_source&, const schedule&) const override { return {}; }

  run_result run(const schedule& plan, const event_logger& logger, trace::recorder*) const override {
    return run_sharded_schedule(plan, logger);
  }
  std::string describe(const schedule& plan) const override {
    const auto& all = sharded_settings_of(plan);
    auto text = fmt::format("{} shards, {} with slots at first; {} faults and {} requests in {:.3f} s{}",
                            all.shards.size(), all.owners, plan.faults.size(), plan.requests.size(),
                            in_seconds(plan.fault_phase), all.forms_under_faults ? ", while they form" : "");
    for (std::size_t shard = 0; shard < all.shards.size(); ++shard) {
      const auto& settings = settings_of(all.shards[shard]);
      text += fmt::format("\nshard {}: {} servers, request timeout {:.3f} s, maxmemory {}, "
                          "chunks of {} bytes; faults: {}",
                          shard, all.shards[shard].setup.replicas, in_seconds(settings.timeouts.request),
                          settings.max_memory, settings.slot_chunk_bytes, faults_at(plan, shard));
    }
    return fmt::format("{}\nfaults between shards: {}", text,
                       faults_at(plan, sharded_settings::between_shards));
  }
  std::string describe(const planned_request& request) const override {
    constexpr std::array<std::string_view, 11> names{"read and write",
                                                     "watch",
                                                     "measure a TTL",
                                                     "fill",
                                                     "write a large value to",
                                                     "queue",
                                                     "publish",
                                                     "move",
                                                     "leave",
                                                     "try FORGET FORCE",
                                                     "lose a shard during the move of"};
    const auto& workload = shard_workload_of(request);
    return fmt::format("{} {}", names.at(static_cast<std::size_t>(workload.kind)), workload.tag);
  }

 private:
  static std::string faults_at(const schedule& plan, std::size_t place) {
    schedule selected;
    for (const auto& spec : plan.faults)
      if (sharded_settings_of(plan).fault_sites[spec.number] == place)
        selected.faults.push_back(spec);
    return selection_of(selected);
  }
};

const shard_target any_shard;

using placed_fault = std::pair<fault, std::size_t>;

void add_link_faults(random_source& rng, const schedule& plan, const schedule_options& options,
                     std::vector<placed_fault>& all) {
  using enum fault_kind;
  for (const auto kind : {partition, one_way, loss, duplicate, delay, throttle, silence}) {
    // Silence is rare, because it stops all moves for most of a fault phase.
    const auto limit = kind == silence ? one_of<std::uint64_t>(rng, {0, 0, 1})
                                       : one_of<std::uint64_t>(rng, {0, 1, kind == duplicate ? 10U : 3U});
    for (auto count = rng.below(limit + 1); count > 0; --count) {
      fault spec;
      spec.kind = kind;
      spec.at = uniform(rng, 0s, plan.fault_phase);
      // The longest outlasts the timeout of a move.
      const auto longest = one_of<duration>(rng, {100ms, 1s, 8s});
      spec.length = std::min(uniform(rng, 1ms, longest), plan.fault_phase - spec.at);
      if (kind == duplicate && rng.bernoulli(0.2)) // it delays nothing, so it may as well meet many moves
        spec.length = plan.fault_phase - spec.at;
      spec.targets = {replica_id{static_cast<std::uint16_t>(rng.below(options.shards))}};
      spec.inbound = rng.bernoulli(0.5);
      spec.probability = uniform(rng, 0.01, 0.6);
      spec.latency = uniform(rng, 1ms, longest);
      spec.bit = rng.below(UINT64_MAX);
      if (kind == throttle)
        spec.bandwidth = uniform(rng, std::uint64_t{2'000}, std::uint64_t{50'000});
      if (kind == silence)
        spec.length = 0s;
      if (options.faults.empty() || options.faults.contains(kind))
        all.emplace_back(spec, sharded_settings::between_shards);
    }
  }
}

/// With the faults of a lone cluster in every shard, two shards would rarely be available together.
void choose_shards_and_faults(schedule& plan, sharded_settings& all, schedule_options options) {
  random_source rng(plan.seed, sharded_fault_rng_stream);
  options.fault_phase = plan.fault_phase;
  std::vector<placed_fault> faults;
  for (std::size_t shard = 0; shard < options.shards; ++shard) {
    all.shards.push_back(any_shard.generate(rng.below(UINT64_MAX), options));
    if (all.lost_shard) // a shard that is restored starts with this version
      std::any_cast<server_settings&>(all.shards.back().settings).upgraded_version =
          store::latest_cluster_version;
    const auto share = shard == all.lost_shard ? 0.0 : one_of(rng, {0.0, 0.2, 0.5, 1.0});
    for (auto& spec : std::exchange(all.shards.back().faults, {}))
      if (rng.bernoulli(share))
        faults.emplace_back(std::move(spec), shard);
  }
  add_link_faults(rng, plan, options, faults);
  std::ranges::stable_sort(faults, {}, [](const placed_fault& any) { return any.first.at; });
  for (auto& [spec, place] : faults) {
    spec.number = plan.faults.size();
    plan.faults.push_back(std::move(spec));
    all.fault_sites.push_back(place);
  }
}

/// A move takes milliseconds. So half of them begin just before a fault, and clients begin with each.
std::vector<planned_request> choose_shard_requests(const schedule& plan, const sharded_settings& all) {
  using enum shard_workload_kind;
  random_source rng(plan.seed, sharded_request_rng_stream);
  std::vector<planned_request> requests;
  const auto add = [&](shard_workload_kind kind, const std::string& tag, duration at) {
    auto& request = requests.emplace_back();
    request.at = std::clamp(at, duration(0), plan.fault_phase);
    request.workload = shard_workload{kind, tag, rng.below(UINT64_MAX)};
  };
  const auto add_some = [&](shard_workload_kind kind, std::uint64_t limit) {
    for (auto count = rng.below(limit + 1); count > 0; --count) {
      const auto& tag = rng.pick(all.tags);
      add(kind, tag, uniform(rng, 0s, plan.fault_phase));
    }
  };
  for (auto moves = 2 + rng.below(10); moves > 0; --moves) {
    auto at = uniform(rng, 0s, plan.fault_phase);
    if (!plan.faults.empty() && rng.bernoulli(0.5)) {
      at = rng.pick(plan.faults).at;
      at -= uniform(rng, 0ms, 80ms);
    } else if (!requests.empty() && rng.bernoulli(0.2)) {
      at = requests.back().at;
    }
    const auto& tag = rng.pick(all.tags);
    for (auto clients = 1 + rng.below(3); clients > 0; --clients) {
      const auto kind = one_of(rng, {access, access, access, access, bulk, bulk, watch, ttl, queue});
      add(kind, tag, at - uniform(rng, 0ms, 30ms));
    }
    add(move, tag, at);
  }
  add_some(access, 6);
  add_some(bulk, 4);
  add_some(publish, 2);
  if (all.lost_shard) {
    const auto& tag = rng.pick(all.tags);
    const auto at = uniform(rng, 0s, plan.fault_phase);
    add(bulk, tag, at - 50ms);
    add(access, tag, at - 30ms);
    add(lose, tag, at);
  } else {
    add_some(leave, all.owners < all.shards.size() ? 3 : rng.below(2));
    // Longer faults could cut a shard off for so long that it cannot be told from a lost one.
    add_some(force, plan.fault_phase <= max_fault_phase ? 3 : 0);
  }
  for (const auto& spec : plan.faults)
    if (spec.kind == fault_kind::throttle && spec.scope != link_scope::clients && spec.length > 500ms) {
      const auto& tag = rng.pick(all.tags);
      add(large, tag, spec.at);
      add(move, tag, spec.at + 50ms);
    }
  std::ranges::stable_sort(requests, {}, &planned_request::at);
  for (std::size_t i = 0; i < requests.size(); ++i)
    requests[i].number = i;
  return requests;
}

} // namespace

schedule generate_sharded_schedule(std::uint64_t seed, const schedule_options& options) {
  random_source rng(seed, sharded_setup_rng_stream);
  schedule plan;
  plan.target = &any_shard;
  plan.seed = seed;
  plan.fault_phase = uniform(rng, 2s, max_fault_phase);
  if (options.fault_phase > duration(0))
    plan.fault_phase = options.fault_phase;
  sharded_settings all;
  all.owners = rng.bernoulli(0.4) ? options.shards - 1 : options.shards;
  all.tags = {"{a}", "{b}", "{c}", "{d}"}; // the slots 15495, 3300, 7365 and 11298
  all.tags.resize(one_of<std::size_t>(rng, {1, 1, 2, 4}));
  all.forms_under_faults = rng.bernoulli(0.1);
  all.network.delay = uniform(rng, 10us, 2ms);
  all.network.jitter = rng.bernoulli(0.2) ? all.network.delay : duration(0);
  if (!all.forms_under_faults && rng.bernoulli(0.2))
    all.lost_shard = rng.below(options.shards);
  choose_shards_and_faults(plan, all, options);
  plan.requests = choose_shard_requests(plan, all);
  plan.settings = std::move(all);
  return plan;
}

} // namespace troupe::testkit::chaos
