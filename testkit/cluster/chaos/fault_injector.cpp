#include "testkit/cluster/chaos/fault_injector.hpp"

namespace troupe::testkit::chaos {

link_quality& conditions::links(link_scope scope, replica_id target) {
  if (scope == link_scope::from_target)
    return links_from.try_emplace(target, healthy).first->second;
  return scope == link_scope::clients ? client_links : replica_links;
}

void conditions::cut(const std::vector<replica_id>& targets, const std::vector<replica_id>& others,
                     bool inbound) {
  for (const auto target : targets)
    for (const auto other : others.empty() ? ids : others)
      if (!std::ranges::contains(targets, other))
        cuts.insert(inbound ? std::pair(other, target) : std::pair(target, other));
}

void conditions::set_links(network_links& network) const {
  network.heal();
  for (const auto& [from, to] : cuts)
    network.cut_one_way(from, to);
  network.set_quality(replica_links);
}

void fault_injector::hit_targets(const injected_fault& next, const std::function<void(replica_id)>& hit) {
  for (const auto id : next.targets)
    if (next.steps == 0)
      hit(id);
    else if (cluster_.running(id))
      cluster_.internals().at(id).after_steps(next.steps, [&next, hit, id] {
        if (!next.is_active)
          return;
        next.note("hits " + to_string(id));
        hit(id);
      });
}

/// Logs the fault, and aims it at the leader. Returns false if it is skipped.
bool fault_injector::admit(injected_fault& next, const std::string& text, bool targets_leader) {
  const bool is_accepted = nodes_.accepts_faults();
  is_accepted ? log_(text) : next.note("is skipped");
  if (const auto leader = cluster_.leader();
      targets_leader && leader && !std::ranges::contains(next.targets, *leader))
    next.targets.front() = *leader;
  if (is_any_active()) // if this fault adds a node, the active ones cover that before it can send anything
    cluster_.schedule_at(cluster_.now(), [this, machines = cluster_.ids().size()] {
      if (cluster_.ids().size() > machines)
        apply_active_faults();
    });
  return is_accepted;
}

void fault_injector::hold(injected_fault& lasting) {
  apply_active_faults();
  if (!lasting.persistent)
    cluster_.schedule_at(cluster_.now() + lasting.length, [this, &lasting] {
      if (has_ended_)
        return; // the recovery phase has already ended this fault
      lasting.note("ends");
      if (lasting.release)
        std::ranges::for_each(lasting.targets, lasting.release);
      lasting.is_active = false;
      apply_active_faults();
    });
}

conditions fault_injector::apply_active_faults() {
  conditions now{cluster_.ids(), setup_.network, setup_.client_network};
  for (const auto& any : faults_)
    if (any.is_active && any.apply)
      any.apply(now);
    else if (any.is_active && any.affect)
      for (const auto id : any.targets)
        any.affect(now.machines[id]);
  for (const auto id : now.ids) {
    const auto& machine = now.machines[id];
    if (setup_.durable && !machine.has_small_disk)
      cluster_.grow_disk(id);
    cluster_.set_clock_skew(id, machine.skew);
    nodes_.configure(id);
    cluster_.set_storage_latency(id, std::max(machine.storage_latency, setup_.storage_latency));
  }
  auto& network = cluster_.network();
  network.change_at_once([&] {
    now.set_links(network);
    network.set_client_quality(now.client_links);
    for (const auto from : now.ids)
      for (const auto to : now.ids)
        network.set_quality(
            from, to, now.links_from.contains(from) ? std::optional(now.links_from[from]) : std::nullopt);
  });
  nodes_.on_faults_changed(is_any_active());
  return now;
}

std::optional<std::set<replica_id>> fault_injector::end_fault_phase() {
  log_("fault phase ends");
  has_ended_ = true;
  for (auto& any : faults_)
    any.is_active = any.is_active && any.persistent;
  auto now = apply_active_faults();
  for (const auto id : cluster_.ids())
    if (!now.machines[id].is_stopped) {
      cluster_.resume(id);
      cluster_.start(id);
    }
  const auto persistent = std::ranges::find_if(faults_, &injected_fault::is_active);
  if (persistent == faults_.end())
    return std::nullopt;
  return now.spares_no_node ? std::set<replica_id>()
                            : std::set(persistent->targets.begin(), persistent->targets.end());
}

void fault_injector::heal_all() {
  log_("all faults healed");
  for (auto& any : faults_)
    any.is_active = false;
  apply_active_faults();
  for (const auto id : cluster_.ids()) {
    cluster_.clear_disk_faults(id);
    cluster_.resume(id);
  }
  cluster_.start_all();
}

} // namespace troupe::testkit::chaos
