#pragma once
// The faults and requests of a chaos run, as data: generated from a seed, and shrunk when the run fails.

#include "testkit/cluster/api/members.hpp"
#include "testkit/cluster/clients/networked_cluster.hpp"

#include <any>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace troupe::testkit::chaos {

enum class fault_kind {
  crash,      ///< crash, then restart from storage
  pause,      ///< like SIGSTOP and SIGCONT
  partition,  ///< symmetric network partition
  one_way,    ///< asymmetric network partition
  loss,       ///< messages are lost
  duplicate,  ///< messages are delivered twice
  delay,      ///< latency spikes, which reorder messages
  throttle,   ///< limited bandwidth
  transfer,   ///< leadership transfer
  slow_disk,  ///< high storage latency
  disk_error, ///< write error, read error or flipped bit; durable runs only
  small_disk, ///< little or no free space; durable runs only
  membership, ///< membership change
  // Servers only, except that nodes have the first four, rollback, upgrade and silence too:
  stall,         ///< one thread of a node does not run
  reconnect,     ///< a node's peer connections are reset
  clock_jump,    ///< wall clocks are wrong for a while
  startup_clock, ///< all nodes restart, some with a wrong wall clock
  slow_fsync,    ///< high storage latency on all nodes, which outlasts the fault phase
  corruption,    ///< the log or the snapshot is damaged
  rollback,      ///< a member restarts from an older copy of its directory
  upgrade,       ///< a node restarts with the latest cluster version
  unmount,       ///< a majority runs with empty directories for a while, and then gets its own back
  copy,          ///< further servers start from copies of running members' directories
  silence,       ///< open peer connections accept bytes and discard them; new ones work
  // Nodes only:
  slow_machine, ///< the calls of a state machine take time
  backup,       ///< a node takes a backup, which is checked against the log
  // Only in `run_chaos`:
  log_clock_step, ///< log time leaps ahead on all replicas, while their timers go on as before
};
/// The number of kinds that `generate_schedule` and `--faults` know.
inline constexpr std::size_t fault_kind_count = 26;
constexpr bool is_server_only(fault_kind kind) {
  return kind > fault_kind::membership && kind < fault_kind::slow_machine;
}
constexpr bool is_node_only(fault_kind kind) {
  return kind == fault_kind::slow_machine || kind == fault_kind::backup;
}

/// Returns the name used by `--faults`: the enumerator with hyphens, such as `one-way`.
std::string_view to_string(fault_kind kind);
/// Throws std::invalid_argument, listing the valid names, if `name` is unknown.
fault_kind parse_fault_kind(std::string_view name);

/// The links that a network fault affects.
enum class link_scope { replicas, clients, from_target };

struct fault {
  std::size_t number = 0; ///< index in the original schedule
  fault_kind kind = fault_kind::crash;
  duration at{0};     ///< since the start of the run
  duration length{0}; ///< zero for a single event, such as a transfer; for rollback, the age of the copy
  /// Outlasts the fault phase, and the cluster must stay available. Except for slow_fsync, the targets are a
  /// minority.
  bool persistent = false;
  /// The affected replicas; for a partition, one side.
  std::vector<replica_id> targets;
  /// The other side of a partition. Empty: all remaining replicas. For a transfer: the node whose
  /// `transfer_leadership` is called. Empty: Raft is told directly, even if the target is not fit.
  std::vector<replica_id> others;
  /// Replace the first target with the leader at injection time.
  bool targets_leader = false;
  /// Crash and pause: the number of actor messages to process first. Disk error: which operation fails.
  std::size_t steps = 0;
  bool inbound = false;                    ///< one_way and silence: to the targets instead of from them
  link_scope scope = link_scope::replicas; ///< for loss, duplicate, delay and throttle
  double probability = 0;                  ///< for loss, duplicate and delay
  duration latency{0};           ///< for delay, slow_disk and slow_fsync; for startup_clock, the downtime
  std::uint64_t bandwidth = 0;   ///< for throttle, in bytes per second
  std::uint64_t bit = 0;         ///< for disk_error and corruption: selects the damage
  std::size_t free_segments = 0; ///< for small_disk: the space that is left
  /// For membership: the targets' new role. A server that is to be a learner loses its disk and joins again;
  /// one without a role is removed and replaced. For a node, see member_changes.hpp.
  member_role role = member_role::voter;
  std::chrono::milliseconds skew{0};         ///< for the faults of clocks: how far ahead
  node_thread thread = node_thread::clients; ///< for stall
  call_times times{};                        ///< for slow_machine
  bool is_downgrade = false;                 ///< for the upgrade of a node: to the previous program
  bool is_clean = false;                     ///< likewise: it stops cleanly, instead of crashing
  bool is_of_node = false;                   ///< the target runs `troupe::node`
};

struct planned_request {
  std::size_t number = 0; ///< index in the original schedule
  duration at{0};
  replica_id client;
  replica_id to; ///< `no_replica`: the client's last known leader
  troupe::command command;
  retry_policy retry;
  std::any workload; ///< for a target whose requests are more than one command
};

class target;
/// The course replica; see target.hpp.
const target& replica_target();
/// Nodes with the key-value store.
const target& node_target();

struct schedule {
  const chaos::target* target = &replica_target();
  std::uint64_t seed = 0;
  cluster_setup setup;
  std::any settings;             ///< the target's own configuration, beyond `setup`
  duration request_timeout{0};   ///< after this long a node fails a request; 0: it never does
  duration fault_phase{0};       ///< faults and requests are spread over this period
  std::string read_consistency;  ///< see `schedule_options`
  bool has_custom_state = false; ///< the state machine must get only the commands of `requests`
  bool has_mistake = false;      ///< in the program to which nodes are upgraded; see mistakes.hpp
  /// If set, no other member has a lasting fault, and the others must make progress; see troubled_member.hpp.
  replica_id troubled = no_replica;
  replica_id loaded = no_replica; ///< if set, it gets a steady stream of writes; see sustained_load.hpp
  std::vector<fault> faults;
  std::vector<planned_request> requests;
};

/// Constraints on schedule generation.
struct schedule_options {
  std::set<fault_kind> faults; ///< allowed kinds; empty: all
  duration fault_phase{0};     ///< 0: random
  bool durable = false;        ///< use virtual disks, and also crash during writes
  const chaos::target* target = &replica_target();
  /// For servers: the value of this setting throughout the run. Empty: it is random, and may change.
  std::string read_consistency = {};
  std::size_t shards = 0;   ///< for servers: at least 2, or 0 for a cluster without shards
  bool has_upgrades = true; ///< for nodes: whether some runs begin with a previous version
};

/// Generates the faults and requests of a run. Deterministic for a given seed and options.
schedule generate_schedule(std::uint64_t seed, const schedule_options& options = {});

/// One-line descriptions.
std::string describe(const fault& spec);
std::string describe(const schedule& plan, const planned_request& request);
/// Describes the cluster and its timing in several lines, without a trailing newline.
std::string describe(const schedule& plan);

// ---- subsets of a schedule

/// Lists the schedule's faults and requests, such as "f0,f3-7,r12" or "none".
std::string selection_of(const schedule& plan);
/// Removes all items not in `selection`. Throws std::invalid_argument if it is malformed or out of range.
void apply_selection(schedule& plan, std::string_view selection);

} // namespace troupe::testkit::chaos
