#pragma once
// The kinds of faults that only nodes have. fault.hpp describes their members.

#include "testkit/cluster/chaos/faults.hpp"
#include "testkit/cluster/chaos/member_changes.hpp"
#include "testkit/cluster/chaos/mistakes.hpp"
#include "testkit/cluster/chaos/sustained_load.hpp"
#include "testkit/cluster/chaos/upgrades.hpp"

namespace troupe::testkit::chaos {

/// The nodes of a chaos run, and what their faults share.
struct operated_nodes final : node_driver {
  operated_nodes(const node_schedule& plan, trace::recorder* recorder);

  node_cluster& cluster() override { return nodes; }
  std::string describe_message(replica_id, replica_id, std::string_view bytes) const override;
  void configure(replica_id id) override;
  void reset_connections(const injected_fault& fault) { nodes.reset_connections(fault.target()); }
  void silence_connections(replica_id id, bool inbound) { nodes.silence_connections(id, inbound); }

  node_cluster nodes;
  member_changes members{nodes};
  upgrade_operator upgrades;
  std::optional<mistake_operator> mistake;
  std::optional<load_checker> load;
  std::vector<std::shared_ptr<const node_cluster::admin_call>> calls;      ///< each must get an answer
  std::vector<std::pair<const injected_fault*, call_times>> slow_machines; ///< also those that have ended
};

/// As an operator would: `voter` adds a node, `learner` replaces the disk of each target, and `none` removes
/// it.
struct node_membership_fault {
  static constexpr std::string_view name = membership_fault::name;
  static constexpr std::uint64_t rng_stream = membership_fault::rng_stream;
  member_role role = member_role::voter;

  std::string describe(const std::string& targets) const {
    if (role == member_role::voter)
      return "add a node";
    return (role == member_role::learner ? "replace the disk of " : "remove ") + targets;
  }
  void draw(fault_draft& draft) { role = drawn<membership_fault>(draft).role; }
  void inject(const injected_fault& fault, operated_nodes& nodes) const { nodes.members.change(fault, role); }
};

/// The target restarts from a copy of its directory, which is as old as the fault is long.
struct node_rollback_fault {
  static constexpr std::string_view name = "rollback";
  static constexpr std::uint64_t rng_stream = 278;

  std::string describe(const std::string& targets) const {
    return fmt::format("copy the directory of {}, and put that back later", targets);
  }
  void draw(fault_draft& draft) { draft.pick_fixed(); }
  void inject(const injected_fault& fault, operated_nodes& nodes) const { nodes.members.roll_back(fault); }
};

/// The target restarts with another program. One that is down gets it at its next start. See `add_upgrades`.
struct node_upgrade_fault {
  static constexpr std::string_view name = "upgrade";
  std::size_t program = new_program;
  bool is_clean = false; ///< it stops cleanly, instead of crashing

  std::string describe(const std::string& targets) const {
    return (program == old_program ? "downgrade " : "upgrade ") + targets +
           (is_clean ? "" : " after a crash");
  }
  void inject(const injected_fault& fault, operated_nodes& nodes) const {
    auto& cluster = nodes.cluster();
    const auto id = fault.target();
    if (nodes.mistake && !nodes.mistake->begins_install(id, program))
      return;
    const bool was_alive = cluster.internals().is_alive(id);
    (is_clean && was_alive && !cluster.paused(id)) ? cluster.shut_down(id) : cluster.crash(id);
    cluster.install(id, program);
    if (was_alive)
      cluster.start(id);
  }
};

/// The calls of the targets' state machines take time.
struct slow_machine_fault {
  static constexpr std::string_view name = "slow-machine";
  call_times times{};

  std::string describe(const std::string& targets) const {
    return fmt::format("on {}, an apply takes {:.6f} s, a read {:.6f} s and a load {:.6f} s", targets,
                       in_seconds(times.apply), in_seconds(times.read), in_seconds(times.load));
  }
  void draw(fault_draft& draft) {
    draft.pick_several(0.2);
    for (auto* const time : {&times.apply, &times.read, &times.load})
      *time = uniform(draft.rng, 0ms, one_of<duration>(draft.rng, {10ms, 300ms, 3s}));
  }
  void inject(const injected_fault& fault, operated_nodes& nodes) const {
    nodes.slow_machines.emplace_back(&fault, times);
  }
  void release(const injected_fault&, replica_id) const {} // `configure` counts only the active faults
};

/// The target takes a backup, which is checked against the log.
struct backup_fault {
  static constexpr std::string_view name = "backup";

  std::string describe(const std::string& targets) const { return "take a backup at " + targets; }
  void draw(fault_draft& draft) { transfer_fault{}.draw(draft); }
  void inject(const injected_fault& fault, operated_nodes& nodes) const {
    if (nodes.cluster().internals().is_alive(fault.target()))
      nodes.calls.push_back(nodes.cluster().begin_backup(fault.target()));
    if (nodes.load)
      nodes.load->on_backup(nodes.calls.back());
  }
};

/// Calls a node's `transfer_leadership`, sometimes without naming the successor. It replaces some transfers.
struct transfer_call_fault {
  static constexpr std::string_view name = transfer_fault::name;
  static constexpr bool is_unlisted = true;
  replica_id caller{};

  std::string describe(const std::string& targets) const {
    return fmt::format("ask {} to transfer leadership to {}", to_string(caller), targets);
  }
  void inject(const injected_fault& fault, operated_nodes& nodes) const {
    if (auto& cluster = nodes.cluster(); cluster.internals().is_alive(caller))
      nodes.calls.push_back(
          cluster.begin_transfer(caller, fault.number % 4 == 0 ? "" : to_string(fault.target())));
  }
};

/// Log time leaps ahead on all nodes, while their timers go on as before. Only `run_chaos` plans it.
struct log_clock_fault {
  static constexpr std::string_view name = "log-clock-step";
  static constexpr bool is_unlisted = true;
  std::chrono::milliseconds step{0};

  std::string describe(const std::string&) const {
    return fmt::format("advance the log time by {:.3f} s", in_seconds(step));
  }
  void inject(const injected_fault&, operated_nodes& nodes) const {
    nodes.cluster().advance_log_clocks(step);
  }
};

/// TCP duplicates nothing.
using node_fault_kind =
    common_faults<>::with<node_membership_fault, stall_fault, reconnect_fault, clock_jump_fault,
                          startup_clock_fault, node_rollback_fault, node_upgrade_fault, silence_fault,
                          slow_machine_fault, backup_fault, transfer_call_fault, log_clock_fault>;

} // namespace troupe::testkit::chaos
