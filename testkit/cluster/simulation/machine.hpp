#pragma once

#include "testkit/cluster/checkers/replica_view.hpp"
#include "testkit/cluster/simulation/fiber.hpp"
#include "testkit/cluster/simulation/program.hpp"
#include "testkit/cluster/simulation/virtual_log.hpp"

namespace troupe::testkit {

class simulation;

/// The groups of actors that a server may run on separate threads.
enum class node_thread {
  clients, ///< the client network actor
  router,  ///< in a `troupe::node`, its applier
  raft,    ///< with the log store and the peer network actor
};

/// One machine of a simulation: its storage, its clock, and the process that runs on it. "Throws" means
/// `usage_error`, and `cluster_controls` describes the calls that it has too.
class machine {
 public:
  /// The machine is down, and has no disk yet.
  machine(simulation& owner, replica_id name, replica_id raft_id) : id(name), member(raft_id), sim_(owner) {}
  machine(const machine&) = delete;
  machine& operator=(const machine&) = delete;

  const replica_id id; ///< names the machine
  replica_id member;   ///< the id in Raft; `no_replica` until the node has joined its cluster
  machine_storage storage;
  virtual_clock clock;

  // ---- faults. They take effect immediately.

  void start();
  void crash();
  void shut_down();
  void pause();
  /// Ends the pause and all stalls.
  void resume();
  /// Suspends the actors of one thread. Throws unless the node is running.
  void stall(node_thread thread);
  /// Ends the stall of one thread, if it has one.
  void end_stall(node_thread thread);
  /// Calls `callback` after the node's actors have processed `steps` more messages, so that a fault can occur
  /// while messages between them are still queued. Cancelled if the node crashes first. The callback must not
  /// start a node or run the cluster. Throws if `steps` is 0, or unless the node is running.
  void after_steps(std::size_t steps, std::function<void()> callback);
  void advance_clock(duration amount);
  void set_storage_latency(duration latency);
  /// Erases the storage, and keeps the id in Raft.
  void wipe();
  void restore_disk(virtual_disk copy);
  /// Like `flip_bit` and `zero_log_tail`, but return false if the log does not allow the damage.
  bool try_flip_bit(std::uint64_t selector, call_name call = "try_flip_bit");
  bool try_zero_log_tail(call_name call = "try_zero_log_tail");

  // ---- inspection

  /// Null while the machine is down. `Process` is the class that the program creates.
  template <class Process = simulated_process>
  Process* process() const {
    return static_cast<Process*>(process_.get());
  }
  /// Null if the node is down, is being started, or runs without Raft.
  actors::actor_group* actors() const { return process_ ? process_->actors() : nullptr; }
  /// The same, but throws instead.
  actors::actor_group& running_actors(call_name call = {}) const;
  /// Throws unless the node is down, and the caller may control it.
  void check_is_down(call_name call = {}) const;
  /// False from the moment of a crash. The actors still have to exit, but must have no more effect.
  bool is_alive() const { return is_alive_; }
  bool is_paused() const { return is_paused_; }
  bool is_suspended(node_thread thread) const { return is_paused_ || stalled_.contains(thread); }
  bool is_stalled() const { return !stalled_.empty(); }
  /// Whether the router is in the middle of a message. Its state may then hold uncommitted writes.
  bool is_router_busy() const { return busy_router_ != nullptr; }
  /// Whether the state machine may lack committed entries although no actor is runnable.
  bool is_router_held() const { return busy_router_ || is_suspended(node_thread::router); }
  /// The number of times the node has been started.
  std::uint64_t incarnation() const { return incarnation_; }
  /// Hashes the applied state. Throws unless the node is running, and while its router is busy.
  std::uint64_t checksum() const;
  replica_view view_of(const raft::core& core) const;

  // ---- for the process

  /// Schedules a callback, which is cancelled if the current process has ended by then.
  void schedule_after(duration delay, std::function<void()> callback);
  actors::host make_host();
  /// Returns the storage for a new process. It is valid until that process ends.
  actors::storage& open_log(const std::string& cluster_name = {});
  void log(actors::log_level level, const std::string& text);
  /// Call when a process begins to run Raft after `make_process` has returned.
  void on_actors_started();
  void after_step(const raft::core& core, const raft::effects& effects);
  void check_message(replica_id to, const peer_message& message);
  /// Crashes the node from inside one of its actors, which cannot destroy the process, and then calls `then`.
  /// Output stops immediately. The deferred crash is skipped if the node has restarted in the meantime.
  void defer_crash(std::function<void()> then = nullptr);
  /// Called by the router in the middle of a message. Returns when `length` has passed and the router is
  /// neither paused nor stalled. Returns false, possibly early, if the process has ended: the router must
  /// then finish its message. Precondition: `event_loop::allow_suspension` has been called.
  bool keep_router_busy(duration length);
  /// Gives the node another id in Raft, under which it has stored nothing yet.
  void change_member(replica_id raft_id);
  /// With the option `durable`, replaces the disk by one with a log for `member`, or by an empty one.
  void create_disk();

  // ---- tracing. docs/internals/trace_format.md has the wording, which the viewer relies on.

  /// A trace knows a machine by its id in Raft, once it has one.
  std::string traced_name() const { return to_string(member == no_replica ? id : member); }
  /// Records a fault that is over at once.
  void trace_fault(std::string_view text);
  /// Records the changes of the faults that last.
  void trace_conditions();

  /// Why the Raft core last rejected an input.
  std::optional<std::string> last_rejection;

 private:
  friend class virtual_log;

  bool try_start();
  void on_fatal(const std::string& reason);
  void stop_actors();
  void resume_actors();
  void tick_raft();
  void trace_start();
  bool delays_log_store() const;
  void suspend_storage();
  void schedule_flush();
  void flush_storage();

  simulation& sim_;
  std::unique_ptr<virtual_log> log_; ///< of the current process
  std::unique_ptr<simulated_process> process_;
  std::uint64_t incarnation_ = 0;
  bool is_alive_ = false;
  bool is_paused_ = false;
  bool is_flush_scheduled_ = false;
  bool has_clock_jumped_ = false; ///< after a jump, armed timers may fire too late
  instant next_tick_ = never;     ///< the last tick that was scheduled to make up for that
  std::set<node_thread> stalled_;
  std::unique_ptr<fiber> busy_router_; ///< holds the router while it is in the middle of a message
};

} // namespace troupe::testkit
