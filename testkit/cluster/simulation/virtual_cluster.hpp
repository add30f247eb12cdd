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
#include "testkit/cluster/api/test_registration.hpp"
#include "testkit/cluster/api/usage_checks.hpp"
#include "testkit/cluster/checkers/commit_checker.hpp"
#include "testkit/cluster/checkers/election_checker.hpp"
#include "testkit/cluster/checkers/lease_checker.hpp"
#include "testkit/cluster/checkers/storage_checker.hpp"
#include "testkit/cluster/simulation/trace_file.hpp"
#include "testkit/cluster/simulation/virtual_log.hpp"

#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace troupe::testkit {

class virtual_network;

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
  /// The alternative to `recorder`: the cluster records a trace in this file.
  std::string trace_file{};
  /// Sync as a server does, while the log store actor keeps running; see virtual_log.
  bool syncs_in_background = false;
  /// Allows `keep_router_busy`, at the cost of two stack switches for each message.
  bool routers_take_time = false;
  /// Must be off if the nodes start from directories whose history the checkers have not seen.
  bool checks_raft = true;
};

/// Simulates the machines of a cluster. Unstable. "Throws" means `usage_error`, and the general rules of
/// `test_cluster` apply.
class virtual_cluster {
 public:
  using message_hook = std::function<void(replica_id from, replica_id to, const peer_message&)>;
  using log_hook = std::function<void(replica_id, actors::log_level, const std::string&)>;
  using step_hook = std::function<void(replica_id, const raft::effects&)>;

  virtual ~virtual_cluster() = default;
  virtual_cluster(const virtual_cluster&) = delete;
  virtual_cluster& operator=(const virtual_cluster&) = delete;

  // ---- hooks. They run inside an actor, where the functions that control or run the cluster throw. An
  // exception from a hook is rethrown at the end of the current or next step. Null removes a hook.

  /// Sets the hook for every peer message, before it is encoded.
  void on_message(message_hook hook) { set_hook(on_message_, std::move(hook)); }
  /// Sets the hook for every log line.
  void on_log(log_hook hook) { set_hook(on_log_, std::move(hook)); }
  /// Sets the hook for every step of a Raft core. It runs before the effects are applied.
  void on_step(step_hook hook) { set_hook(on_step_, std::move(hook)); }

  /// Returns the ids of all machines, in order.
  const std::vector<replica_id>& ids() const { return ids_; }
  /// Returns the node's id in Raft; `no_replica` if it is a server with an empty disk.
  replica_id member_of(replica_id id) const { return find(id).member; }
  /// The inverse of `member_of`; `no_replica` for an id that is not in use.
  replica_id node_of(replica_id member) const;

  // ---- processes. Calls take effect immediately; use `schedule_at` to defer them.

  /// Starts a node from its storage, unless it has a process.
  void start(replica_id id);
  /// Calls `start` for every node.
  void start_all();
  /// Kills a node, unless it is down. Its storage survives.
  void crash(replica_id id);
  /// Kills the leader, and returns its id. Throws if there is no leader.
  replica_id crash_leader();
  /// Stops a node, unless it is down, after it has finished its sync and recorded a clean shutdown.
  void shut_down(replica_id id);
  /// Suspends a node, like SIGSTOP. Messages wait in its socket buffers. Throws unless it is running.
  void pause(replica_id id);
  /// Ends a node's pause and all its stalls, if it has any.
  void resume(replica_id id);
  /// Suspends the actors of one thread. Throws unless the node is running.
  void stall(replica_id id, node_thread thread);
  /// Ends the stall of one thread, if it has one.
  void end_stall(replica_id id, node_thread thread);
  /// Calls `callback` after the node's actors have processed `steps` more messages, so that a fault can occur
  /// while messages between them are still queued. Cancelled if the node crashes first. The callback must not
  /// start a node or run the cluster. Throws if `steps` is 0, or unless the node is running.
  void after_steps(replica_id id, std::size_t steps, std::function<void()> callback);

  // ---- leadership and membership

  /// Begins a leadership transfer, unless both ids are the leader's. Throws if `from` is not running, is
  /// suspended, or refuses.
  void transfer_leadership(replica_id from, replica_id to);
  /// Proposes a configuration. Throws if it names an unknown member, and like `transfer_leadership`.
  void reconfigure(replica_id target, raft::configuration new_members);
  /// Requests a leadership transfer, and does not report whether it begins.
  void try_transfer_leadership(replica_id from, replica_id to);
  /// Requests a configuration, and does not report whether it is proposed. Throws for an unknown member.
  void try_reconfigure(replica_id target, raft::configuration new_members);

  // ---- storage

  /// Delays the node's writes; a crash during the delay loses them. Throws unless `latency` is from 0 to
  /// `max_delay`.
  void set_storage_latency(replica_id id, duration latency);
  /// Erases the storage, as if the disk were replaced. Throws unless the node is down.
  virtual void wipe(replica_id id);
  /// Fails the given disk operation (1: the next one), so that the node stops itself. Throws if `operations`
  /// is 0. Without `durable`, it also throws unless `operations` is 1 and the node is running.
  void fail_write(replica_id id, std::size_t operations);
  /// Cancels the faults of `fail_write`, `crash_in_write` and `fail_reads` that have not occurred yet.
  void clear_disk_faults(replica_id id);

  // ---- disks. All of these throw without the option `durable`. Faults belong to the disk, so `wipe` and
  // `restore_disk` end them.

  /// Cuts the power just before the given disk operation (1: the next one). If the node is down, counting
  /// begins at its next start. An earlier crash cancels this one. Throws if `operations` is 0.
  void crash_in_write(replica_id id, std::size_t operations);
  /// Fails all disk reads, so that the node refuses to start.
  void fail_reads(replica_id id);
  /// Shrinks the disk to what it holds now plus `free_segments`, unless it is already smaller.
  void shrink_disk(replica_id id, std::size_t free_segments);
  /// Undoes `shrink_disk`.
  void grow_disk(replica_id id);
  /// Corrupts one durable bit in any file. The last batch is excluded, because corruption there looks like a
  /// torn write. If the node then refuses to start, the bit is restored and the start is retried. Throws
  /// unless the node is down, and has an intact log.
  /// @param selector  any value; selects the file, byte and bit
  void flip_bit(replica_id id, std::uint64_t selector);
  /// Zeroes the last batch of the log; otherwise like `flip_bit`. Also throws unless `shut_down` has stopped
  /// the node, which could not detect the damage otherwise.
  void zero_log_tail(replica_id id);
  /// Like `flip_bit` and `zero_log_tail`, but return false if the log does not allow the damage.
  bool try_flip_bit(replica_id id, std::uint64_t selector, call_name call = "try_flip_bit");
  bool try_zero_log_tail(replica_id id, call_name call = "try_zero_log_tail");
  /// Returns a copy of the node's directory at this instant.
  virtual_disk copy_disk(replica_id id) const;
  /// Replaces the directory with an older copy. Throws unless the node is down, and if the copy is damaged or
  /// that of another member.
  void restore_disk(replica_id id, virtual_disk copy);
  /// Whether every other machine remembers that this one has stored more than the copy has. If so, that
  /// memory is made durable.
  bool secure_witnesses(replica_id id, cluster::stored_position copy);

  // ---- clocks

  /// Sets the clock rate in millionths of the true rate. Timers that are already set keep their deadlines.
  /// Throws unless `rate` is from 10'000 to 100'000'000.
  void set_clock_rate(replica_id id, std::int64_t rate);
  /// Steps the node's clock forward, and fires the Raft timeouts that expire. Throws if `amount` is negative,
  /// or takes the clock beyond `max_clock_error`.
  void advance_clock(replica_id id, duration amount);
  /// Sets how far the machine's wall clock is ahead of `true_wall_time`, also after a restart. Throws if that
  /// exceeds `max_clock_error` in either direction.
  void set_clock_skew(replica_id id, std::chrono::milliseconds skew);
  /// Returns the node's monotonic clock.
  const virtual_clock& clock(replica_id id) const { return find(id).clock; }
  /// Returns the Unix time of a wall clock without skew.
  wall_time true_wall_time() const;

  // ---- time

  /// Returns the virtual time.
  instant now() const;
  /// Schedules a callback; for the next step if `when` has passed. Those for the same instant run in order.
  void schedule_at(instant when, std::function<void()> callback);
  /// The same, but cancelled if the node's current process has ended by then.
  void schedule_for(replica_id id, instant when, std::function<void()> callback);

  /// Returns the time of the next step, or `never` if no event is pending.
  instant next_event_time() const;
  /// Advances to `next_event_time` and processes the events that are due. If a callback or a hook throws,
  /// the remaining events wait for the next step, and the exception is rethrown. Throws if callbacks keep
  /// scheduling each other for the same instant.
  void step();
  /// Processes all events up to and including `deadline`.
  void run_until(instant deadline);
  /// Steps until `condition` holds. Returns false if it does not by `deadline`.
  bool run_until(const std::function<bool()>& condition, instant deadline);
  /// Runs for this long. Throws if `interval` is negative.
  void run_for(duration interval) { run_until(deadline_after(interval)); }
  /// Runs until `established_leader` has a value. Returns it, or `no_replica` on timeout. Throws if `timeout`
  /// is negative.
  replica_id elect(duration timeout = std::chrono::seconds(30));

  // ---- inspection, between steps

  /// Whether the node takes part in Raft. A server does not while it waits to join its cluster.
  bool running(replica_id id) const { return find(id).actors() != nullptr; }
  /// Whether the node has a process whose output has an effect.
  bool is_alive(replica_id id) const { return find(id).is_alive; }
  /// Whether the node is paused.
  bool paused(replica_id id) const { return find(id).paused; }
  /// Whether the node's router is in the middle of a message. Its state may then hold uncommitted writes.
  bool is_router_busy(replica_id id) const { return find(id).busy_router != nullptr; }
  /// The number of times the node has been started.
  std::uint64_t incarnation(replica_id id) const { return find(id).incarnation; }
  /// Returns the node's Raft core. Throws unless the node is running.
  const raft::core& core(replica_id id, call_name call = "core") const {
    return running_node(id, call).core();
  }
  /// Returns what the node's storage is certain to hold, also while the node is down.
  raft::stored_state stored(replica_id id) { return find(id).storage.durable.load(); }
  /// Returns the number of messages that wait for each actor. Throws unless the node is running.
  actors::mailbox_depths mailbox_depths(replica_id id) const { return running_node(id).depths(); }
  /// Hashes the applied state. Throws unless the node is running, and while its router is busy.
  std::uint64_t checksum(replica_id id) const;
  /// The running leader with the highest term. It may be paused, and therefore stale.
  std::optional<replica_id> leader() const;
  /// The leader, if it has committed an entry of its term and a majority follows it.
  std::optional<replica_id> established_leader() const;
  /// Whether all nodes are running, and have committed their whole logs up to the same index.
  bool has_converged() const { return have_converged(ids_); }
  bool have_converged(const std::vector<replica_id>& nodes) const;
  /// Whether a majority of voters remains without the `faulty` nodes, in the configuration of every node.
  virtual bool has_quorum_without(const std::set<replica_id>& faulty) const;
  /// The number of successful elections.
  std::size_t election_count() const { return raft_checker_.leaders().size(); }
  /// The configuration in a node's log. Throws if the node has never run under its current id in Raft.
  const raft::configuration& members(replica_id id) const;
  /// The committed entries from index 1. Entries seen only as part of a snapshot are null.
  const std::vector<raft::entry_ptr>& committed() const { return raft_checker_.committed(); }
  /// Total number of Raft steps on all replicas.
  std::uint64_t steps() const { return steps_; }

  // ---- verification

  /// Records a violation that the caller has found.
  void add_violation(std::string violation);
  /// The first 100 violations, as "invariant: details".
  const std::vector<std::string>& violations() const { return violations_; }
  /// Names the seed, and the trace file or the command that records one.
  std::string describe_run() const;

  // ---- tracing. The cluster records its own faults and violations. Without a trace, these do nothing.

  /// Records an event of the whole cluster.
  void trace_note(std::string_view event, std::string_view text);
  /// Records those of the violations that the trace does not have yet.
  void trace_violations(const std::vector<std::string>& found);
  /// Records the faults of these links from now on.
  void trace_links(virtual_network& links);
  /// Null without a trace.
  trace::recorder* recorder() const { return options_.recorder; }

 protected:
  /// Starts no nodes. Virtual time begins at 1 s. Throws for invalid options.
  explicit virtual_cluster(virtual_cluster_options options);

  /// Starts the program. It must get its storage from `open_log`, and report to `after_step` and
  /// `check_message`.
  /// @throws disk::disk_error if the node refuses to start
  virtual std::unique_ptr<node_process> make_process(virtual_node& node) = 0;
  /// Called when a node stops itself. Returns whether it had a good reason, other than a disk failure.
  virtual bool on_fatal(virtual_node&, const std::string& /*reason*/) { return false; }
  /// Called when a node refuses to start. Returns whether it had a good reason, other than a disk failure.
  virtual bool on_refused_start(virtual_node&, const std::string& /*reason*/) { return false; }
  /// The expiry of the router's read lease in true time, or the distant past if it has none.
  virtual instant router_lease_expiry(const virtual_node&) const { return instant{duration::min()}; }

  /// Ends the trace, removes the hooks and crashes all nodes. A subclass must call this in its destructor.
  void tear_down();
  /// Throws std::runtime_error if the file of the option `trace_file` could not be written.
  void flush_trace();
  /// Crashes a node from inside one of its actors, which cannot destroy the process. Output stops
  /// immediately. The deferred crash is skipped if the node has restarted in the meantime.
  void defer_crash(replica_id id);
  /// Called by the node's router in the middle of a message. Returns when `length` has passed and the router
  /// is neither paused nor stalled; the rest of the simulation goes on meanwhile. Returns false, possibly
  /// early, if the process has ended: the router must then finish its message.
  /// Precondition: `routers_take_time` is set.
  bool keep_router_busy(virtual_node& node, duration length);
  /// Sets the option `routers_take_time`.
  void let_routers_take_time() { options_.routers_take_time = true; }
  /// Adds a machine that is down, and has an empty disk. Throws if there are 21.
  virtual_node& add_machine(call_name call = {});
  /// Gives the node another id in Raft, under which it has stored nothing yet.
  void change_member(virtual_node& node, replica_id member);
  bool has_lost_storage(replica_id member) const { return lost_storage_.contains(member); }
  /// Replaces the disk by one with a log for `node.member`, or by an empty one if that is `no_replica`.
  void create_disk(virtual_node& node);
  /// Returns the storage for the node's new process. It is valid until that process ends.
  actors::storage& open_log(virtual_node& node, const std::string& cluster_name = {});
  actors::host make_host(virtual_node& node);
  /// The Raft options of a new incarnation.
  raft::options next_raft_options();
  void after_step(virtual_node& node, const raft::core& core, const raft::effects& effects);
  void check_message(const virtual_node& node, replica_id to, const peer_message& message);
  /// Call when a process begins to run Raft after `make_process` has returned.
  void on_actors_started(virtual_node& node);
  void run_until_idle();
  void emit_log(replica_id id, actors::log_level level, const std::string& text);

  replica_view view_of(const virtual_node& node, const raft::core& core) const;
  /// The id of a machine or a client in a trace, which knows a machine by its id in Raft.
  std::string traced_name(replica_id id) const;

  // ---- checks, which throw in the name of their caller

  /// Returns the node, if it exists.
  const virtual_node& find(replica_id id, call_name call = {}) const;
  virtual_node& find(replica_id id, call_name call = {});
  /// Returns the node's actors, if it is running.
  actors::actor_group& running_node(replica_id id, call_name call = {}) const;
  /// Returns the node, if the caller may start, stop or suspend actors.
  virtual_node& controlled_node(replica_id id, call_name call = {});
  /// The same, if the node is also down.
  virtual_node& stopped_node(replica_id id, call_name call = {});
  /// Returns what the files hold, if they are an intact log of this member.
  static raft::stored_state read_log(virtual_disk& files, replica_id member, call_name call = {});
  /// Checks that each member is the id of a node in Raft.
  void check_members(const raft::configuration& config, call_name call = {}) const;
  /// Checks that the caller is not inside an actor.
  void check_may_control(call_name call = {}) const;
  /// Checks that the caller may start nodes and advance time.
  void check_may_run(call_name call = {}) const;
  /// Returns the end of `interval`, if the caller may run the cluster for that long.
  instant deadline_after(duration interval, call_name call = {}) const;

  /// From where the cluster is being called. Each level allows fewer calls.
  enum class caller { test, between_messages, actor };
  /// Sets `caller_` until the end of a scope.
  class caller_scope {
   public:
    caller_scope(const virtual_cluster& cluster, caller level)
        : cluster_(cluster), previous_(std::exchange(cluster.caller_, level)) {}
    ~caller_scope() { cluster_.caller_ = previous_; }
    caller_scope(const caller_scope&) = delete;
    caller_scope& operator=(const caller_scope&) = delete;

   private:
    const virtual_cluster& cluster_;
    caller previous_;
  };

  template <class Hook>
  void set_hook(Hook& slot, Hook hook, call_name call = {}) {
    check_may_control(call); // the old hook may be running
    slot = std::move(hook);
  }
  template <class Hook, class... Args>
  void call_hook(const Hook& hook, const Args&... args) {
    if (hook)
      call_as(caller::actor, hook, args...);
  }

  const raft::configuration& initial_members() const { return *options_.members; }
  const raft::invariant_checker& raft_checker() const { return raft_checker_; }
  lease_checker& stickiness_checker() { return checkers_.leases; }
  actors::loop_scheduler& scheduler() { return scheduler_; }
  test_registration& registration() { return registration_; }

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

  /// Calls a user's function. Its exception waits for the end of the step, which leaves the cluster intact.
  template <class Function, class... Args>
  void call_as(caller level, const Function& function, const Args&... args) {
    const caller_scope scope(*this, level);
    try {
      function(args...);
    } catch (...) {
      if (!callback_error_)
        callback_error_ = std::current_exception();
    }
  }
  void run_due_events();
  void check_durable(call_name call = {}) const;
  void require_acceptance(replica_id id, const std::function<void()>& request, call_name call = {});
  void stop_actors(virtual_node& node);
  void schedule_tick(virtual_node& node, instant when);
  bool try_start(virtual_node& node);
  void resume_actors(virtual_node& node);
  void trace_event(std::string_view event, const virtual_node& node, std::string_view text = {});
  void trace_start(const virtual_node& node);
  /// Records a fault that is over at once.
  void trace_fault(replica_id id, std::string_view text);
  /// Records a change of a fault that lasts. An empty state ends it.
  void trace_condition(const std::string& subject, const std::string& state);
  void trace_conditions(const virtual_node& node);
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
  std::optional<trace_file> trace_file_;
  std::map<std::string, std::string> traced_conditions_; ///< by subject
  std::set<std::string> traced_violations_;
  test_registration registration_{*this};
  std::vector<replica_id> ids_;
  random_source scheduler_rng_;
  random_source seed_rng_;
  message_hook on_message_;
  log_hook on_log_;
  step_hook on_step_;
  mutable caller caller_ = caller::test;
  std::exception_ptr callback_error_;
  std::size_t nested_steps_ = 0; ///< steps whose callbacks are running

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
  actors::loop_scheduler scheduler_{actors::time_source::virtual_time};
  std::unique_ptr<fiber> fiber_; ///< on which the next actor runs, if `routers_take_time` is set
  std::deque<virtual_node> nodes_;
  std::map<replica_id, std::unique_ptr<virtual_log>> logs_; ///< of the current processes
};

} // namespace troupe::testkit
