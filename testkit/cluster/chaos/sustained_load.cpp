#include "testkit/cluster/chaos/sustained_load.hpp"

#include "testkit/cluster/chaos/node_chaos.hpp"
#include "testkit/cluster/chaos/troubled_member.hpp"

#include <fmt/format.h>

namespace troupe::testkit::chaos {

namespace {

constexpr std::uint64_t load_rng_stream = 311;
constexpr duration load_begins_at = 2s, load_phase = 32s;
constexpr std::size_t load_keys = 40, load_value_bytes = 500;
/// A snapshot is due after about as many entries as there are keys. Those in flight come on top.
constexpr std::uint64_t max_entries_after_snapshot = 4 * load_keys;
constexpr duration max_backup_time = 10s;
constexpr duration max_wait_beside_load = 2s;

std::string noise(random_source& rng) {
  std::string value(load_value_bytes, ' ');
  for (auto& letter : value)
    letter = static_cast<char>('a' + rng.below(26));
  return value;
}

} // namespace

void sometimes_sustain_load(node_schedule& plan) {
  random_source rng(plan.seed, load_rng_stream);
  if (!rng.bernoulli(0.1))
    return;
  use_plain_cluster(plan, rng, one_of<std::size_t>(rng, {1, 3, 3, 5}));
  plan.setup.router = {.snapshot_after_bytes = load_keys * load_value_bytes, .snapshot_chunk_bytes = 500};
  plan.fault_phase = load_phase;
  const auto node = [&](std::size_t number) {
    return replica_id{static_cast<std::uint16_t>(number % plan.setup.replicas)};
  };
  plan.loaded = node(rng.below(plan.setup.replicas));

  const call_times times{.apply = uniform(rng, 80ms, 200ms), .save_part = uniform(rng, 1ms, 10ms)};
  for (std::size_t i = 0; i < plan.setup.replicas; ++i) {
    auto slow = times;
    if (node(i) == plan.loaded && rng.bernoulli(0.5))
      slow.apply /= 2;
    plan.faults.push_back(
        {.at = 1s, .length = load_phase - 1s, .targets = {node(i)}, .kind = slow_machine_fault{slow}});
  }
  plan.faults.push_back(
      {.at = uniform(rng, 5s, 15s), .targets = {node(rng.below(5))}, .kind = backup_fault{}});

  const auto interval = times.apply * 2 / one_of(rng, {1, 4, 10});
  const auto add_write = [&](duration at, replica_id to, const std::string& key, const std::string& value) {
    plan.requests.push_back({0, at, first_client, to, {"SET", key, value}, {}});
  };
  for (auto at = load_begins_at; at < load_phase; at += interval)
    add_write(at, plan.loaded, fmt::format("k{}", plan.requests.size() % load_keys), noise(rng));
  for (auto at = load_begins_at; at < load_phase && plan.setup.replicas > 1; at += 2s)
    add_write(at, node(plan.loaded.value + 1U), "small", fmt::format("v{}", at / 1s));
  sort_and_number(plan.faults);
  sort_and_number(plan.requests);
}

load_checker::load_checker(node_cluster& cluster) : cluster_(cluster) {
  for (auto at = load_begins_at; at < load_phase; at += 500ms)
    cluster.schedule_at(cluster.now() + at, [this] { sample_logs(); });
}

void load_checker::sample_logs() {
  for (const auto id : cluster_.ids())
    if (const auto status = cluster_.status(id);
        !long_log_ && status.commit_index > status.snapshot_index + max_entries_after_snapshot)
      long_log_ = fmt::format("the log stays bounded: {} has {} entries after its snapshot", to_string(id),
                              status.commit_index - status.snapshot_index);
}

void load_checker::on_backup(std::shared_ptr<const node_cluster::admin_call> call) {
  cluster_.schedule_at(cluster_.now() + max_backup_time, [this, backup = std::move(call)] {
    if (!backup->reply || backup->reply->outcome != outcome::ok)
      slow_backup_ = fmt::format("a backup ends under load: one has not succeeded within {:g} s",
                                 in_seconds(max_backup_time));
  });
}

std::vector<std::string> load_checker::finish() const {
  std::vector<std::string> violations;
  std::size_t unknown = 0;
  std::optional<std::string> long_wait;
  for (const auto& request : cluster_.requests()) {
    unknown += request.outcome == outcome::unknown ? 1 : 0;
    if (!long_wait && request.command.size() > 1 && request.command[0] == "SET" &&
        request.command[1] == "small" &&
        request.replied_at.value_or(never) > request.sent_at + max_wait_beside_load)
      long_wait = fmt::format("a load holds up no other node: {} took over {:g} s", request.mid,
                              in_seconds(max_wait_beside_load));
  }
  if (100 * unknown > cluster_.requests().size())
    violations.push_back(fmt::format("a write succeeds or is refused: {} of {} are unknown", unknown,
                                     cluster_.requests().size()));
  for (auto violation : {long_log_, slow_backup_, long_wait, find_wrong_time(cluster_)})
    if (violation)
      violations.push_back(std::move(*violation));
  return violations;
}

} // namespace troupe::testkit::chaos
