#pragma once

#include "testkit/cluster/application/actor_trace.hpp"
#include "testkit/cluster/simulation/simulation.hpp"

#include <deque>
#include <list>
#include <map>

namespace troupe::testkit {

/// Runs a user's CAF actors in a simulation, one message at a time, in an order that the seed decides.
///
/// It takes each message out of its mailbox as soon as that is sent. So it knows the sender and the cause of
/// every message, whether or not there is a trace.
class actor_scheduler final : caf_hooks::actor_host {
  struct actor_cell;

 public:
  /// The actors that pause and crash together. An actor belongs to the process in whose turn it was spawned.
  struct process {
    std::function<std::string()> name; ///< of its machine or client, as a trace has it
    std::function<bool()> may_run;     ///< null: always. Call `resume` when it turns true
    bool has_ended = false;
    std::size_t open_requests = 0;         ///< that its actors have sent, and that have no response yet
    std::size_t queued_actors = 0;         ///< that wait for a turn
    std::shared_ptr<actor_cell> outside{}; ///< stands for its code that is no actor
  };

  /// @param longest_delay  how long the scheduler may now and then keep a runnable actor waiting
  actor_scheduler(simulation& sim, duration longest_delay);
  /// Ends and destroys all actors. Handles that remain reach nobody.
  ~actor_scheduler();

  /// What is spawned between turns belongs to a process that never fails.
  caf::actor_system& system();
  /// The result lives as long as this object.
  process& add_process(std::function<std::string()> name, std::function<bool()> may_run = nullptr);
  /// Calls a function in a turn of the process. Its exception is a violation.
  /// @param name  of the function, for that violation and for the trace
  void run_as(process& owner, std::string_view name, const std::function<void()>& function);
  /// Gives an actor that has just been spawned a name.
  /// @param first_message  optional; gets the first message that the actor sends, and must outlive it
  void label(caf::actor_id id, std::string name, std::string* first_message = nullptr);

  /// Lets the actors continue whose processes may run again.
  void resume();
  /// Ends the actors of a process without running a handler, and drops their timers. The requests that they
  /// have not answered fail.
  void crash(process& lost);
  void crash_all();

  /// Whether the process waits for no turn, no response and no timer.
  bool is_idle(const process& owner) const;
  /// Records a violation if a thread takes part, because nothing that it does can be simulated.
  void check_threads();
  /// Records a violation in the name of the actor that is running on this thread. Returns false if none is.
  static bool fail_current_actor(std::string_view name, std::string_view details);

 private:
  /// What has led to a message, a timer or a spawn.
  struct origin {
    std::shared_ptr<actor_cell> sender{}; ///< null between turns
    trace::context cause{};
    instant at{};
    std::uint32_t depth = 0; ///< the number of turns in a row that have led to it
    bool is_timer = false;
  };
  struct envelope {
    caf::mailbox_element_ptr message;
    origin from;
  };
  struct pending_timer {
    caf_hooks::timer action;
    std::shared_ptr<actor_cell> setter;
    trace::context cause;
  };
  /// An actor, with what waits for its turn. It outlasts the actor while that has timers.
  struct actor_cell {
    process* owner = nullptr;
    caf::actor_id id = 0;
    caf::weak_actor_ptr address{};
    caf::strong_actor_ptr pin{};           ///< keeps the actor alive while it has a reason to run
    std::optional<origin> spawn{};         ///< until it has started
    std::shared_ptr<actor_cell> spawner{}; ///< while it starts, and has no behaviour to be named after
    std::list<envelope> mail{}, skipped{};
    std::list<pending_timer> due{}; ///< its own timers keep their order, as they do in CAF
    bool is_queued = false;
    std::string name{}; ///< see `name_of`
    std::string* first_message = nullptr;
    std::uint64_t lamport = 0;
  };
  using cell_ptr = std::shared_ptr<actor_cell>;
  struct open_request {
    caf::weak_actor_ptr requester;
    caf::message_id id;
    process *from, *to;
    trace::context cause{}; ///< of its last hop
  };
  class turn;

  // ---- from CAF
  void on_runnable(caf::scheduled_actor& actor) override;
  void add_timer(instant deadline, caf_hooks::timer added) override;
  instant now() const override { return sim_.now(); }
  cell_ptr cell_of(caf::scheduled_actor& actor);
  void collect_mail(const cell_ptr& receiver, caf::scheduled_actor& actor);
  void post(const cell_ptr& receiver, caf::mailbox_element_ptr message);
  bool track_request(const actor_cell& receiver, const caf::mailbox_element& message);
  void on_exit(caf::actor_id id, const caf::error& reason);
  process& owner_of(caf::actor_id id) const;
  origin current_origin() const;

  // ---- turns
  void queue(const cell_ptr& runnable);
  void request_step();
  void arm_timers();
  void release_due_timers();
  void step();
  void run_turn(const cell_ptr& next);
  void fire_timer(const cell_ptr& setter);
  void start_actor(const cell_ptr& self, caf::scheduled_actor& actor);
  void handle_message(const cell_ptr& self, caf::scheduled_actor& actor);
  void kill(const cell_ptr& lost);
  bool is_livelocked(actor_cell& next);
  std::uint64_t random_below(std::uint64_t bound);

  // ---- reports and the trace
  static const std::string& name_of(actor_cell& actor);
  static std::string describe(actor_cell& actor);
  void report(std::string_view invariant, std::string_view details);
  void report_exception(actor_cell& thrower, const std::exception_ptr& thrown);
  trace::recorder* recorder() const;
  actor_record begin_record(actor_cell& receiver, const origin& from, std::string_view kind);
  void finish_record(actor_record record, actor_cell& receiver, const origin& from);

  simulation& sim_;
  duration max_delay_;
  std::uint64_t random_state_ = 0;
  instant last_step_at_ = never;
  std::size_t turns_this_instant_ = 0;
  bool is_step_due_ = false;
  instant armed_at_ = never;
  bool has_reported_threads_ = false;
  turn* turn_ = nullptr;
  static inline thread_local actor_scheduler* running_ = nullptr;

  caf_hooks::hosted_system system_{*this};
  std::deque<process> processes_;  ///< the first is that of the test
  std::vector<process*> owners_{}; ///< by the actors' ids, up to the start of the current turn
  std::map<caf::actor_id, cell_ptr> cells_;
  std::vector<cell_ptr> ready_, held_; ///< those that are queued; the latter's processes may not run
  std::multimap<instant, pending_timer> timers_;
  std::map<std::pair<caf::actor_id, std::uint64_t>, open_request> open_requests_;
  std::vector<caf::weak_actor_ptr> ended_; ///< they may still have handles
  std::size_t prune_ended_at_ = 0;
  std::size_t discoveries_ = 0;
};

/// While it exists, what is sent, spawned or scheduled counts as the work of one actor.
class actor_scheduler::turn {
 public:
  turn(actor_scheduler& scheduler, cell_ptr actor, const trace::context& cause, std::uint32_t turns_before);
  ~turn();
  turn(const turn&) = delete;
  turn& operator=(const turn&) = delete;

  const cell_ptr self;
  const std::uint32_t depth;
  bool is_timer = false;

 private:
  /// Of the actors that have been spawned without ever becoming runnable.
  std::ptrdiff_t count_lazy_actors() const;

  actor_scheduler& scheduler_;
  turn* outer_;
  actor_scheduler* outer_scheduler_;
  trace::context_scope trace_scope_;
  event_loop::caller_scope caller_scope_;
  caf::actor_id last_id_before_;
  std::size_t discoveries_before_;
  std::ptrdiff_t lazy_actors_before_;
};

} // namespace troupe::testkit
