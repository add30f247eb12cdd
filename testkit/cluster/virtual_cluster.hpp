#pragma once
// A deterministic discrete-event simulation of a cluster. The production actors run in one event loop, and
// all randomness comes from one seed. Virtual time stands still while any actor is runnable, then jumps to
// the next event.
//
// This class provides the machines: processes, disks and clocks. A subclass provides the program that runs on
// them: replica_cluster the course replica, server_cluster the server. Functions take the id of a machine,
// which is also its id in Raft until a server rejoins its cluster; see `member_of`.
//
// Invariants are checked after every Raft step and on every message (protocol/raft/invariants.hpp and
// checkers/). Violations are recorded and never abort the process.

#include "actors/runtime/loop_scheduler.hpp"
#include "actors/trace/context.hpp"
#include "actors/trace/recorder.hpp"
#include "protocol/raft/invariants.hpp"
#include "protocol/random_source.hpp"
#include "testkit/cluster/checkers/commit_checker.hpp"
#include "testkit/cluster/checkers/election_checker.hpp"
#include "testkit/cluster/checkers/lease_checker.hpp"
#include "testkit/cluster/checkers/storage_checker.hpp"
#include "testkit/cluster/virtual_log.hpp"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace troupe::testkit {

struct virtual_cluster_options {
  std::size_t replicas = 3; ///< 1 to 21; ids start at 0000
  /// Initial storage contents, by replica. The remaining replicas start empty.
  std::vector<raft::stored_state> stored{};
  /// The entries committed before the start, from index 1.
  std::vector<raft::entry_ptr> committed{};
  /// The initial configuration. By default all replicas are voters.
  std::optional<raft::configuration> members{};
  std::uint64_t seed = 1;
  raft::options raft{}; ///< raft.seed is ignored: each incarnation derives its own from `seed`
  /// Clock rates in ppm of true time, by replica. The default is 1'000'000.
  std::vector<std::int64_t> clock_rates{};
  /// Initial clock offsets from true time, by replica. Must not be negative.
  std::vector<duration> clock_offsets{};
  /// Initial storage latency of every replica; see set_storage_latency.
  duration storage_latency{0};
  /// Use the real on-disk log on a virtual_disk, which can lose unsynced data in a crash.
  bool durable = false;
  /// Optional. Tracing does not affect the run.
  trace::recorder* recorder = nullptr;
  /// Sync as a server does, while the log store actor keeps running; see virtual_log.
  bool syncs_in_background = false;
  /// Allows `keep_router_busy`, at the cost of two stack switches for each message.
  bool routers_take_time = false;
  /// Must be off if the nodes start from directories whose history the checkers have not seen.
  bool checks_raft = true;
};

class virtual_cluster {
 public:
  using message_hook = std::function<void(replica_id from, replica_id to, const peer_message&)>;
  using log_hook = std::function<void(replica_id, actors::log_level, const std::string&)>;
  using rejection_hook = std::function<void(replica_id, const std::string& reason)>;

  virtual ~virtual_cluster() = default;
  virtual_cluster(const virtual_cluster&) = delete;
  virtual_cluster& operator=(const virtual_cluster&) = delete;

  /// Called with every peer message before it is encoded.
  void on_message(message_hook hook) { on_message_ = std::move(hook); }
  /// Called with every log line.
  void on_log(log_hook hook) { on_log_ = std::move(hook); }
  /// Called when a replica's Raft core rejects an input.
  void on_rejection(rejection_hook hook) { on_rejection_ = std::move(hook); }

  const std::vector<replica_id>& ids() const { return ids_; }
  /// The node's id in Raft; `no_replica` if it is a server with an empty disk.
  replica_id member_of(replica_id id) const { return find(id).member; }
  /// The inverse of `member_of`; `no_replica` for an id that is not in use.
  replica_id node_of(replica_id member) const;

  // ---- process control. Calls take effect immediately; use `schedule_at` to defer them.

  /// Starts a replica from its storage. Does nothing if it is running.
  void start(replica_id id);
  void start_all();
  /// Kills a replica. Its storage survives.
  void crash(replica_id id);
  /// Crashes the leader and returns its id, or `no_replica` if there is no leader.
  replica_id crash_leader();
  /// Stops a replica after it has finished its sync and recorded a clean shutdown.
  void shut_down(replica_id id);
  /// Cuts the power just before the given disk operation (1: the next one). If the replica is down, counting
  /// begins at its next start. Does nothing unless `durable` is set.
  void crash_in_write(replica_id id, std::size_t operations);
  /// Fails the given disk operation (1: the next one); the replica must then stop itself. Unless `durable` is
  /// set, fails the next write.
  void fail_write(replica_id id, std::size_t operations);
  /// Shrinks the disk to what it holds now plus `free_segments`, unless it is already smaller. Needs
  /// `durable`.
  void shrink_disk(replica_id id, std::size_t free_segments);
  /// Undoes `shrink_disk`.
  void grow_disk(replica_id id);
  /// Fails all disk reads; the replica must then refuse to start.
  void fail_reads(replica_id id);
  /// Cancels the pending disk faults injected by `crash_in_write`, `fail_write` and `fail_reads`.
  void clear_disk_faults(replica_id id);
  /// Corrupts one durable bit in any file. The last batch is excluded, because corruption there looks like a
  /// torn write. If the node then refuses to start, the bit is restored and the start is retried.
  /// Precondition: the replica is down.
  /// @param selector  any value; selects the file, byte and bit
  void flip_bit(replica_id id, std::uint64_t selector);
  /// Erases the storage, as if the disk were replaced. Precondition: the replica is down.
  virtual void wipe(replica_id id);
  /// Zeroes the last batch of the log, which a node can detect only after `shut_down`. Otherwise like
  /// `flip_bit`. Does nothing if the last shutdown was not clean.
  void zero_log_tail(replica_id id);
  /// A copy of the node's directory at this instant. Precondition: `durable` is set.
  virtual_disk copy_disk(replica_id id) const { return find(id).storage.disk->copy(); }
  /// Replaces the directory with an older copy. Precondition: the replica is down.
  void restore_disk(replica_id id, virtual_disk copy);
  /// Suspends a replica until `resume`, like SIGSTOP. Incoming messages queue in simulated socket buffers.
  void pause(replica_id id);
  /// Also ends all stalls.
  void resume(replica_id id);
  /// Suspends the actors of one thread.
  void stall(replica_id id, node_thread thread);
  void end_stall(replica_id id, node_thread thread);
  /// Requests a leadership transfer. Has no effect unless `from` is the leader.
  void transfer_leadership(replica_id from, replica_id to);
  /// Proposes a membership change. The replica rejects it unless it is the leader and the change is allowed.
  void reconfigure(replica_id target, raft::configuration new_members);
  /// Calls `callback` after the replica's actors have processed `steps` more messages (at least 1), so that a
  /// fault can occur while messages between them are still queued. Cancelled if the replica crashes first.
  void after_steps(replica_id id, std::size_t steps, std::function<void()> callback);

  /// Delays the replica's writes; a crash during the delay loses them. 0: writes complete immediately.
  void set_storage_latency(replica_id id, duration latency);

  /// Sets the clock rate in ppm of true time. Timers that are already armed keep their deadlines.
  void set_clock_rate(replica_id id, std::int64_t rate);
  /// Steps the replica's clock forward and fires the Raft timeouts that expire as a result.
  void advance_clock(replica_id id, duration amount);
  const virtual_clock& clock(replica_id id) const { return find(id).clock; }
  /// Sets how far the machine's wall clock is ahead of `true_wall_time`. The skew survives restarts.
  void set_clock_skew(replica_id id, std::chrono::milliseconds skew) { find(id).wall_clock_skew = skew; }
  /// The Unix time of a wall clock without skew.
  wall_time true_wall_time() const;

  /// Whether the node takes part in Raft. A server does not while it waits to join its cluster.
  bool running(replica_id id) const { return find(id).actors() != nullptr; }
  /// Whether the node has a process whose output has an effect.
  bool is_alive(replica_id id) const { return find(id).is_alive; }
  bool paused(replica_id id) const { return find(id).paused; }
  /// Whether the node's router is in the middle of a message. Its state may then hold uncommitted writes.
  bool is_router_busy(replica_id id) const { return find(id).busy_router != nullptr; }
  /// The number of times the replica has been started.
  std::uint64_t incarnation(replica_id id) const { return find(id).incarnation; }

  // ---- time

  instant now() const;
  /// Schedules a callback. Callbacks for the same instant run in FIFO order.
  void schedule_at(instant when, std::function<void()> callback);
  /// The same, but cancelled if the node's current process has ended by then.
  void schedule_for(replica_id id, instant when, std::function<void()> callback);

  /// Returns `never` if no event is pending.
  instant next_event_time() const;
  /// Advances to `next_event_time` and processes the events that are due.
  void step();
  /// Processes all events up to and including `deadline`.
  void run_until(instant deadline);
  /// Steps until `condition` holds. Returns false if it does not by `deadline`.
  bool run_until(const std::function<bool()>& condition, instant deadline);
  void run_for(duration interval) { run_until(now() + interval); }
  /// Runs until `established_leader` has a value. Returns it, or `no_replica` on timeout.
  replica_id elect(duration timeout = std::chrono::seconds(30));

  // ---- inspection, between steps

  /// Precondition for this and the next two functions: running(id).
  const raft::core& core(replica_id id) const { return running_node(id).core(); }
  actors::mailbox_depths mailbox_depths(replica_id id) const { return running_node(id).depths(); }
  /// Hashes the applied state.
  std::uint64_t checksum(replica_id id) const { return find(id).process->checksum(); }
  /// The running leader with the highest term. It may be paused, and therefore stale.
  std::optional<replica_id> leader() const;
  /// The leader, if it has committed an entry of its term and a majority follows it.
  std::optional<replica_id> established_leader() const;
  /// Whether all nodes are running, and have committed their whole logs up to the same index.
  bool has_converged() const;
  /// Whether a majority of voters remains without the `faulty` nodes, in the configuration of every node.
  virtual bool has_quorum_without(const std::set<replica_id>& faulty) const;
  /// The number of successful elections.
  std::size_t election_count() const { return raft_checker_.leaders().size(); }
  /// The configuration in a replica's log. Precondition: the replica has been started at least once.
  const raft::configuration& members(replica_id id) const { return raft_checker_.members_of(member_of(id)); }
  /// The committed entries from index 1. Entries seen only as part of a snapshot are null.
  const std::vector<raft::entry_ptr>& committed() const { return raft_checker_.committed(); }
  /// Total number of Raft steps on all replicas.
  std::uint64_t steps() const { return steps_; }

  // ---- verification

  void add_violation(std::string violation);
  /// The first 100 violations, as "invariant: details".
  const std::vector<std::string>& violations() const { return violations_; }

 protected:
  /// Starts no nodes. Virtual time begins at 1 s. Throws std::invalid_argument for invalid options.
  explicit virtual_cluster(virtual_cluster_options options);

  /// Starts the program. It must get its storage from `open_log`, and report to `after_step` and
  /// `check_message`.
  /// @throws disk::disk_error if the node refuses to start
  virtual std::unique_ptr<node_process> make_process(virtual_node& node) = 0;
  /// Called when a node stops itself. Returns whether it had a good reason, other than a disk failure.
  virtual bool on_fatal(virtual_node&, const std::string& /*reason*/) { return false; }
  /// The expiry of the router's read lease in true time, or the distant past if it has none.
  virtual instant router_lease_expiry(const virtual_node&) const { return instant{duration::min()}; }

  /// A subclass must call this in its destructor.
  void crash_all();
  /// Crashes a node from inside one of its actors, which cannot destroy the process. Output stops
  /// immediately. The deferred crash is skipped if the node has restarted in the meantime.
  void defer_crash(replica_id id);
  /// Called by the node's router in the middle of a message. Returns when `length` has passed and the router
  /// is neither paused nor stalled; the rest of the simulation goes on meanwhile. Returns false, possibly
  /// early, if the process has ended: the router must then finish its message.
  /// Precondition: `routers_take_time` is set.
  bool keep_router_busy(virtual_node& node, duration length);
  /// Gives the node another id in Raft, under which it has stored nothing yet.
  void change_member(virtual_node& node, replica_id member);
  bool has_lost_storage(replica_id member) const { return lost_storage_.contains(member); }
  /// Replaces the disk by one with a log for `node.member`, or by an empty one if that is `no_replica`.
  void create_disk(virtual_node& node);
  /// Valid until the process ends.
  actors::storage& open_log(virtual_node& node, const std::string& cluster_name = {});
  actors::host make_host(virtual_node& node);
  /// The Raft options of a new incarnation.
  raft::options next_raft_options();
  void after_step(virtual_node& node, const raft::core& core, const raft::effects& effects);
  void check_message(const virtual_node& node, replica_id to, const peer_message& message);
  void run_until_idle();
  void emit_log(replica_id id, actors::log_level level, const std::string& text);

  replica_view view_of(const virtual_node& node, const raft::core& core) const;
  const virtual_node& find(replica_id id) const { return nodes_.at(id.value); }
  virtual_node& find(replica_id id) { return nodes_.at(id.value); }
  actors::node& running_node(replica_id id) const;
  const raft::configuration& initial_members() const { return *options_.members; }
  const raft::invariant_checker& raft_checker() const { return raft_checker_; }
  lease_checker& stickiness_checker() { return checkers_.leases; }
  caf::actor_system& actor_system() { return system_->system(); }
  trace::recorder* recorder() const { return options_.recorder; }

 private:
  friend class virtual_log;
  struct checker_set {
    election_checker elections;
    lease_checker leases;
    commit_checker commits;
    storage_checker storage;
  };
  struct scheduled_event {
    instant when;
    std::uint64_t sequence = 0; ///< breaks ties in FIFO order
    std::function<void()> callback;
    trace::context cause; ///< trace context at scheduling time
    bool operator<(const scheduled_event& other) const {
      return std::tie(other.when, other.sequence) < std::tie(when, sequence);
    }
  };

  bool try_start(virtual_node& node);
  void resume_actors(virtual_node& node);
  void trace_event(std::string_view event, const virtual_node& node, std::string_view text = {});
  checker_set make_checkers();
  bool has_stored(replica_id member, log_index index, term_number term) const;
  void check_start(const virtual_node& node);
  void stop_on_livelock();
  void tick_raft(virtual_node& node);
  void run_job(std::size_t index);
  void continue_router(virtual_node& node);
  void count_step(virtual_node& node);
  void forget_storage(virtual_node& node);
  bool delays_log_store(const virtual_node& node) const;
  void suspend_storage(virtual_node& node);
  void schedule_flush(virtual_node& node);
  void flush_storage(virtual_node& node);

  virtual_cluster_options options_; ///< `members` is set
  std::vector<replica_id> ids_;
  random_source scheduler_rng_;
  random_source seed_rng_;
  message_hook on_message_;
  log_hook on_log_;
  rejection_hook on_rejection_;

  raft::invariant_checker raft_checker_;
  checker_set checkers_;
  /// What members had stored before they lost it. A leader may still count their acknowledgements.
  std::multimap<replica_id, actors::memory_storage> lost_storage_;
  std::vector<std::string> violations_;
  std::uint64_t steps_ = 0;
  instant last_job_time_;
  std::uint64_t jobs_this_instant_ = 0;
  std::size_t countdowns_ = 0; ///< total over all replicas

  std::vector<scheduled_event> events_; ///< a heap, earliest first
  std::uint64_t next_event_sequence_ = 0;
  std::size_t steps_this_instant_ = 0;
  bool livelocked_ = false; ///< virtual time has stopped advancing
  std::unique_ptr<actors::loop_system> system_;
  std::unique_ptr<fiber> fiber_; ///< on which the next actor runs, if `routers_take_time` is set
  std::vector<virtual_node> nodes_;
  std::map<replica_id, std::unique_ptr<virtual_log>> logs_; ///< of the current processes
};

} // namespace troupe::testkit
