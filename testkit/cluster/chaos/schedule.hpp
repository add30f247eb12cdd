#pragma once
// The faults and requests of a chaos run, as data: generated from a seed, and shrunk when the run fails.

#include "testkit/cluster/members.hpp"
#include "testkit/cluster/test_cluster.hpp"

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
  membership, ///< membership change
};
inline constexpr std::size_t fault_kind_count = 12;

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
  duration length{0}; ///< zero for transfers and membership changes
  /// Outlasts the fault phase. The targets are a minority, and the cluster must stay available without them.
  bool persistent = false;
  /// The affected replicas; for a partition, one side.
  std::vector<replica_id> targets;
  /// The other side of a partition. Empty: all remaining replicas.
  std::vector<replica_id> others;
  /// Replace the first target with the leader at injection time.
  bool targets_leader = false;
  /// Crash and pause: the number of actor messages to process first. Disk error: which operation fails.
  std::size_t steps = 0;
  bool inbound = false;                    ///< one_way: drop messages to the targets instead of from them
  link_scope scope = link_scope::replicas; ///< for loss, duplicate, delay and throttle
  double probability = 0;                  ///< for loss, duplicate and delay
  duration latency{0};                     ///< for delay and slow_disk
  std::uint64_t bandwidth = 0;             ///< for throttle, in bytes per second
  std::uint64_t bit = 0;                   ///< for disk_error: selects the bit to flip
  member_role role = member_role::voter;   ///< for membership: the targets' new role
};

struct planned_request {
  std::size_t number = 0; ///< index in the original schedule
  duration at{0};
  replica_id client;
  replica_id to; ///< `no_replica`: the client's last known leader
  troupe::command command;
  retry_policy retry;
};

struct schedule {
  std::uint64_t seed = 0;
  cluster_options setup;
  duration fault_phase{0}; ///< faults and requests are spread over this period
  std::vector<fault> faults;
  std::vector<planned_request> requests;
};

/// Constraints on schedule generation.
struct schedule_options {
  std::set<fault_kind> faults; ///< allowed kinds; empty: all
  duration fault_phase{0};     ///< 0: random
  bool durable = false;        ///< use virtual disks, and also crash during writes
};

/// Deterministic for a given seed and options.
schedule generate_schedule(std::uint64_t seed, const schedule_options& options = {});

/// One-line descriptions.
std::string describe(const fault& spec);
std::string describe(const planned_request& request);
/// Describes the cluster and its timing in several lines, without a trailing newline.
std::string describe(const schedule& plan);

// ---- subsets of a schedule

/// Lists the schedule's faults and requests, such as "f0,f3-7,r12" or "none".
std::string selection_of(const schedule& plan);
/// Removes all items not in `selection`. Throws std::invalid_argument if it is malformed or out of range.
void apply_selection(schedule& plan, std::string_view selection);

} // namespace troupe::testkit::chaos
