// The random setup, faults and requests of a sharded chaos run.

#include "protocol/overloaded.hpp"
#include "server/sim/shards/sharded_chaos.hpp"

#include <array>

namespace troupe::testkit::chaos {

namespace {

constexpr std::uint64_t sharded_setup_rng_stream = 404;
constexpr std::uint64_t sharded_fault_rng_stream = 405;
constexpr std::uint64_t sharded_request_rng_stream = 406;
constexpr duration max_fault_phase = 7s; ///< by default

server_schedule random_shard(std::uint64_t seed, const schedule_options& options,
                             const std::string& read_consistency) {
  random_source rng(seed, setup_rng_stream);
  server_schedule plan{seed, read_consistency};
  set_random_server_setup(rng, plan);
  auto& settings = plan.settings;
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
  add_server_faults(plan, options);
  return plan;
}

sharded_fault random_link_fault(random_source& rng, const sharded_schedule& plan, std::string_view name) {
  const auto at = uniform(rng, 0s, plan.fault_phase);
  // The longest outlasts the timeout of a move.
  const auto longest = one_of<duration>(rng, {100ms, 1s, 8s});
  auto length = std::min(uniform(rng, 1ms, longest), plan.fault_phase - at);
  // A replay delays nothing, so it may as well meet many moves.
  if (name == replay_fault::name && rng.bernoulli(0.2))
    length = plan.fault_phase - at;
  const auto target = rng.pick(first_replicas(plan.shards.size()));
  const bool inbound = rng.bernoulli(0.5);
  const auto probability = uniform(rng, 0.01, 0.6);
  const auto latency = uniform(rng, 1ms, longest);
  const auto selector = rng.below(UINT64_MAX);
  const auto bandwidth = name == throttle_fault::name ? 2'000 + rng.below(48'001) : 0;
  const std::array<shard_link_fault_kind, std::variant_size_v<shard_link_fault_kind>> kinds{
      partition_fault{},
      one_way_fault{inbound},
      loss_fault{.effect = {probability}},
      replay_fault{{.effect = {probability}}, selector},
      delay_fault{.effect = {probability, latency}},
      throttle_fault{.effect = {bandwidth}},
      silence_fault{inbound}};
  return {.at = at,
          .length = name == silence_fault::name ? 0s : length,
          .targets = {target},
          .kind = *std::ranges::find(kinds, name, name_of<shard_link_fault_kind>)};
}

/// With the faults of a lone cluster in every shard, two shards would rarely be available together.
void add_shards_and_faults(sharded_schedule& plan, std::size_t shards, const schedule_options& options,
                           const std::string& read_consistency) {
  random_source rng(plan.seed, sharded_fault_rng_stream);
  for (std::size_t index = 0; index < shards; ++index) {
    auto& shard = plan.shards.emplace_back(
        random_shard(rng.below(UINT64_MAX), {options.faults, plan.fault_phase}, read_consistency));
    if (plan.lost_shard) // a shard that is restored starts with this version
      shard.settings.upgraded_version = store::latest_cluster_version;
    const auto share = index == plan.lost_shard ? 0.0 : one_of(rng, {0.0, 0.2, 0.5, 1.0});
    for (const auto& spec : std::exchange(shard.faults, {}))
      if (rng.bernoulli(share))
        plan.faults.push_back(spec.with<decltype(sharded_fault::kind)>(fault_in_shard{index, spec.kind}));
  }
  for (const auto name : fault_names<shard_link_fault_kind>()) {
    // Silence is rare, because it stops all moves for most of a fault phase.
    const auto limit = name == silence_fault::name
                           ? one_of<std::uint64_t>(rng, {0, 0, 1})
                           : one_of<std::uint64_t>(rng, {0, 1, name == replay_fault::name ? 10U : 3U});
    for (auto count = rng.below(limit + 1); count > 0; --count)
      if (auto spec = random_link_fault(rng, plan, name); options.allows(name))
        plan.faults.push_back(std::move(spec));
  }
  sort_and_number(plan.faults);
}

bool throttles_nodes(const sharded_fault& spec) {
  const auto is_between_nodes = [](const throttle_fault& kind) { return kind.scope != link_scope::clients; };
  return visit_kind(spec, overloaded{is_between_nodes, [](const auto&) { return false; }});
}

/// A move takes milliseconds. So half of them begin just before a fault, and clients begin with each.
std::vector<shard_request> choose_shard_requests(const sharded_schedule& plan) {
  using enum shard_workload_kind;
  random_source rng(plan.seed, sharded_request_rng_stream);
  std::vector<shard_request> requests;
  const auto add = [&](shard_workload_kind kind, const std::string& tag, duration at) {
    requests.push_back({0, std::clamp(at, duration(0), plan.fault_phase), kind, tag, rng.below(UINT64_MAX)});
  };
  const auto add_some = [&](shard_workload_kind kind, std::uint64_t limit) {
    for (auto count = rng.below(limit + 1); count > 0; --count) {
      const auto& tag = rng.pick(plan.tags);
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
    const auto& tag = rng.pick(plan.tags);
    for (auto clients = 1 + rng.below(3); clients > 0; --clients) {
      const auto kind = one_of(rng, {access, access, access, access, bulk, bulk, watch, ttl, queue});
      add(kind, tag, at - uniform(rng, 0ms, 30ms));
    }
    add(move, tag, at);
  }
  add_some(access, 6);
  add_some(bulk, 4);
  add_some(publish, 2);
  if (plan.lost_shard) {
    const auto& tag = rng.pick(plan.tags);
    const auto at = uniform(rng, 0s, plan.fault_phase);
    add(bulk, tag, at - 50ms);
    add(access, tag, at - 30ms);
    add(lose, tag, at);
  } else {
    add_some(leave, plan.owners < plan.shards.size() ? 3 : rng.below(2));
    // Longer faults could cut a shard off for so long that it cannot be told from a lost one.
    add_some(force, plan.fault_phase <= max_fault_phase ? 3 : 0);
  }
  for (const auto& spec : plan.faults)
    if (throttles_nodes(spec) && spec.length > 500ms) {
      const auto& tag = rng.pick(plan.tags);
      add(large, tag, spec.at);
      add(move, tag, spec.at + 50ms);
    }
  sort_and_number(requests);
  return requests;
}

} // namespace

sharded_schedule generate_sharded_schedule(std::uint64_t seed, std::size_t shards,
                                           const schedule_options& options,
                                           const std::string& read_consistency) {
  random_source rng(seed, sharded_setup_rng_stream);
  sharded_schedule plan{seed};
  plan.fault_phase = uniform(rng, 2s, max_fault_phase);
  if (options.fault_phase > duration(0))
    plan.fault_phase = options.fault_phase;
  plan.owners = rng.bernoulli(0.4) ? shards - 1 : shards;
  plan.tags = {"{a}", "{b}", "{c}", "{d}"}; // the slots 15495, 3300, 7365 and 11298
  plan.tags.resize(one_of<std::size_t>(rng, {1, 1, 2, 4}));
  plan.forms_under_faults = rng.bernoulli(0.1);
  plan.network.delay = uniform(rng, 10us, 2ms);
  plan.network.jitter = rng.bernoulli(0.2) ? plan.network.delay : duration(0);
  if (!plan.forms_under_faults && rng.bernoulli(0.2))
    plan.lost_shard = rng.below(shards);
  add_shards_and_faults(plan, shards, options, read_consistency);
  plan.requests = choose_shard_requests(plan);
  return plan;
}

std::string sharded_schedule::describe() const {
  std::vector<selection> places(shards.size() + 1); // the last is between shards
  for (const auto& spec : faults) {
    const auto* const inside = std::get_if<fault_in_shard>(&spec.kind);
    places[inside ? inside->shard : shards.size()].faults.push_back(spec.number);
  }
  auto text = fmt::format("{} shards, {} with slots at first; {} faults and {} requests in {:.3f} s{}",
                          shards.size(), owners, faults.size(), requests.size(), in_seconds(fault_phase),
                          forms_under_faults ? ", while they form" : "");
  for (std::size_t index = 0; index < shards.size(); ++index) {
    const auto& settings = shards[index].settings;
    text += fmt::format("\nshard {}: {} servers, request timeout {:.3f} s, maxmemory {}, "
                        "chunks of {} bytes; faults: {}",
                        index, shards[index].setup.replicas, in_seconds(settings.timeouts.request),
                        settings.max_memory, settings.slot_chunk_bytes, places[index].text());
  }
  return fmt::format("{}\nfaults between shards: {}", text, places.back().text());
}

} // namespace troupe::testkit::chaos
