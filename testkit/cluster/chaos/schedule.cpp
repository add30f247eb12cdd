#include "testkit/cluster/chaos/schedule.hpp"

#include "testkit/cluster/command_generator.hpp"

#include <algorithm>
#include <array>
#include <charconv>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <stdexcept>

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

constexpr std::array<std::string_view, fault_kind_count> kind_names{
    "crash", "pause",    "partition", "one-way",   "loss",       "duplicate",
    "delay", "throttle", "transfer",  "slow-disk", "disk-error", "membership"};

duration uniform(store::random_source& rng, duration min, duration max) {
  return min + duration(rng.below(static_cast<std::uint64_t>((max - min).count()) + 1));
}

double uniform(store::random_source& rng, double min, double max) {
  constexpr std::uint64_t steps = 1'000'000;
  return min + (max - min) * static_cast<double>(rng.below(steps + 1)) / steps;
}

std::uint64_t uniform(store::random_source& rng, std::uint64_t min, std::uint64_t max) {
  return min + rng.below(max - min + 1);
}

template <class T>
T one_of(store::random_source& rng, std::initializer_list<T> values) {
  return *(values.begin() + static_cast<std::ptrdiff_t>(rng.below(values.size())));
}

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
    break;
  }
  return spec;
}

/// Generates a minority fault that outlasts the fault phase.
std::optional<fault> random_persistent_fault(store::random_source& rng, const schedule& plan) {
  const auto minority = (plan.setup.replicas - 1) / 2;
  if (minority == 0 || rng.bernoulli(0.5))
    return std::nullopt;
  const auto kind = one_of(rng, {fault_kind::crash, fault_kind::pause, fault_kind::partition,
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

void add_faults_of_kind(store::random_source& rng, fault_kind kind, const schedule& plan,
                        const schedule_options& options, std::vector<fault>& all) {
  // Vary the mix between runs (swarm testing): a run dominated by one kind finds bugs that an even mix hides.
  const auto rate = one_of<std::uint64_t>(rng, {0, 1, 3, 10, 30});
  const auto count = rng.below(rate + 1);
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
        kind != fault_kind::membership && (kind != fault_kind::disk_error || plan.setup.durable))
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

// ---- formatting

std::string join_ids(const std::vector<replica_id>& ids) {
  std::string text;
  for (auto id : ids)
    text += fmt::format("{}{}", text.empty() ? "" : " ", to_string(id));
  return text;
}

std::string_view describe_scope(link_scope scope) {
  switch (scope) {
  case link_scope::replicas:
    return "between all replicas";
  case link_scope::clients:
    return "between replicas and clients";
  case link_scope::from_target:
    break;
  }
  return "on links from";
}

std::string describe(member_role role, const std::string& targets) {
  switch (role) {
  case member_role::voter:
    return fmt::format("makes {} a voter", targets);
  case member_role::learner:
    return fmt::format("makes {} a learner", targets);
  case member_role::none:
    break;
  }
  return fmt::format("removes {}", targets);
}

std::size_t parse_number(std::string_view text, std::string_view item) {
  std::size_t number = 0;
  const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || stop != text.data() + text.size())
    throw std::invalid_argument(
        fmt::format("\"{}\" is not a valid schedule item; expected e.g. f3, f3-7 or r12", item));
  return number;
}

/// Appends the item numbers as ranges, such as "f0-2,f5".
template <class Items>
void add_ranges(std::string& text, char letter, const Items& items) {
  for (std::size_t i = 0; i < items.size();) {
    std::size_t last = i;
    while (last + 1 < items.size() && items[last + 1].number == items[last].number + 1)
      ++last;
    text += fmt::format("{}{}{}", text.empty() ? "" : ",", letter, items[i].number);
    if (last > i)
      text += fmt::format("-{}", items[last].number);
    i = last + 1;
  }
}

} // namespace

std::string_view to_string(fault_kind kind) { return kind_names.at(static_cast<std::size_t>(kind)); }

fault_kind parse_fault_kind(std::string_view name) {
  const auto found = std::find(kind_names.begin(), kind_names.end(), name);
  if (found == kind_names.end())
    throw std::invalid_argument(
        fmt::format("unknown fault kind \"{}\"; expected one of: {}", name, fmt::join(kind_names, ", ")));
  return static_cast<fault_kind>(found - kind_names.begin());
}

schedule generate_schedule(std::uint64_t seed, const schedule_options& options) {
  store::random_source setup_rng(seed, setup_rng_stream);
  store::random_source fault_rng(seed, fault_rng_stream);
  store::random_source request_rng(seed, request_rng_stream);
  store::random_source membership_rng(seed, membership_rng_stream);
  schedule plan;
  plan.seed = seed;
  plan.setup = random_cluster_options(seed, setup_rng);
  plan.setup.durable = options.durable;
  store::random_source clock_rng(seed, clock_rng_stream);
  for (std::size_t i = 0; i < plan.setup.replicas; ++i)
    plan.setup.clock_offsets.push_back(uniform(clock_rng, 0ms, 24h));
  store::random_source snapshot_rng(seed, snapshot_rng_stream);
  plan.setup.router.snapshot_chunk_bytes = one_of<std::size_t>(snapshot_rng, {50, 500, 128 << 10});
  plan.fault_phase = uniform(setup_rng, 2s, 20s);
  if (options.fault_phase > duration(0))
    plan.fault_phase = options.fault_phase;
  plan.faults = random_faults(fault_rng, membership_rng, plan, options);
  plan.requests = random_requests(request_rng, plan);
  return plan;
}

std::string describe(const fault& spec) {
  std::string text = fmt::format("f{} at {:.6f} s", spec.number, in_seconds(spec.at));
  if (spec.persistent)
    text += ", persistent";
  else if (spec.length > duration(0))
    text += fmt::format(" for {:.6f} s", in_seconds(spec.length));
  auto targets = join_ids(spec.targets);
  if (spec.targets_leader && (spec.kind <= fault_kind::one_way || spec.kind >= fault_kind::slow_disk ||
                              spec.scope == link_scope::from_target))
    targets = spec.targets.size() == 1 ? "the leader"
                                       : fmt::format("the leader in place of the first of {}", targets);
  if (spec.steps > 0 && spec.kind != fault_kind::disk_error)
    text += fmt::format(", {} steps later", spec.steps);
  switch (spec.kind) {
  case fault_kind::crash:
    return fmt::format("{}: crash {}", text, targets);
  case fault_kind::pause:
    return fmt::format("{}: pause {}", text, targets);
  case fault_kind::partition:
    return fmt::format("{}: partition {}{}", text, targets,
                       spec.others.empty() ? "" : " from " + join_ids(spec.others));
  case fault_kind::one_way:
    if (spec.inbound)
      return fmt::format("{}: drop messages to {}{}", text, targets,
                         spec.others.empty() ? "" : " from " + join_ids(spec.others));
    return fmt::format("{}: drop messages to {} from {}", text,
                       spec.others.empty() ? "all others" : join_ids(spec.others), targets);
  case fault_kind::slow_disk:
    return fmt::format("{}: set storage latency of {} to {:.6f} s", text, targets, in_seconds(spec.latency));
  case fault_kind::disk_error:
    return fmt::format("{}: disk of {} fails at operation {}", text, targets, spec.steps);
  case fault_kind::transfer:
    return fmt::format("{}: transfer leadership to {}", text, targets);
  case fault_kind::membership:
    return fmt::format("{}: the leader {}", text,
                       describe(spec.role, spec.targets_leader ? "itself" : join_ids(spec.targets)));
  case fault_kind::loss:
    text += fmt::format(": drop {:.1f} % ", 100 * spec.probability);
    break;
  case fault_kind::duplicate:
    text += fmt::format(": duplicate {:.1f} % ", 100 * spec.probability);
    break;
  case fault_kind::delay:
    text +=
        fmt::format(": delay {:.1f} % by up to {:.6f} s ", 100 * spec.probability, in_seconds(spec.latency));
    break;
  case fault_kind::throttle:
    text += fmt::format(": throttle to {} bytes/s ", spec.bandwidth);
    break;
  }
  text += describe_scope(spec.scope);
  return spec.scope == link_scope::from_target ? fmt::format("{} {}", text, targets) : text;
}

std::string describe(const planned_request& request) {
  return fmt::format("r{} at {:.6f} s: {} {}{}{}", request.number, in_seconds(request.at),
                     to_string(request.client), to_string(request.command),
                     request.to == no_replica ? "" : fmt::format(" at {}", to_string(request.to)),
                     request.retry.retry_after > duration(0)
                         ? fmt::format(", retry after {:.6f} s", in_seconds(request.retry.retry_after))
                         : ", no retry");
}

std::string describe(const schedule& plan) {
  const auto& options = plan.setup.raft;
  return fmt::format(
      "{} replicas; {} faults and {} requests in {:.3f} s\n"
      "election timeout {:.3f} to {:.3f} s, heartbeat {:.3f} s, lease {:.3f} s, window {}, "
      "clock rates {} ppm\n"
      "network latency {} to {} us, storage latency {} us; max datagram {} bytes; snapshot after {} bytes",
      plan.setup.replicas, plan.faults.size(), plan.requests.size(), in_seconds(plan.fault_phase),
      in_seconds(options.election_timeout_min), in_seconds(options.election_timeout_max),
      in_seconds(options.heartbeat_interval), in_seconds(options.lease), options.max_inflight_messages,
      fmt::join(plan.setup.clock_rates, " "), plan.setup.network.delay.count() / 1000,
      (plan.setup.network.delay + plan.setup.network.jitter).count() / 1000,
      plan.setup.storage_latency.count() / 1000, plan.setup.transport.max_datagram_bytes,
      plan.setup.router.snapshot_after_bytes);
}

/// A schedule can shrink to nothing, because the checks after the fault phase can fail on their own.
constexpr std::string_view empty_selection = "none";

std::string selection_of(const schedule& plan) {
  std::string text;
  add_ranges(text, 'f', plan.faults);
  add_ranges(text, 'r', plan.requests);
  return text.empty() ? std::string(empty_selection) : text;
}

void apply_selection(schedule& plan, std::string_view selection) {
  std::set<std::size_t> faults;
  std::set<std::size_t> requests;
  if (selection == empty_selection)
    selection = {};
  while (!selection.empty()) {
    const auto item = selection.substr(0, selection.find(','));
    selection.remove_prefix(std::min(selection.size(), item.size() + 1));
    const auto dash = item.find('-');
    const bool is_fault = item.starts_with('f');
    if (!is_fault && !item.starts_with('r'))
      parse_number("", item);
    const auto first = parse_number(item.substr(1, dash == item.npos ? dash : dash - 1), item);
    const auto last = dash == item.npos ? first : parse_number(item.substr(dash + 1), item);
    const auto count = is_fault ? plan.faults.size() : plan.requests.size();
    if (last < first)
      throw std::invalid_argument(fmt::format("\"{}\" ends before it begins", item));
    if (last >= count)
      throw std::invalid_argument(fmt::format("\"{}\" is not in the schedule, which has {} {}", item, count,
                                              is_fault ? "faults" : "requests"));
    for (auto i = first; i <= last; ++i)
      (is_fault ? faults : requests).insert(i);
  }
  std::erase_if(plan.faults, [&](const fault& spec) { return !faults.contains(spec.number); });
  std::erase_if(plan.requests,
                [&](const planned_request& request) { return !requests.contains(request.number); });
}

} // namespace troupe::testkit::chaos
