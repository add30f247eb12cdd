#pragma once
// The kinds of faults that only servers have. testkit/cluster/chaos/fault.hpp describes their members.

#include "server/sim/server_nodes.hpp"
#include "testkit/cluster/chaos/faults.hpp"

namespace troupe::testkit::chaos {

/// A target that is to be a learner loses its disk and joins again. One without a role is removed and
/// replaced.
struct server_membership_fault {
  static constexpr std::string_view name = membership_fault::name;
  static constexpr std::uint64_t rng_stream = membership_fault::rng_stream;
  member_role role = member_role::none;

  std::string describe(const std::string& targets) const { return membership_fault{role}.describe(targets); }
  void draw(fault_draft& draft) {
    role = drawn<membership_fault>(draft).role;
    if (role == member_role::voter) // the leader promotes learners by itself
      role = one_of(draft.rng, {member_role::learner, member_role::none});
  }
  void inject(const injected_fault& fault, server_nodes& nodes) const {
    nodes.change_membership(fault, role);
  }
};

/// High storage latency on all nodes. It always outlasts the fault phase.
struct slow_fsync_fault {
  static constexpr std::string_view name = "slow-fsync";
  duration latency{0};

  std::string describe(const std::string&) const {
    return fmt::format("every sync takes {:.6f} s", in_seconds(latency));
  }
  void draw(fault_draft& draft) {
    const auto timeout = draft.setup.raft.election_timeout_min;
    draft.pick_fixed();
    latency = uniform(draft.rng, timeout / 2, 2 * timeout);
  }
  void apply(const replica_list&, conditions& now) const {
    for (const auto id : now.ids)
      slow_disk_fault{latency}.affect(now.machines[id]);
    now.spares_no_node = true;
  }
};

/// The log or the snapshot is damaged.
struct corruption_fault {
  static constexpr std::string_view name = "corruption";
  std::uint64_t selector = 0; ///< of the damage

  std::string describe(const std::string& targets) const { return "corrupt the directory of " + targets; }
  void draw(fault_draft& draft) { selector = draft.pick_event(); }
  void inject(const injected_fault& fault, server_nodes& nodes) const { nodes.corrupt(fault, selector); }
};

/// A member restarts from a copy of its directory, which is at least as old as the fault is long.
struct server_rollback_fault {
  static constexpr std::string_view name = "rollback";

  std::string describe(const std::string& targets) const {
    return fmt::format("copy the directories, then roll back {} or the next node", targets);
  }
  void draw(fault_draft& draft) { draft.pick_fixed(); }
  void inject(const injected_fault& fault, server_nodes& nodes) const { nodes.add(nodes.roll_back(fault)); }
};

/// The first node from the target on that needs it restarts with the latest cluster version.
struct server_upgrade_fault {
  static constexpr std::string_view name = "upgrade";

  std::string describe(const std::string& targets) const { return "upgrade " + targets; }
  void draw(fault_draft& draft) { draft.pick_event(); }
  void inject(const injected_fault& fault, server_nodes& nodes) const { nodes.upgrade_from(fault.target()); }
};

/// A majority runs with empty directories for a while, and then gets its own back.
struct unmount_fault {
  static constexpr std::string_view name = "unmount";

  std::string describe(const std::string&) const {
    return "start a majority with empty directories, once no other fault is active";
  }
  void draw(fault_draft& draft) { draft.pick_fixed(); }
  void inject(const injected_fault& fault, server_nodes& nodes) const {
    nodes.add(nodes.unmount_majority(fault));
  }
};

/// Further servers start from copies of running members' directories.
struct copy_fault {
  static constexpr std::string_view name = "copy";
  static constexpr std::uint64_t rng_stream = 270;
  std::uint64_t seed = 0;

  std::string describe(const std::string& targets) const { return "start copies of " + targets; }
  void draw(fault_draft& draft) {
    draft.pick();
    seed = draft.pick_event(draft.setup.replicas);
  }
  void inject(const injected_fault& fault, server_nodes& nodes) const {
    nodes.add(run_copies(nodes.cluster(), fault.targets, {seed, 0}, fault.log));
  }
};

using server_fault_kind =
    common_faults<duplicate_fault>::with<server_membership_fault, stall_fault, reconnect_fault,
                                         clock_jump_fault, startup_clock_fault, slow_fsync_fault,
                                         corruption_fault, server_rollback_fault, server_upgrade_fault,
                                         unmount_fault, copy_fault, silence_fault>;

} // namespace troupe::testkit::chaos
