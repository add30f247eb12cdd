#pragma once

#include "troupe/testkit/cluster/api/members.hpp"
#include "troupe/testkit/cluster/api/usage_error.hpp"
#include "troupe/testkit/cluster/simulation/network_links.hpp"

#include <memory>

namespace troupe::raft {
class core;
}

namespace troupe::testkit {

class simulation;
class virtual_disk;

/// The files of a replica at one instant; see `copy_disk`.
using disk_copy = std::shared_ptr<const virtual_disk>;

/// The calls that every in-process cluster has, whichever program its machines run.
///
/// Time is virtual. It begins at 1 s, ends after 365 days, and advances only in the calls that say "runs".
///
/// "Throws" means `usage_error`. Besides the cases that it lists, a function throws if it is given an id that
/// does not exist, an empty function, or a deadline beyond the end of time. A state machine must not control
/// its cluster; that throws too. An exception from a callback ends the call that runs the cluster.
class cluster_controls {
 public:
  cluster_controls() = default;
  cluster_controls(const cluster_controls&) = delete;
  cluster_controls& operator=(const cluster_controls&) = delete;
  virtual ~cluster_controls() = default;

  // ---- time

  /// Returns the virtual time.
  instant now() const;
  /// Returns the Unix time of a wall clock without skew.
  wall_time true_wall_time() const;
  /// Runs for this long. Throws if `interval` is negative.
  void run_for(duration interval);
  /// Runs up to and including `deadline`. Does nothing if that has passed.
  void run_until(instant deadline);
  /// Runs until `condition` holds. Returns false if it does not by `deadline`.
  bool run_until(const std::function<bool()>& condition, instant deadline);
  /// Runs until a leader has committed an entry of its term, and a majority follows it. Returns it, or
  /// `no_replica` after the timeout. The nodes that follow it get up to a second more to become ready. Throws
  /// if `timeout` is negative.
  replica_id elect(duration timeout = std::chrono::seconds(30));
  /// Schedules a callback, which may use the cluster. One for a time that has passed is called as soon as the
  /// cluster runs. Callbacks for the same instant are called in order. If one runs the cluster, as `put`
  /// does, later ones are called inside it, and that throws beyond a depth of 100; `submit` has no such
  /// limit.
  void schedule_at(instant when, std::function<void()> callback);

  // ---- processes

  /// Kills a replica, unless it is down. Its storage survives.
  void crash(replica_id id);
  /// Kills the leader, and returns its id. Throws if there is no leader.
  replica_id crash_leader();
  /// Stops a replica cleanly, unless it is down: it first syncs its log.
  void shut_down(replica_id id);
  /// Starts a replica from its storage, unless it is running. A disk fault may stop it again at once. Throws
  /// if `make_state` returns null.
  void start(replica_id id);
  /// Calls `start` for every replica.
  void start_all();
  /// Suspends a replica, like SIGSTOP. Messages wait in its socket buffer. Throws if it is down.
  void pause(replica_id id);
  /// Continues a replica, if it is paused.
  void resume(replica_id id);

  // ---- the network

  /// Partitions these replicas from the rest until `heal`, also from nodes that are added later. Clients
  /// still reach every replica. Throws if `inside` has none or all of the replicas.
  void isolate(const std::vector<replica_id>& inside);
  /// Restores all links that are cut.
  void heal() { network().heal(); }
  /// Returns the links, to cut or degrade them, or to hold messages.
  network_links& network();

  // ---- storage

  /// Delays the replica's writes; a crash during the delay loses them. Throws unless `latency` is from 0 to
  /// one day.
  void set_storage_latency(replica_id id, duration latency);
  /// Erases a replica's storage. At its next start, a node joins in place of its former self, and counts as
  /// `running` from then on. A course replica cannot tell, so violations may follow. Throws if the replica is
  /// running.
  void wipe(replica_id id);
  /// Fails one of the next disk operations (1: the next one), so that the replica stops itself. Throws if
  /// `operations` is 0. Without the option `durable`, it also throws unless `operations` is 1 and the replica
  /// is running.
  void fail_write(replica_id id, std::size_t operations);
  /// Cancels the faults of `fail_write`, `crash_in_write` and `fail_reads` that have not occurred yet.
  void clear_disk_faults(replica_id id);

  // ---- disks. For course replicas, all of these throw without the option `durable`. Faults belong to the
  // disk, so `wipe` and `restore_disk` end them.

  /// Cuts the power just before one of the next disk operations (1: the next one). If the replica is down,
  /// counting begins at its next start. An earlier crash cancels this one. Throws if `operations` is 0.
  void crash_in_write(replica_id id, std::size_t operations);
  /// Fails all reads of the disk, so that the replica refuses to start.
  void fail_reads(replica_id id);
  /// Shrinks the disk to what it holds now plus this many log segments, unless it is already smaller.
  void shrink_disk(replica_id id, std::size_t free_segments);
  /// Undoes `shrink_disk`.
  void grow_disk(replica_id id);
  /// Corrupts one bit, which `selector` chooses; any value is valid. If the replica then refuses to start,
  /// `start` restores the bit and tries again. Throws if the replica is running, or has no intact log.
  void flip_bit(replica_id id, std::uint64_t selector);
  /// Zeroes the last batch of the log; otherwise like `flip_bit`. Throws unless `shut_down` has stopped the
  /// replica, because after a crash this damage could not be told from a torn write.
  void zero_log_tail(replica_id id);
  /// Returns a copy of the replica's files.
  disk_copy copy_disk(replica_id id) const;
  /// Replaces the replica's files with an older copy. As after `wipe`, violations may follow. Throws if the
  /// replica is running, or if the copy is null, damaged or that of another id.
  void restore_disk(replica_id id, const disk_copy& copy);

  // ---- clocks

  /// Sets the rate of a replica's clock, in millionths of the true rate. Timers that are already set keep
  /// their deadlines. Throws unless `rate` is from 10'000 to 100'000'000.
  void set_clock_rate(replica_id id, std::int64_t rate);
  /// Steps a replica's clock forward, and fires the timeouts that expire. Throws if `amount` is negative, or
  /// takes the clock beyond 50 years.
  void advance_clock(replica_id id, duration amount);
  /// Sets how far a machine's wall clock is ahead. Call it again to correct that. Throws if `skew`
  /// exceeds 50 years in either direction.
  void set_clock_skew(replica_id id, std::chrono::milliseconds skew);

  // ---- leadership

  /// Begins a leadership transfer, unless both ids are the leader's. Throws if `from` is down or paused, or
  /// refuses: it must be the leader, and `to` another voter that it can reach.
  void transfer_leadership(replica_id from, replica_id to);

  // ---- inspection

  /// Returns the ids of all replicas, in order. `add_node` invalidates its iterators.
  const std::vector<replica_id>& ids() const;
  /// Returns the running leader with the highest term, if any. It may be paused or cut off.
  std::optional<replica_id> leader() const;
  /// Whether the replica is up, even if it is paused. One that has stopped itself goes down when the cluster
  /// next runs.
  bool running(replica_id id) const;
  /// Whether the replica is paused.
  bool paused(replica_id id) const;
  /// Whether all replicas are running, and have committed their whole logs up to the same index. Nodes that
  /// have left the cluster do not count.
  bool has_converged() const;
  /// Returns the latest configuration in the replica's log.
  raft::configuration members(replica_id id) const;
  /// Returns the replica's term. Throws if it is down.
  term_number term(replica_id id) const;
  /// Returns the replica's commit index. Throws if it is down.
  log_index commit_index(replica_id id) const;
  /// Returns the number of inputs that the Raft cores of all replicas have processed.
  std::uint64_t steps() const;
  /// Returns the first 100 violations of Raft's invariants so far, as "invariant: details".
  const std::vector<std::string>& violations() const;
  /// Names the seed, and the trace file or the command that records one, for the message of a failed test.
  std::string describe_run() const;

  // ---- unstable: the results need testkit/cluster/simulation/simulation.hpp, which includes CAF

  /// Returns the replica's Raft core, which is valid until it stops. Throws if it is down.
  const raft::core& core(replica_id id) const;
  /// Returns the simulation behind this class, with its hooks, single steps and stalls.
  virtual simulation& internals() const = 0;
};

} // namespace troupe::testkit
