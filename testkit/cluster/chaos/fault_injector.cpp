#include "testkit/cluster/chaos/fault_injector.hpp"

#include "testkit/cluster/chaos/target.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>

namespace troupe::testkit::chaos {

namespace {

using namespace std::chrono_literals;

/// Whether the fault is an event, rather than a condition that lasts until it is ended.
bool is_event(fault_kind kind) {
  using enum fault_kind;
  return kind == transfer || kind == membership || kind == reconnect || kind == corruption ||
         kind == rollback || kind == upgrade || kind == unmount || kind == copy || kind == silence ||
         kind == backup || kind == log_clock_step;
}

} // namespace

void degrade(link_quality& params, const fault& spec) {
  if (spec.kind == fault_kind::loss)
    params.loss = std::max(params.loss, spec.probability);
  if (spec.kind == fault_kind::duplicate)
    params.duplicate = std::max(params.duplicate, spec.probability);
  if (spec.kind == fault_kind::delay) {
    params.spike_probability = std::max(params.spike_probability, spec.probability);
    params.max_spike = std::max(params.max_spike, spec.latency);
  }
  if (spec.kind == fault_kind::throttle)
    params.bandwidth = params.bandwidth == 0 ? spec.bandwidth : std::min(params.bandwidth, spec.bandwidth);
}

fault_injector::fault_injector(const schedule& plan, node_driver& driver, note_logger log)
    : schedule_(plan), driver_(driver), cluster_(driver.cluster()), log_(std::move(log)) {
  for (const auto& spec : schedule_.faults)
    cluster_.schedule_at(cluster_.now() + spec.at, [this, &spec] { inject(spec); });
}

void fault_injector::inject(const fault& spec) {
  if (!driver_.accepts_faults())
    return log_(fmt::format("f{} is skipped", spec.number));
  log_(describe(spec));
  auto targets = spec.targets;
  if (const auto leader = cluster_.leader();
      spec.targets_leader && leader && std::find(targets.begin(), targets.end(), *leader) == targets.end())
    targets.front() = *leader;
  if (!is_event(spec.kind))
    return begin_fault(spec, targets);
  driver_.on_faults_changed(!active_.empty());
  if (spec.kind != fault_kind::transfer || !spec.others.empty())
    driver_.inject(spec, targets);
  else if (const auto leader = cluster_.leader(); leader && !cluster_.paused(*leader))
    cluster_.try_transfer_leadership(*leader, targets.front());
}

void fault_injector::begin_fault(const fault& spec, const std::vector<replica_id>& targets) {
  active_.push_back({&spec, targets});
  if (spec.kind == fault_kind::crash || spec.kind == fault_kind::pause || spec.kind == fault_kind::stall)
    for (auto id : targets) {
      if (spec.steps == 0)
        stop_node(spec, id);
      else if (cluster_.running(id))
        cluster_.after_steps(id, spec.steps, [this, &spec, id] { stop_node(spec, id); });
    }
  if (spec.kind == fault_kind::disk_error)
    for (auto id : targets)
      cluster_.fail_write(id, spec.steps);
  if (spec.kind == fault_kind::small_disk)
    for (auto id : targets)
      cluster_.shrink_disk(id, spec.free_segments);
  if (spec.kind == fault_kind::startup_clock) {
    for (auto id : cluster_.ids())
      cluster_.crash(id);
    cluster_.schedule_at(cluster_.now() + spec.latency, [this] { cluster_.start_all(); });
  }
  apply_active_faults();
  if (!spec.persistent)
    cluster_.schedule_at(cluster_.now() + spec.length,
                         [this, active = std::prev(active_.end())] { end_fault(active); });
}

bool fault_injector::is_active(const fault& spec) const {
  return std::any_of(active_.begin(), active_.end(),
                     [&](const auto& active) { return active.spec == &spec; });
}

/// Crashes, pauses or stalls the node, unless the fault has already ended.
void fault_injector::stop_node(const fault& spec, replica_id id) {
  if (!is_active(spec))
    return;
  if (spec.steps > 0)
    log_(fmt::format("f{} hits {}", spec.number, to_string(id)));
  if (spec.kind != fault_kind::crash && !cluster_.running(id))
    return;
  if (spec.kind == fault_kind::pause)
    cluster_.pause(id);
  else if (spec.kind == fault_kind::stall)
    cluster_.stall(id, spec.thread);
  else if (schedule_.setup.durable && spec.number % 2 == 0)
    crash_in_write(spec, id);
  else
    cluster_.crash(id);
}

/// Crashes during one of the next disk operations, or after a timeout if the disk stays idle.
void fault_injector::crash_in_write(const fault& spec, replica_id id) {
  constexpr std::size_t max_operations = 7;
  constexpr auto timeout = 50ms;
  cluster_.crash_in_write(id, 1 + spec.number / 2 % max_operations);
  cluster_.schedule_at(cluster_.now() + timeout, [this, &spec, id, incarnation = cluster_.incarnation(id)] {
    if (is_active(spec) && cluster_.incarnation(id) == incarnation)
      cluster_.crash(id);
  });
}

void fault_injector::end_fault(std::list<active_fault>::iterator active) {
  if (has_ended_)
    return; // the recovery phase has already ended this fault
  log_(fmt::format("f{} ends", active->spec->number));
  for (auto id : active->targets) {
    if (active->spec->kind == fault_kind::crash) {
      cluster_.crash(id); // in case the delayed crash has not triggered
      restart(*active->spec, id);
    }
    if (active->spec->kind == fault_kind::disk_error)
      repair(*active->spec, id);
    if (active->spec->kind == fault_kind::pause)
      cluster_.resume(id);
    if (active->spec->kind == fault_kind::stall)
      cluster_.end_stall(id, active->spec->thread);
  }
  active_.erase(active);
  apply_active_faults();
}

/// Sometimes loses power again during log recovery.
void fault_injector::restart(const fault& spec, replica_id id) {
  constexpr std::size_t max_operations = 9;
  if (schedule_.setup.durable && spec.number % 3 == 0) {
    cluster_.crash_in_write(id, 1 + spec.number / 3 % max_operations);
    cluster_.start(id);
    cluster_.crash(id);
  }
  cluster_.start(id);
}

/// Restarts after a disk error, sometimes with a read error or a flipped bit first.
void fault_injector::repair(const fault& spec, replica_id id) {
  cluster_.clear_disk_faults(id);
  cluster_.crash(id); // in case the write error has not triggered
  if (spec.number % 3 == 0) {
    cluster_.fail_reads(id);
    cluster_.start(id);
    if (cluster_.running(id))
      cluster_.add_violation(fmt::format("unreadable log prevents startup: {} is running", to_string(id)));
    cluster_.clear_disk_faults(id);
  } else if (spec.number % 3 == 1 && !schedule_.target->is_server()) {
    cluster_.try_flip_bit(id, spec.bit); // a corrupt server would rejoin, which needs a majority
  }
  cluster_.start(id);
}

/// Where faults overlap, the worst one applies.
void fault_injector::apply_active_faults() {
  configure_nodes();
  driver_.network().change_at_once([this] { configure_network(); });
  driver_.on_faults_changed(!active_.empty());
}

void fault_injector::configure_nodes() {
  std::map<replica_id, duration> latencies;
  std::map<replica_id, std::chrono::milliseconds> skews;
  std::map<replica_id, call_times> times;
  std::set<replica_id> small_disks;
  for (const auto& [spec, targets] : active_)
    for (auto id : spec->kind == fault_kind::slow_fsync ? cluster_.ids() : targets) {
      if (spec->kind == fault_kind::slow_disk || spec->kind == fault_kind::slow_fsync)
        latencies[id] = std::max(latencies[id], spec->latency);
      if (spec->kind == fault_kind::small_disk)
        small_disks.insert(id);
      auto& [apply, read, load, save_part, load_part] = times[id];
      apply = std::max(apply, spec->times.apply);
      read = std::max(read, spec->times.read);
      load = std::max(load, spec->times.load);
      save_part = std::max(save_part, spec->times.save_part);
      load_part = std::max(load_part, spec->times.load_part);
      skews[id] += spec->skew;
    }
  for (auto id : cluster_.ids()) {
    if (schedule_.setup.durable && !small_disks.contains(id))
      cluster_.grow_disk(id);
    cluster_.set_clock_skew(id, skews[id]);
    driver_.set_call_times(id, times[id]);
    cluster_.set_storage_latency(id, std::max(latencies[id], schedule_.setup.storage_latency));
  }
}

void fault_injector::configure_network() {
  auto& network = driver_.network();
  network.heal();
  auto links = schedule_.setup.network;
  auto clients = schedule_.setup.client_network;
  std::map<replica_id, link_quality> by_sender;
  for (const auto& [spec, targets] : active_) {
    if (spec->kind == fault_kind::partition || spec->kind == fault_kind::one_way)
      apply_partition(*spec, targets);
    if (spec->scope == link_scope::clients)
      degrade(clients, *spec);
    else if (spec->scope == link_scope::replicas)
      degrade(links, *spec);
    else
      degrade(by_sender.try_emplace(targets.front(), schedule_.setup.network).first->second, *spec);
  }
  network.set_quality(links);
  network.set_client_quality(clients);
  for (auto from : cluster_.ids())
    for (auto to : cluster_.ids())
      network.set_quality(from, to, by_sender.contains(from) ? std::optional(by_sender[from]) : std::nullopt);
}

void fault_injector::apply_partition(const fault& spec, const std::vector<replica_id>& targets) {
  auto& network = driver_.network();
  for (auto target : targets)
    for (auto other : spec.others.empty() ? cluster_.ids() : spec.others) {
      if (std::find(targets.begin(), targets.end(), other) != targets.end())
        continue;
      if (spec.kind == fault_kind::partition || !spec.inbound)
        network.cut_one_way(target, other);
      if (spec.kind == fault_kind::partition || spec.inbound)
        network.cut_one_way(other, target);
    }
}

// ---- recovery

std::optional<std::set<replica_id>> fault_injector::end_fault_phase() {
  log_("fault phase ends");
  has_ended_ = true;
  std::set<replica_id> stopped;
  std::erase_if(active_, [](const auto& active) { return !active.spec->persistent; });
  for (const auto& [spec, targets] : active_)
    if (spec->kind == fault_kind::crash || spec->kind == fault_kind::pause)
      stopped.insert(targets.begin(), targets.end());
  apply_active_faults();
  for (auto id : cluster_.ids())
    if (!stopped.contains(id)) {
      cluster_.resume(id);
      cluster_.start(id);
    }
  if (active_.empty())
    return std::nullopt;
  const auto& [spec, targets] = active_.front();
  return spec->kind == fault_kind::slow_fsync ? std::set<replica_id>()
                                              : std::set(targets.begin(), targets.end());
}

void fault_injector::heal_all() {
  log_("all faults healed");
  active_.clear();
  apply_active_faults();
  for (auto id : cluster_.ids()) {
    cluster_.clear_disk_faults(id);
    cluster_.resume(id);
  }
  cluster_.start_all();
}

} // namespace troupe::testkit::chaos
