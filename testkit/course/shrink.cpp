#include "testkit/course/shrink.hpp"

#include "testkit/course/chaos_scenario.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <map>
#include <set>

namespace troupe::course {

namespace {

using std::chrono::milliseconds;

/// Shrinking ends when a round with this many seeds for each candidate has found nothing.
constexpr std::size_t max_seeds = 4;
/// The seeds for each experiment of `find_preconditions`.
constexpr std::size_t experiment_seeds = 3;

bool ends_fault(const event& item) {
  return item.type == event_type::part_end || item.type == event_type::resume ||
         item.type == event_type::restart || (is_network_fault(item.type) && item.amount == 0);
}

/// The name of the fault that the event belongs to; empty if the course has that fault too.
std::string_view fault_beyond_course(const event& item) {
  switch (item.type) {
  case event_type::pause_leader:
  case event_type::pause_non_leader:
  case event_type::resume:
    return "pause";
  case event_type::restart:
  case event_type::duplicate:
  case event_type::delay:
  case event_type::reorder:
    return to_string(item.type);
  default:
    return {};
  }
}

event_type type_that_ends(event_type type) {
  switch (type) {
  case event_type::part_easy:
  case event_type::part_hard:
  case event_type::part_leader:
    return event_type::part_end;
  case event_type::pause_leader:
  case event_type::pause_non_leader:
    return event_type::resume;
  default:
    return is_network_fault(type) ? type : event_type::restart;
  }
}

/// Removes an event and, if it begins a fault, the event that ends it.
scenario without_event(scenario config, std::size_t index) {
  auto& events = config.events;
  const auto removed = events[index];
  const auto rest = events.erase(events.begin() + static_cast<std::ptrdiff_t>(index));
  const auto next = std::find_if(rest, events.end(), [&](const event& item) {
    return (ends_fault(item) ? item.type : type_that_ends(item.type)) == type_that_ends(removed.type);
  });
  if (!ends_fault(removed) && next != events.end() && ends_fault(*next))
    events.erase(next);
  return config;
}

scenario with_course_faults_only(scenario config) {
  std::erase_if(config.events, [](const event& item) { return !fault_beyond_course(item).empty(); });
  return config;
}

scenario without_shared_keys(scenario config) {
  std::map<std::string, std::size_t> owners;
  for (auto& request : *config.workload)
    request.client = owners.try_emplace(request.key, request.client).first->second;
  return config;
}

/// Keeps the order of requests and events, but leaves no more than `longest` between two of them.
scenario with_shorter_gaps(scenario config, duration longest) {
  std::multimap<duration, duration*> times{{config.lifetime, &config.lifetime}};
  for (auto& request : *config.workload)
    times.emplace(request.time, &request.time);
  for (auto& item : config.events)
    times.emplace(item.time, &item.time);
  duration previous{0};
  duration removed{0};
  for (const auto& [time, field] : times) {
    removed += std::max(time - std::exchange(previous, time) - longest, duration::zero());
    *field -= removed;
  }
  return config;
}

/// Removes what came after the failure, which cannot have caused it.
failed_run truncated(failed_run run) {
  auto& config = run.scenario;
  // A stall is noticed at a write, and a smaller workload may send that one a little later.
  const duration margin = milliseconds(run.failure.kind == failure_kind::stall ? 2000 : 1);
  const duration end = std::chrono::ceil<milliseconds>(run.failed_after - config.start_wait) + margin;
  config.lifetime =
      std::clamp<duration>(end, milliseconds(1), std::max<duration>(config.lifetime, milliseconds(1)));
  std::erase_if(config.events, [&](const event& item) { return item.time > end; });
  std::erase_if(*config.workload, [&](const planned_request& request) { return request.time > end; });
  config.requests = config.workload->size();
  return run;
}

bool is_same(const scenario& a, const scenario& b) {
  return a.workload == b.workload && a.events == b.events && a.drops == b.drops && a.lifetime == b.lifetime;
}

/// Each candidate with its own seed, then each with `seeds - 1` new ones.
std::vector<scenario> with_seeds(const std::vector<scenario>& candidates, std::size_t seeds,
                                 std::uint64_t& last_seed) {
  std::vector<scenario> result;
  for (std::size_t round = 0; round < seeds; ++round)
    for (auto candidate : candidates) {
      candidate.requests = candidate.workload->size();
      if (round > 0)
        candidate.seed = ++last_seed;
      result.push_back(std::move(candidate));
    }
  return result;
}

class shrinker {
 public:
  shrinker(failed_run run, rerun_runner& reruns, const std::function<void(const failed_run&)>& on_smaller)
      : reruns_(reruns), on_smaller_(on_smaller), last_seed_(*run.scenario.seed) {
    adopt(std::move(run));
  }

  /// Takes large steps first, because they also make all later reruns cheaper. Smaller steps and more seeds
  /// come only when those fail.
  failed_run run() {
    for (std::size_t parts = 4; !reruns_.is_out_of_time();) {
      const auto before = improvements_;
      take_large_steps();
      remove_faults();
      remove_requests(parts);
      shorten();
      if (improvements_ > before)
        continue;
      if (parts >= best_.scenario.requests && seeds_ == max_seeds)
        break;
      parts *= 2;
      seeds_ = std::min(seeds_ + 1, max_seeds);
    }
    return std::move(best_);
  }

 private:
  void adopt(failed_run run) {
    best_ = truncated(std::move(run));
    ++improvements_;
    on_smaller_(best_);
  }

  /// Adopts the first candidate that fails, and returns its position.
  std::optional<std::size_t> try_each(const std::vector<scenario>& candidates, std::size_t seeds) {
    auto hit = reruns_.first_failing(with_seeds(candidates, seeds, last_seed_), best_.failure.kind);
    if (!hit)
      return std::nullopt;
    adopt(std::move(hit->run));
    return hit->index % candidates.size();
  }

  void try_step(const scenario& candidate, std::size_t seeds) {
    if (!is_same(candidate, best_.scenario))
      try_each({candidate}, seeds);
  }

  template <class Change>
  scenario changed(Change change) const {
    auto candidate = best_.scenario;
    change(candidate);
    return candidate;
  }

  bool is_of_other_key(const planned_request& request) const { return request.key != best_.failure.key; }

  void take_large_steps() {
    try_step(changed([&](scenario& config) {
               std::erase_if(*config.workload, [&](const auto& request) { return is_of_other_key(request); });
             }),
             2 * seeds_);
    if (best_.failure.kind == failure_kind::stall) // retries keep up the load of the first second
      try_step(changed([](scenario& config) {
                 std::erase_if(*config.workload,
                               [](const auto& request) { return request.time >= std::chrono::seconds(1); });
               }),
               seeds_);
    try_step(changed([](scenario& config) { config.events.clear(); }), seeds_);
    try_step(changed([](scenario& config) { config.drops = 0; }), seeds_ + 1);
    try_step(with_course_faults_only(best_.scenario), seeds_ + 1);
    try_step(without_shared_keys(best_.scenario), seeds_);
  }

  /// Works backwards, because a late item cannot have affected what came before it.
  void remove_faults() {
    for (auto end = best_.scenario.events.size(); end > 0;) {
      std::vector<scenario> candidates;
      for (auto index = end; index-- > 0;)
        candidates.push_back(without_event(best_.scenario, index));
      const auto found = try_each(candidates, seeds_);
      end = found ? std::min(end - *found - 1, best_.scenario.events.size()) : 0;
    }
  }

  /// Removes halves, quarters and so on, down to one of `max_parts`.
  void remove_requests(std::size_t max_parts) {
    for (std::size_t parts = 2; parts <= max_parts && parts / 2 < best_.scenario.requests;) {
      const auto size = best_.scenario.requests;
      const auto count = std::min(parts, size);
      std::vector<scenario> candidates;
      for (auto part = count; part-- > 0;)
        candidates.push_back(without_requests(size * part / count, size * (part + 1) / count));
      if (!try_each(candidates, seeds_))
        parts *= 2;
    }
    if (best_.scenario.requests == 1)
      try_each({without_requests(0, 1)}, seeds_);
  }

  /// Spares the requests for the key of the failure, unless the range has no others.
  scenario without_requests(std::size_t begin, std::size_t end) const {
    return changed([&](scenario& config) {
      auto& workload = *config.workload;
      const auto first = workload.begin() + static_cast<std::ptrdiff_t>(begin);
      const auto last = workload.begin() + static_cast<std::ptrdiff_t>(end);
      const auto spared =
          std::remove_if(first, last, [&](const auto& request) { return is_of_other_key(request); });
      workload.erase(spared == last ? first : spared, last);
    });
  }

  void shorten() {
    for (const duration longest : {milliseconds(4000), milliseconds(2000), milliseconds(500)})
      try_step(with_shorter_gaps(best_.scenario, longest), seeds_);
  }

  rerun_runner& reruns_;
  const std::function<void(const failed_run&)>& on_smaller_;
  failed_run best_;
  std::uint64_t last_seed_;
  std::size_t seeds_ = 1; ///< for each candidate
  std::size_t improvements_ = 0;
};

/// Runs `simpler`, which lacks `feature`, and says what follows from the result.
std::string try_without(std::string_view feature, const scenario& simpler, const failed_run& run,
                        rerun_runner& reruns) {
  auto last_seed = *simpler.seed;
  if (reruns.first_failing(with_seeds({simpler}, experiment_seeds, last_seed), run.failure.kind))
    return fmt::format("It does not need {}: it also fails without.", feature);
  return reruns.is_out_of_time() ? fmt::format("It may need {}.", feature)
                                 : fmt::format("It probably needs {}: it did not fail in {} runs without.",
                                               feature, experiment_seeds);
}

} // namespace

std::size_t count_faults(const scenario& config) {
  return config.events.size() - static_cast<std::size_t>(std::ranges::count_if(config.events, ends_fault)) +
         (config.drops > 0 ? 1 : 0);
}

std::optional<failed_run> shrink(failed_run original, rerun_runner& reruns,
                                 const std::function<void(const failed_run&)>& on_smaller) {
  if (original.failure.kind == failure_kind::failed_check && original.scenario.checks == check_set::course) {
    // A rate means nothing for a few requests. But a cluster that has stalled for good stays so.
    auto config = with_linearizability_checks(original.scenario, *original.scenario.seed);
    for (auto& request : *config.workload)
      request.value.clear();
    auto hit = reruns.first_failing({config}, failure_kind::no_progress);
    if (!hit) // a stall before the first fault ends a run early, as a failure of its own kind
      hit = reruns.first_failing({config}, failure_kind::stall);
    if (!hit)
      return std::nullopt;
    original = std::move(hit->run);
  }
  return shrinker(std::move(original), reruns, on_smaller).run();
}

std::vector<std::string> find_preconditions(const failed_run& whole_run, rerun_runner& reruns) {
  const auto run = truncated(whole_run);
  const auto own_keys = without_shared_keys(run.scenario);
  std::set<std::string_view> faults;
  for (const auto& item : run.scenario.events)
    faults.insert(fault_beyond_course(item));
  faults.erase("");
  return {is_same(own_keys, run.scenario) ? "It does not need shared keys: each key has one client."
                                          : try_without("shared keys", own_keys, run, reruns),
          faults.empty()
              ? "It needs no fault that the course lacks."
              : try_without(fmt::format("a fault that the course lacks ({})", fmt::join(faults, ", ")),
                            with_course_faults_only(run.scenario), run, reruns)};
}

} // namespace troupe::course
