#pragma once
// Injects and ends the faults of a schedule.

#include "testkit/cluster/chaos/cluster_driver.hpp"

#include <list>
#include <map>

namespace troupe::testkit::chaos {

/// The links that a network fault affects.
enum class link_scope { replicas, clients, from_target };

/// What the faults that are active add up to. Where they overlap, the worst one applies.
struct conditions {
  struct machine {
    duration storage_latency{0};
    std::chrono::milliseconds skew{0};
    bool has_small_disk = false, is_stopped = false;
  };

  std::vector<replica_id> ids;
  link_quality healthy; ///< of the links between replicas
  link_quality client_links{}, replica_links = healthy;
  std::map<replica_id, link_quality> links_from{};
  std::set<std::pair<replica_id, replica_id>> cuts{};
  std::map<replica_id, machine> machines{};
  bool spares_no_node = false; ///< so the cluster must be available with the faulty nodes

  link_quality& links(link_scope scope, replica_id target);
  /// Cuts the links between the targets and the others, which by default are all remaining replicas.
  void cut(const std::vector<replica_id>& targets, const std::vector<replica_id>& others, bool inbound);
  /// Gives the network these cuts, and this quality between replicas.
  void set_links(network_links& network) const;
};

/// A fault that has been injected. It lives as long as its injector.
struct injected_fault {
  cluster_controls& cluster;
  const cluster_setup& setup;
  const note_logger& log;
  std::size_t number;
  duration length;
  std::vector<replica_id> targets; ///< with the leader, if the fault aims at that
  bool persistent;
  std::size_t steps = 0;
  bool is_active = false; ///< never for an event
  std::function<void(conditions&)> apply{};
  std::function<void(conditions::machine&)> affect{};
  std::function<void(replica_id)> release{};

  replica_id target() const { return targets.front(); }
  /// Logs what has become of this fault, such as "is skipped".
  void note(std::string_view text) const { log(fmt::format("f{} {}", number, text)); }
};

class fault_injector {
 public:
  /// Schedules all faults, relative to the cluster's current time. The arguments must outlive the injector.
  fault_injector(const auto& plan, auto& nodes, note_logger log)
      : setup_(plan.setup), nodes_(nodes), cluster_(nodes.cluster()), log_(std::move(log)) {
    for (const auto& spec : plan.faults)
      cluster_.schedule_at(cluster_.now() + spec.at, [this, &spec, &nodes] {
        auto& next = faults_.emplace_back(cluster_, setup_, log_, spec.number, spec.length, spec.targets,
                                          spec.persistent);
        if (admit(next, describe(spec), spec.targets_leader))
          visit_kind(spec, [&](const auto& kind) { inject(kind, next, nodes); });
      });
  }
  fault_injector(const fault_injector&) = delete;
  fault_injector& operator=(const fault_injector&) = delete;

  /// Ends all faults except the persistent one. If there is one, returns the nodes that the cluster must do
  /// without.
  std::optional<std::set<replica_id>> end_fault_phase();
  void heal_all();

 private:
  template <class K>
  void inject(const K& kind, injected_fault& next, [[maybe_unused]] auto& nodes) {
    if constexpr (requires { &K::apply; })
      next.apply = [&](conditions& now) { kind.apply(next.targets, now); };
    if constexpr (requires { &K::affect; })
      next.affect = [&](conditions::machine& machine) { kind.affect(machine); };
    if constexpr (requires { &K::release; })
      next.release = [&](replica_id id) { kind.release(next, id); };
    next.is_active = next.apply || next.affect || next.release;
    if (!next.is_active)
      nodes_.on_faults_changed(is_any_active());
    if constexpr (requires { kind.steps; })
      next.steps = kind.steps;
    if constexpr (requires { &K::hit; })
      hit_targets(next, [&](replica_id id) { kind.hit(next, id); });
    else if constexpr (requires { kind.inject(next); })
      kind.inject(next);
    else if constexpr (
        requires { &K::inject; } || requires { kind.inject(next, nodes); })
      kind.inject(next, nodes);
    if (next.is_active)
      hold(next);
  }
  void hit_targets(const injected_fault& next, const std::function<void(replica_id)>& hit);
  bool admit(injected_fault& next, const std::string& text, bool targets_leader);
  void hold(injected_fault& lasting);
  bool is_any_active() const { return std::ranges::any_of(faults_, &injected_fault::is_active); }
  conditions apply_active_faults();

  const cluster_setup& setup_;
  node_driver& nodes_;
  cluster_controls& cluster_;
  note_logger log_;
  std::list<injected_fault> faults_;
  bool has_ended_ = false; ///< the fault phase is over
};

} // namespace troupe::testkit::chaos
