#include "testkit/course/chaos_scenario.hpp"

#include "protocol/random_source.hpp"

#include <algorithm>
#include <fmt/format.h>

namespace troupe::course {

namespace {

using history::operation_kind;
using std::chrono::milliseconds;

constexpr std::uint64_t generator_stream = 4;
/// Five times the course's limit. A longer run gets enough for a heartbeat every millisecond.
constexpr std::uint64_t storm_packets = 100'000;
constexpr std::uint64_t storm_packets_per_replica_second = 2'000;
/// Generous, because a correct replica may need a heartbeat for each entry that it repairs. A run ends as
/// soon as its final requests are answered.
constexpr duration recovery_limit = std::chrono::seconds(60);
constexpr duration mean_request_spacing = milliseconds(120);
/// One of this many consecutive seeds is a load test, so that even a short search has one.
constexpr std::uint64_t load_test_interval = 8;
/// Raft's bugs show most often just around a fault, so that gets extra requests.
constexpr std::size_t requests_per_fault = 4;

std::string key_name(const scenario& config, std::uint64_t number) {
  return fmt::format("{}{}", config.format == message_format::maelstrom ? "" : "key", number + 1);
}

/// Maelstrom's nodes also get compare-and-set, as a third of their writes.
operation_kind draw_kind(const scenario& config, random_source& rng) {
  if (rng.bernoulli(config.mix))
    return operation_kind::get;
  return config.format == message_format::maelstrom && rng.below(3) == 0 ? operation_kind::cas
                                                                         : operation_kind::put;
}

class generator {
 public:
  generator(scenario base, std::uint64_t seed)
      : result_(std::move(base)), seed_(seed), rng_(seed, generator_stream) {}

  scenario generate(const chaos_settings& settings) {
    result_.replicas = 5;
    result_.mix = 0.55;
    if (settings == chaos_settings() && seed_ % load_test_interval == 0)
      return load_test();
    result_.lifetime = settings.lifetime > duration::zero()
                           ? settings.lifetime
                           : between(std::chrono::seconds(8), std::chrono::seconds(16));
    for (const auto fault : settings.faults)
      if (settings.faults.size() == 1 || rng_.bernoulli(fault == chaos_fault::partition ? 0.85 : 0.5))
        add(fault);
    std::ranges::stable_sort(result_.events, {}, &event::time);
    add_workload();
    return std::move(result_);
  }

 private:
  /// No faults, but requests that follow each other closely.
  scenario load_test() {
    result_.lifetime = std::chrono::seconds(14);
    auto& workload = result_.workload.emplace();
    const auto spacing = between(milliseconds(25), milliseconds(50));
    for (duration time{0}; time < result_.lifetime; time += spacing)
      workload.push_back(
          {time, rng_.below(client_count), draw_kind(result_, rng_), key_name(result_, rng_.below(2)), {}});
    return std::move(result_);
  }

  /// In whole milliseconds, which are easier to read in a scenario file.
  duration between(duration low, duration high) {
    const auto choices =
        static_cast<std::uint64_t>(std::max((high - low) / milliseconds(1), duration::rep{0}));
    return std::chrono::floor<milliseconds>(low) + milliseconds(rng_.below(choices + 1));
  }

  event_type leader_or_other(event_type leader, event_type other) {
    return rng_.bernoulli(0.65) ? leader : other;
  }

  void add(chaos_fault fault) {
    switch (fault) {
    case chaos_fault::loss:
      return add_network_fault(event_type::loss, {0.05, 0.1, 0.2, 0.3});
    case chaos_fault::delay:
      return add_network_fault(event_type::delay, {0.005, 0.02, 0.1, 0.3});
    case chaos_fault::reorder:
      return add_network_fault(event_type::reorder, {0.01, 0.05, 0.3, 1});
    case chaos_fault::duplicate:
      return add_network_fault(event_type::duplicate, {0.05, 0.2});
    case chaos_fault::partition:
      return add_periods(
          [this] { return event{leader_or_other(event_type::part_leader, event_type::part_hard)}; },
          event_type::part_end);
    case chaos_fault::pause:
      return add_periods(
          [this] { return event{leader_or_other(event_type::pause_leader, event_type::pause_non_leader)}; },
          event_type::resume);
    case chaos_fault::crash:
      return add_periods(
          [this] { return event{leader_or_other(event_type::crash_leader, event_type::crash_non_leader)}; },
          event_type::restart);
    case chaos_fault::kill:
      for (auto kills = 1 + rng_.below(2); kills > 0; --kills)
        result_.events.push_back({leader_or_other(event_type::kill_leader, event_type::kill_non_leader),
                                  between(result_.lifetime / 4, result_.lifetime)});
      return;
    }
  }

  void add_network_fault(event_type type, const std::vector<double>& amounts) {
    add_periods([&] { return event{type, {}, rng_.pick(amounts)}; }, type);
  }

  /// Alternates between calm periods and periods with the fault. All faults end with the lifetime.
  template <class Begin>
  void add_periods(Begin begin, event_type end) {
    const auto longest_calm = std::min<duration>(std::chrono::seconds(5), result_.lifetime / 2);
    for (auto time = between(longest_calm / 10, longest_calm); time < result_.lifetime;) {
      result_.events.push_back(begin());
      result_.events.back().time = time;
      time += between(milliseconds(300), std::chrono::seconds(6));
      if (time < result_.lifetime)
        result_.events.push_back({end, time});
      time += between(milliseconds(1), longest_calm);
    }
  }

  void add_workload() {
    std::vector<duration> times;
    for (auto count = result_.lifetime / mean_request_spacing; count >= 0; --count)
      times.push_back(between(duration::zero(), result_.lifetime));
    for (const auto& fault : result_.events)
      for (std::size_t i = 0; i < requests_per_fault; ++i)
        times.push_back(
            std::clamp(fault.time + between(duration::zero(), milliseconds(60)) - milliseconds(20),
                       duration::zero(), result_.lifetime));
    std::ranges::sort(times);
    const auto keys = 1 + rng_.below(4);
    auto& workload = result_.workload.emplace();
    for (const auto time : times)
      workload.push_back({time,
                          rng_.below(client_count),
                          draw_kind(result_, rng_),
                          key_name(result_, rng_.below(keys)),
                          {}});
  }

  scenario result_;
  std::uint64_t seed_;
  random_source rng_;
};

} // namespace

scenario generate_chaos(scenario base, const chaos_settings& settings, std::uint64_t seed) {
  return with_linearizability_checks(generator(std::move(base), seed).generate(settings), seed);
}

scenario with_linearizability_checks(scenario config, std::uint64_t seed) {
  constexpr std::uint64_t keys_per_client = 2;
  if (!config.workload) {
    random_source rng(seed, generator_stream);
    // The course's 17 requests a second are few for Maelstrom, whose own Raft tutorial sends up to 100.
    if (config.format == message_format::maelstrom && config.checks == check_set::course)
      config.requests *= 2;
    std::vector<planned_request> workload;
    for (std::size_t i = 0; i < config.requests; ++i) {
      const auto key = rng.below(client_count * keys_per_client);
      workload.push_back({request_time(config, i),
                          key / keys_per_client,
                          draw_kind(config, rng),
                          key_name(config, key),
                          {}});
    }
    config.workload = std::move(workload);
  }
  config.requests = config.workload->size();
  config.checks = check_set::linearizability;
  config.end_wait = recovery_limit;
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(config.start_wait + config.lifetime).count();
  const auto steady =
      static_cast<std::uint64_t>(seconds) * config.replicas * storm_packets_per_replica_second;
  config.max_packets = std::clamp(steady, std::max(config.max_packets, storm_packets), max_packets_limit);
  config.benchmarks.reset();
  std::erase_if(config.events, [&](const event& item) { return item.time > config.lifetime; });
  return config;
}

} // namespace troupe::course
